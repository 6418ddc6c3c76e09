/*
 * region.h - what the core and its driver exchange about regions (docs/internals/regions.md).
 */
#ifndef CAIRN_CLUSTER_REGION_REGION_H
#define CAIRN_CLUSTER_REGION_REGION_H

#include "cluster/model/step.h"

/* Faults that the simulator must find. Never set elsewhere. */
enum {
    REGION_BUG_OLD_GENERATION_COUNTS = 1 << 0, /* a message from another generation is handled like any other */
    REGION_BUG_STANDBY_STANDS = 1 << 1,        /* a standby node stands for election, and gets votes */
    REGION_BUG_SURPLUS_KEPT = 1 << 2,          /* a new master keeps the keys of slots that it was not given */
    REGION_BUG_REMOVAL_FORGOTTEN = 1 << 3,     /* nobody remembers that a node was removed */
    REGION_BUG_ADOPTION_FINAL = 1 << 4,        /* a node leads clients to a promotion of which its own region has not heard */
};

/* CLUSTER_EVENT_REGION. Exactly one member is set. It is borrowed during the step. */
struct region_event {
    const struct holdings_event *holdings;

    const struct promotion_event *promotion;
};

/* CLUSTER_REGION. Exactly one member is set. It is borrowed until the next step. */
struct region_action {
    const struct holdings_action *holdings;

    /*
     * The status has changed; START reports it too, if the node has a region or a generation. It follows the PERSIST of the change,
     * and precedes every PROMOTE, MAP and REPLICATE of a new generation.
     */
    const struct region_status *status;

    const struct promotion_action *promotion;
};

/* A node serves clients only in the first state. Pending: it has heard of a promotion, and asks its own region. See provisional.c. */
enum adoption_state { ADOPTION_FINAL, ADOPTION_PENDING, ADOPTION_PROVISIONAL, ADOPTION_DISOWNED };

const char *region_adoption_name(enum adoption_state state); /* for INFO */
const char *region_adoption_text(enum adoption_state state); /* why the node does not serve, and what to do */

struct region_status {
    uint64_t generation;              /* 0: no region is active yet */
    char name[CLUSTER_REGION_SIZE];   /* this node's region, or "" */
    char active[CLUSTER_REGION_SIZE]; /* "" in generation 0 */
    bool standby;                     /* this node is a standby node */
    enum adoption_state adoption;
    unsigned standby_nodes;  /* in the whole cluster, this node included */
    unsigned standby_copies; /* those of them that replicate this node's shard, whether they are up or not */
    /* The name of a group's standby that is unlisted and silent, or "". Its nodes are counted above, because it may be promoted. */
    char dormant[CLUSTER_REGION_SIZE];
    bool has_removed_standby;           /* the region is known to have removed a standby node at some time */
    bool expects_standby;               /* a group's standby has not been removed on request, even if this node knows none of its nodes */
    char expected[CLUSTER_REGION_SIZE]; /* the name of that standby, if it is known */
    bool removal_is_unconfirmed;        /* it is neither known nor listed, for example because of an outdated configuration file */
    bool has_rival;                     /* that standby has been promoted and is running, so both regions are active */
    bool saw_activation;                /* this process has been one of the generation's first masters from the moment it began */
};

/* False only if no promotion of another region can be valid. */
static inline bool region_may_have_standby(struct region_status status)
{
    return status.standby_nodes > 0 || status.expects_standby || (status.generation > 0 && !status.has_removed_standby);
}

/* There may be a standby, but this node knows none of its nodes. */
static inline bool region_standby_is_unknown(struct region_status status)
{
    return status.standby_nodes == 0 && region_may_have_standby(status);
}

struct region_status region_status(const struct cluster *c);

/* Generation 1 resets nothing, so nodes of generations 0 and 1 work together. All other generations exclude each other. */
static inline bool region_generations_match(uint64_t a, uint64_t b)
{
    return a == b || (a <= 1 && b <= 1);
}

/* Appends the fields of INFO removed. */
void region_print_removed(const struct cluster *c, struct buf *out);

/* Why this node cannot take that name, or none (""), as its region now; NULL if it can. */
const char *region_refuses_name(const struct cluster *c, const char *name);

#endif
