/*
 * spread_plan.h - the next planned failover towards a cluster in which no zone or machine holds half of the votes.
 */
#ifndef CAIRN_CLUSTER_PLACEMENT_SPREAD_PLAN_H
#define CAIRN_CLUSTER_PLACEMENT_SPREAD_PLAN_H

#include "cluster/placement/topology.h"

struct spread_plan {
    size_t crowded;            /* a node of a domain that holds half of the votes or more; TOPOLOGY_NONE if there is no such domain */
    enum topology_level level; /* of that domain */
    size_t replica;            /* the replica that should take over next; TOPOLOGY_NONE if failovers cannot spread the votes */
};

/* Spreads the votes over zones, or over machines if that is impossible. Only nodes that are `movable` change their role. */
struct spread_plan spread_plan_make(const struct topology *t);

#endif
