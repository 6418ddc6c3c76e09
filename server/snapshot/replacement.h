/*
 * replacement.h - tells the repository of a takeover by a master that does not archive there.
 *
 * A master that crashes cannot note that it has been replaced. If its successor does not reach the repository either, the archive looks
 * like that of a stopped master, and its end would pass for the latest state. Other nodes know better, and record it beside the run.
 *
 * (1) Nothing is written if the successor has begun a run.
 * (2) The run's own files are never changed, so a master that still writes them loses nothing. Its next round voids the record.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_REPLACEMENT_H
#define CAIRN_SERVER_SNAPSHOT_REPLACEMENT_H

#include "persistence/timeline/catalog.h"
#include "server/snapshot/slot_record.h"

/* For a master of a cluster with this history: records the takeovers in other shards, in the repository and in the catalog. */
enum err replacement_record_others(struct slot_record *record, struct catalog *c, const char *replid) WARN_UNUSED;

#endif
