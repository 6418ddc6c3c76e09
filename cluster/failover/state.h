/*
 * state.h - cluster_state: may this node serve keys?
 */
#ifndef CAIRN_CLUSTER_FAILOVER_STATE_H
#define CAIRN_CLUSTER_FAILOVER_STATE_H

#include "cluster/failover/failover_state.h"

/* Recomputes it; true if it changed. */
bool state_update(struct cluster *c);

/* A master with slots that is in the delay after its start. It may not have heard yet that it was replaced. */
bool state_is_starting(const struct cluster *c);

/* A majority of the masters hears this node, and not just since a moment ago: what they decided without it has been told. */
bool state_is_heard(const struct cluster *c);

/*
 * This node got its first slots by an operator: it had no reason to ask often who hears it, so its lease begins now. The
 * winner of an election needs no such thing, it knows who voted.
 */
void state_begin_lease(struct cluster *c);

/* This node has adopted an activation. If that is recent, no master can have been replaced yet, so none waits for such news. */
void state_begin_generation(struct cluster *c, msec_t committed_at);

#endif
