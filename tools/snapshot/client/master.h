/*
 * master.h - finds the master of a replica group from the address of any of its nodes.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_CLIENT_MASTER_H
#define CAIRN_TOOLS_SNAPSHOT_CLIENT_MASTER_H

#include "tools/snapshot/client/group_info.h"
#include "tools/snapshot/client/link.h"

enum err master_ask_group(struct link *l, struct group_info *out) WARN_UNUSED;

/*
 * Like link_open, but a node of a group leads to the master that serves. A failover is waited for. ERR_BUSY: no master was reached within
 * the timeout of the options, or 30 seconds if that is less.
 */
enum err master_connect(const struct link_options *o, struct link **out) WARN_UNUSED;

/* Connects to a replica that is in sync according to the master's `group`. */
enum err master_connect_replica(const struct link_options *o, const struct group_info *group, struct link **out) WARN_UNUSED;

#endif
