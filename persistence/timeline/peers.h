/*
 * peers.h - which histories were in one cluster, according to the peers that the notes of archived runs list.
 *
 * A node keeps its id when it leaves a cluster and joins another one. An id therefore means something only together with a time.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_PEERS_H
#define CAIRN_PERSISTENCE_TIMELINE_PEERS_H

#include "persistence/timeline/catalog.h"

/* Calls `together` for pairs of histories that were in one cluster. Runs that never had a slot take no part. */
void peers_pair(const struct catalog *c, void (*together)(void *context, size_t history, size_t other), void *context);

/* Whether a run had slots and was written by that node or lists it as a peer. */
bool peers_knew(const struct catalog_run *r, const char *node);

/* The time at which a run knew the peers in its notes, which is when it last had slots. It must have had some. */
msec_t peers_time(const struct catalog_run *r);

/* For a run that never had a slot: the history of the newest run that had slots and knew the same node. CATALOG_NONE: there is none. */
size_t peers_host_of(const struct catalog *c, const struct catalog_run *run);

#endif
