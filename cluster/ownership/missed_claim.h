/*
 * missed_claim.h - voters tell a candidate the last claim of its master (docs/internals/cluster.md, V13).
 *
 * A master can die after the voters have heard of its new config epoch or its new slots, and before its replica has. Without the epoch,
 * the replica would never get their votes. Without the slots, it would win and leave them with the dead master.
 */
#ifndef CAIRN_CLUSTER_OWNERSHIP_MISSED_CLAIM_H
#define CAIRN_CLUSTER_OWNERSHIP_MISSED_CLAIM_H

#include "cluster/ownership/ownership_state.h"

/* Answers a request for a vote with an UPDATE if the candidate needs one. Call it before the vote is sent. */
void missed_claim_on_request(struct cluster *c, struct node *candidate, const struct codec_header *h);

/* The same for any message of a replica that knows no slot of its failed master, and so never asks for a vote. */
void missed_claim_on_header(struct cluster *c, struct node *sender, const struct codec_header *h);

/* An UPDATE names the slots of a node by an epoch that is already known. A candidate notes its master's slots for arrival_found. */
void missed_claim_on_update(struct cluster *c, const struct node *subject, const struct codec_update *update);

#endif
