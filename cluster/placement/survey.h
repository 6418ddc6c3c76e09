/*
 * survey.h - what this node knows of the cluster, in the form that risk.h and spread_plan.h need. Nothing here changes the core.
 */
#ifndef CAIRN_CLUSTER_PLACEMENT_SURVEY_H
#define CAIRN_CLUSTER_PLACEMENT_SURVEY_H

#include "cluster/placement/risk.h"

struct cluster;

/* The indices are those of the table of nodes, and the texts are borrowed until the next step. The caller frees `nodes`. */
struct topology survey_topology(const struct cluster *c);

/* Describes this node's shard. Returns false if the node belongs to no shard with slots. */
bool survey_shard(const struct cluster *c, struct risk_shard *out);

/* Whether the loss of one node, machine or zone would stop this node's shard. If so, the reason is appended. */
bool survey_risk(const struct cluster *c, struct buf *reason);

#endif
