/*
 * expected_standby.h - whether a group may still have a standby, even if this node knows none of its nodes (rule 22).
 */
#ifndef CAIRN_CLUSTER_GROUP_EXPECTED_STANDBY_H
#define CAIRN_CLUSTER_GROUP_EXPECTED_STANDBY_H

#include "cluster/group/group_state.h"

/* Updates c->region->expected. Call this before unlisted nodes are forgotten, because they may be the only sign of the standby. */
void expected_standby_review(struct cluster *c);

/* Adds to this node's hello what the other nodes of its region should expect. */
void expected_standby_describe(const struct cluster *c, struct hello *h);

#endif
