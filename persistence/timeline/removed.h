/*
 * removed.h - finds masters that were removed from their cluster while they had slots, and whose predecessor has gone on with these.
 *
 * That happens when a replica was made a master for a test, or when it is lost after a failover and the former master returns. Its epoch
 * is the greater one, but its claims must not outlast its membership.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_REMOVED_H
#define CAIRN_PERSISTENCE_TIMELINE_REMOVED_H

#include "persistence/timeline/catalog.h"

/* Sets `removed_ms` and `returned_ms` of such runs. The owners have been assigned. Fails if the repository cannot be read. */
enum err removed_find(struct catalog *c) WARN_UNUSED;

#endif
