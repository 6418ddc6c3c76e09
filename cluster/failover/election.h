/*
 * election.h - a replica wants to replace its failed master: the candidate's side. The voter's is vote.h.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_ELECTION_H
#define CAIRN_CLUSTER_FAILOVER_ELECTION_H

#include "cluster/failover/failover_state.h"

/* Another replica asks for votes. */
void election_on_rival(struct cluster *c, const struct node *candidate, const struct codec_header *h);

/* A voter has no vote for me in that epoch, but would have one in a new epoch. */
void election_on_denial(struct cluster *c, struct node *voter, uint64_t epoch);

/* A vote for me; the one that completes the quorum makes me a master. */
void election_on_ack(struct cluster *c, struct node *voter, const struct codec_header *h);

/* Plans, begins or goes on with my own election if there is a reason for one. Cheap; after every event. */
void election_run(struct cluster *c);

/* Whether this replica's data and settings let it replace its master without an operator. */
bool election_is_eligible(const struct cluster *c);

/* How long the votes of an election are waited for. */
msec_t election_wait_ms(const struct cluster *c);

/* Forgets my election: the role changed, or an operator begins another. */
void election_cancel(struct cluster *c);

/* Whether this replica of a synchronous shard has the votes, or needs none. It takes over when it has won the term too (term.h). */
bool election_is_won(const struct cluster *c);

/* Makes this replica a master with its master's slots, and tells everybody. by_force: with a new epoch that nobody has voted for. */
void election_conclude(struct cluster *c, bool by_force);

/* Whether this node must not take over by any means: it is a standby node, or has yielded in a switchover. */
bool election_is_barred(const struct cluster *c);

#endif
