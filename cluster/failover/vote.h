/*
 * vote.h - the voter's side of an election. The candidate's side is election.h.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_VOTE_H
#define CAIRN_CLUSTER_FAILOVER_VOTE_H

#include "cluster/failover/failover_state.h"

/* A replica asks for this master's vote. It gets the vote, or is told to try again, or gets no answer. */
void vote_on_request(struct cluster *c, struct node *candidate, const struct codec_header *h);

#endif
