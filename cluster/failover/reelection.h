/*
 * reelection.h - a master regains its vote after an election to replace it was abandoned (docs/internals/cluster.md, V14).
 *
 * A voter cannot tell a candidate that lost and died from one that won and is cut off, so it keeps its ballot, and the master's vote does
 * not count. Only a new config epoch of the master ends that.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_REELECTION_H
#define CAIRN_CLUSTER_FAILOVER_REELECTION_H

#include "cluster/failover/failover_state.h"

/* A peer holds an abandoned ballot of this epoch against this node. The epoch is 0 if it holds none. */
void reelection_on_doubt(struct cluster *c, uint64_t epoch);

void reelection_tick(struct cluster *c);

/* An AUTH_ACK has reached this master. */
void reelection_on_ack(struct cluster *c, struct node *voter, const struct codec_header *h);

#endif
