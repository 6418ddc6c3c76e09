/*
 * turn.h - the order in which the replicas of different failed masters stand for election (docs/internals/cluster.md, V11).
 *
 * A voter votes once in an epoch, so candidates that stand together split the votes. They take turns instead, by the id of their master.
 * The order only saves time: no guarantee depends on the candidates agreeing on it.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_TURN_H
#define CAIRN_CLUSTER_FAILOVER_TURN_H

#include "cluster/failover/failover_state.h"

/* Whether this replica may stand now: every failed master that comes before its own has been replaced, or has used up its turn. */
bool turn_is_mine(struct cluster *c);

/* A replica asks for votes in this epoch. If that is a new round, its shard's turn starts again. */
void turn_on_request(struct cluster *c, const struct node *candidate, uint64_t epoch);

/* How long one round of an election may go without progress before others stop waiting for it. */
msec_t turn_length_ms(const struct cluster *c);

#endif
