/*
 * quorum.h - who decides that a node has failed, and that a shard may serve (docs/internals/sync-replication.md, rule 21).
 *
 * Normally the voters do. Fewer than three voters survive no failure, so the witnesses of a synchronous shard then take their place. No
 * acknowledged write depends on this choice, and nodes may disagree about it for a while.
 */
#ifndef CAIRN_CLUSTER_SYNC_QUORUM_H
#define CAIRN_CLUSTER_SYNC_QUORUM_H

#include "cluster/sync/sync_state.h"

/* The record whose witnesses decide for the shard of n, or NULL if the voters do. */
const struct sync_record *quorum_record(const struct cluster *c, const struct node *n);

/* Whether n is among those who decide for this node's shard, and how many of them are a majority. */
bool quorum_counts(const struct cluster *c, const struct node *n);
unsigned quorum_size(const struct cluster *c);

/* Whether n is this node, or has answered since the start and is not failing now. n may be NULL. */
bool quorum_is_up(const struct cluster *c, const struct node *n);

/* Whether a majority of the record's witnesses is up. */
bool quorum_is_present(const struct cluster *c, const struct sync_record *record);

#endif
