/*
 * sync_region.h - synchronous shards and replica groups when the active region changes (docs/internals/regions.md).
 */
#ifndef CAIRN_CLUSTER_SYNC_SYNC_REGION_H
#define CAIRN_CLUSTER_SYNC_SYNC_REGION_H

#include "cluster/region/activation.h"
#include "cluster/sync/sync_state.h"

/* What a standby node reports for an activation. The activation repeats the values of the node that it makes the shard's master. */
uint64_t sync_region_origin(const struct cluster *c); /* 0 if its shard is asynchronous */
uint64_t sync_region_copy(const struct cluster *c);

/* The generation whose range has the record's term. The first generation may count as 0. */
uint64_t sync_region_generation(const struct sync_record *record);

/* Whether the record belongs to a generation that this node has not adopted yet. */
bool sync_region_is_ahead(const struct cluster *c, const struct sync_record *record);

/*
 * Ends this node's term, forgets the records of earlier generations, and enters the first record of its shard. `shard` is NULL if the
 * activation does not have that. The node has already taken the generation and, in a cluster, its role.
 */
void sync_region_adopt(struct cluster *c, const struct activation_shard *shard);

#endif
