/*
 * spread.h - masters hand over by themselves until no zone or machine holds half of the votes (docs/internals/cluster.md, Z).
 */
#ifndef CAIRN_CLUSTER_PLACEMENT_SPREAD_H
#define CAIRN_CLUSTER_PLACEMENT_SPREAD_H

#include "cluster/failover/failover_state.h"

void spread_tick(struct cluster *c);

/* This node follows another master, and cannot take over from it yet. */
void spread_on_follow(struct cluster *c);

/* An operator has sent CLUSTER FAILOVER to this replica. */
void spread_on_failover_command(struct cluster *c);

/* This node is about to stop, and hands over first if it is a master. */
void spread_on_leaving(struct cluster *c);

/* What this node tells its peers, and what one of them has told it. */
struct codec_placement spread_note(const struct cluster *c);
void spread_on_note(struct cluster *c, struct node *sender, const struct codec_placement *note);

#endif
