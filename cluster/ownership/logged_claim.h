/*
 * logged_claim.h - what a replica knows of its master's claim from the replication stream, which may be ahead of the bus.
 *
 * An election corrects an outdated view, because the voters refuse it. CLUSTER FAILOVER TAKEOVER asks nobody, so it relies on this.
 */
#ifndef CAIRN_CLUSTER_OWNERSHIP_LOGGED_CLAIM_H
#define CAIRN_CLUSTER_OWNERSHIP_LOGGED_CLAIM_H

#include "cluster/ownership/ownership_state.h"

/* The master has logged its config epoch, and that a majority has accepted its claim of these further slots. */
void logged_claim_add(struct cluster *c, const slot_t *slots, size_t count, uint64_t epoch);

/* The master has logged that it no longer claims these slots. */
void logged_claim_remove(struct cluster *c, const slot_t *slots, size_t count);

/* A full sync skips a part of the stream. */
void logged_claim_forget(struct cluster *c);

/* Before a takeover without votes: gives the master the slots of which the bus has not told yet, as an open claim (claim.h). */
void logged_claim_apply(struct cluster *c);

#endif
