/*
 * removed.h - finds masters whose predecessor has gone on with their slots, because the cluster had removed them or never heard of them.
 *
 * That happens when a replica was made a master for a test, or when it is lost after a failover and the former master returns. Its epoch
 * is the greater one, but its claims must not hide the writes that the predecessor has acknowledged.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_REMOVED_H
#define CAIRN_PERSISTENCE_TIMELINE_REMOVED_H

#include "persistence/timeline/catalog.h"

/* Sets the times of absence of such runs. The owners have been assigned. Fails if the repository cannot be read. */
enum err removed_find(struct catalog *c) WARN_UNUSED;

#endif
