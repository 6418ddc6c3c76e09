/*
 * risk.h - whether the loss of one node, machine or zone would stop a shard (docs/internals/cluster.md, Z5).
 *
 * A shard is stopped if it accepts no writes until a lost node returns or an operator steps in.
 */
#ifndef CAIRN_CLUSTER_PLACEMENT_RISK_H
#define CAIRN_CLUSTER_PLACEMENT_RISK_H

#include "cluster/placement/topology.h"

enum { RISK_LIST_MAX = 8 };

/* Nodes of the topology. TOPOLOGY_NONE stands for a node that has been forgotten. */
struct risk_list {
    size_t nodes[RISK_LIST_MAX];
    unsigned count;
};

bool risk_list_has(const struct risk_list *list, size_t node);

struct risk_shard {
    const char *name;
    size_t master;
    struct risk_list members, witnesses; /* both are empty for an asynchronous shard */
    unsigned min_copies;
    bool elects_by_witnesses; /* it does not depend on the votes of the masters */
};

enum risk_cause { RISK_NONE, RISK_NO_SUCCESSOR, RISK_FEW_COPIES, RISK_FEW_VOTES, RISK_FEW_WITNESSES };

struct risk {
    enum risk_cause cause;
    enum topology_level level;
    size_t lost;           /* a node of the domain whose loss stops the shard; TOPOLOGY_NONE if the shard is stopped already */
    unsigned left, needed; /* of what the cause names */
    /* All members are left. In a cluster they replace lost witnesses, but only if those witnesses' own shards can mark them as failed. */
    bool may_recover;
};

/*
 * Finds the smallest kind of domain whose loss would stop the shard, in linear time. It leaves out a machine or zone that holds the whole
 * cluster, because such a cluster was not built to survive that loss.
 */
struct risk risk_assess(const struct topology *t, const struct risk_shard *shard);

/* Judges the loss of one domain, which is given by one of its nodes. */
struct risk risk_of_loss(const struct topology *t, const struct risk_shard *shard, enum topology_level level, size_t node);

/* Appends the reason as text without commas or line breaks. It appends nothing for RISK_NONE. */
void risk_print(const struct topology *t, const struct risk_shard *shard, const struct risk *risk, struct buf *out);

#endif
