/*
 * replicas.h - backups that are copied from replicas: whether a replica has its master's data, and waiting until it has all of it.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_BACKUP_REPLICAS_H
#define CAIRN_TOOLS_SNAPSHOT_BACKUP_REPLICAS_H

#include "base/types.h"
#include "tools/snapshot/client/link.h"

/*
 * For the one node that is backed up, which may be a master. A replica that has not received its master's data yet is refused, and one that
 * has lost its master is accepted with a warning.
 */
enum err replicas_check(struct link *node) WARN_UNUSED;

/* Connects to the replica of this master that is furthest ahead. ERR_NOT_FOUND: none is in sync with it. */
enum err replicas_choose(struct link *master, const char *master_id, const struct link_options *asked, struct link **out) WARN_UNUSED;

/* Returns when the replica has all that the master has now. ERR_BUSY: not by the deadline, which is a time of clock_steady_ms. */
enum err replicas_await(struct link *master, struct link *replica, msec_t deadline_ms) WARN_UNUSED;

#endif
