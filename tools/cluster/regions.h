/*
 * regions.h - what other commands need to know about regions. The first two functions do nothing for a user who may not run INFO.
 */
#ifndef CAIRN_TOOLS_CLUSTER_REGIONS_H
#define CAIRN_TOOLS_CLUSTER_REGIONS_H

#include "tools/cluster/session.h"

/* Prints the standby of each shard, if there is a standby region. */
enum err regions_print_status(struct session *s) WARN_UNUSED;

/* Refuses a first address that has been removed or is in the standby region. Its map of the slots may be out of date. */
enum err regions_require_active(struct session *s) WARN_UNUSED;

/* Promotes the region of the first address, which must be in a rehearsal, and waits until it serves. */
enum err regions_promote_rehearsal(struct session *s) WARN_UNUSED;

#endif
