/*
 * regions.h - what other commands need to know about regions. They see none if the user may not run INFO.
 */
#ifndef CAIRN_TOOLS_CLUSTER_REGIONS_H
#define CAIRN_TOOLS_CLUSTER_REGIONS_H

#include "tools/cluster/session.h"

/* Whether the first node's region_role is in this list, which has commas between its items. */
bool regions_first_has_role(struct session *s, const char *roles);

/* Prints the standby of each shard, if there is a standby region. */
enum err regions_print_status(struct session *s) WARN_UNUSED;

/* Refuses a first address in the standby region, whose map of the slots may be out of date. */
enum err regions_require_active(struct session *s) WARN_UNUSED;

/* Promotes the region of the first address, which must be in a rehearsal, and waits until it serves. */
enum err regions_promote_rehearsal(struct session *s) WARN_UNUSED;

#endif
