/*
 * logged_claim.h - what a replica knows of its master's claim from the replication stream, which may be ahead of the bus.
 *
 * The table of slots follows the bus, where a delayed message can undo what the stream has said. So this is kept apart until a takeover.
 */
#ifndef CAIRN_CLUSTER_OWNERSHIP_LOGGED_CLAIM_H
#define CAIRN_CLUSTER_OWNERSHIP_LOGGED_CLAIM_H

#include "cluster/ownership/ownership_state.h"

/* The master has logged its config epoch, and that a majority has accepted its claim of these further slots. */
void logged_claim_add(struct cluster *c, const slot_t *slots, size_t count, uint64_t epoch);

/* The master has logged that it no longer claims these slots. */
void logged_claim_remove(struct cluster *c, const slot_t *slots, size_t count);

/* A full sync skips a part of the stream, and a master that has crashed may not have logged its last change. */
void logged_claim_forget(struct cluster *c);

/* Before any takeover: marks the slots that the master has given up as unclaimed. */
void logged_claim_apply_losses(struct cluster *c);

/* Before a takeover without voters, who would correct this node: gives the master the slots that it has gained, as an open claim. */
void logged_claim_apply_gains(struct cluster *c);

#endif
