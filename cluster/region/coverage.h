/*
 * coverage.h - moves standby nodes to the shards that need them, and finds a shard for a node that has lost its own.
 */
#ifndef CAIRN_CLUSTER_REGION_COVERAGE_H
#define CAIRN_CLUSTER_REGION_COVERAGE_H

#include "cluster/region/region_state.h"

/* Whether this standby node would move to a shard without a standby copy. Its peers learn that from CODEC_PLACEMENT_AVAILABLE. */
bool coverage_is_available(const struct cluster *c);

void coverage_tick(struct cluster *c);

/* The slot map has changed in this step. A displaced node follows the master of its shard as soon as it knows one. */
void coverage_on_map(struct cluster *c);

#endif
