/*
 * plan_priv.h - the state of one call of the planner.
 *
 * The nodes are sorted by address and ID, and every tie goes to the first of them. No result therefore depends on the inventory's order.
 * A draft has the nodes of one region and the masters, so the rules for the active region never see a standby node.
 *
 * A rule is a function that returns true if it has decided the step. A rule that is held up notes why and returns false, so that one
 * shard's trouble does not stop the work on the others. The first such note is the result if no rule finds an action.
 */
#ifndef CAIRN_CLUSTER_PLAN_PLAN_PRIV_H
#define CAIRN_CLUSTER_PLAN_PLAN_PRIV_H

#include "cluster/plan/plan.h"

struct draft_node {
    size_t index; /* in the inventory */
    const struct inventory_node *is;
    const struct plan_wish *wish;
    size_t domain[TOPOLOGY_LEVELS];
    struct buf name; /* made on demand */
    bool healthy, has_copy;
    bool departs; /* it leaves, or it has been gone for long enough to be replaced */
    unsigned followers;

    struct draft_shard *shard; /* of which it is the master or a replica now */
    struct draft_node *next;   /* in that shard */

    struct draft_shard *target;     /* in which it is to be */
    struct draft_node *next_placed; /* in that shard */
    bool is_free;                   /* the layout may choose its target */
    enum topology_level apart;      /* a free node shares no domain of this level with the others of its target */
};

struct draft_shard {
    struct draft_node *master;
    struct draft_node *nodes;  /* the present ones, in order */
    struct draft_node *placed; /* the future ones */
    unsigned placed_count;
    unsigned slot_count; /* 0 for a new shard */
    uint64_t bytes;
    bool has_slot_bytes;
    bool dissolves;
    unsigned visit; /* the last search that came here */
};

struct draft {
    const struct inventory *inventory;
    const struct plan_goal *goal;
    struct plan_step *step;
    struct topology topology;
    size_t member_count, standby_count; /* that there will be in both regions and in the standby, whether they answer or not */
    bool has_regions;

    struct draft_node *nodes;
    struct draft_node **by_index;
    size_t count;
    struct draft_shard *shards; /* those with slots in the order of their first slots, and then the new ones */
    size_t shard_count, serving_count;
    unsigned unowned_slots;
    unsigned copies;
    unsigned *masters_in[TOPOLOGY_LEVELS]; /* by domain */
    enum topology_level spread_level;      /* the greatest level at which the remaining nodes are in several domains */
    unsigned visit;
};

#define EACH_NODE(n, d) for (struct draft_node *n = (d)->nodes; (n) < (d)->nodes + (d)->count; (n)++)
#define EACH_SHARD(s, d) for (struct draft_shard *s = (d)->shards; (s) < (d)->shards + (d)->shard_count; (s)++)

/* draft.c */
void draft_init(struct draft *d, const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *step);
void draft_init_standby(struct draft *d, const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *step);
void draft_fini(struct draft *d);
struct draft_shard *draft_add_shard(struct draft *d, struct draft_node *master);
void draft_count_master(struct draft *d, const struct draft_node *n, int change);
bool draft_has_fewer_masters(const struct draft *d, const struct draft_node *n, const struct draft_node *than);
const char *draft_name(const struct draft *d, struct draft_node *n);
struct draft_shard *draft_wished_shard(const struct draft *d, const struct draft_node *n);
struct draft_shard *draft_owner(const struct draft *d, unsigned slot);

/* Sets the step, and returns true. The nodes may be NULL. */
bool draft_act(struct draft *d, enum plan_kind kind, const struct draft_node *node, const struct draft_node *other, const char *format, ...)
    __attribute__((format(printf, 5, 6)));

/* Notes PLAN_WAIT or PLAN_REFUSED unless there is a note already, and returns false. */
bool draft_hold(struct draft *d, enum plan_kind kind, const struct draft_node *node, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

static inline bool draft_is_held(const struct draft *d)
{
    return d->step->kind != PLAN_DONE;
}

static inline bool draft_is_master(const struct draft_node *n)
{
    return n->is->master == n->index;
}

/* safety.c: each of these conditions notes a reason if it does not hold. */
bool safety_is_ready(struct draft *d, struct draft_node *n);
bool safety_may_join(struct draft *d, struct draft_node *n);
bool safety_has_majority(struct draft *d);
bool safety_masters_are_up(struct draft *d);
bool safety_no_slots_move(struct draft *d);
bool safety_keeps_quorums(struct draft *d, struct draft_node *without);
bool safety_has_space(struct draft *d, struct draft_node *n, uint64_t bytes);

bool safety_fits(const struct draft_node *n, uint64_t bytes);

/* layout.c: adds the new shards, marks those that dissolve, and sets each node's target. Returns false if the goal is refused. */
bool layout_decide(struct draft *d);

/* matching.c */
void matching_place(struct draft_node *n, struct draft_shard *target); /* NULL takes the node out of its target */
void matching_fill(struct draft *d);
unsigned matching_overlap(const struct draft_shard *s, const struct draft_node *n);
bool matching_is_confined(const struct draft *d, const struct draft_shard *s); /* one domain would hold all of its several copies */

/* The rules of roles.c, shares.c and rolling.c. */
bool roles_change(struct draft *d);
bool shares_assign(struct draft *d);
bool shares_move(struct draft *d);
bool rolling_restart(struct draft *d);
bool rolling_hand_over(struct draft *d, struct draft_shard *s);
bool rolling_spread(struct draft *d);

/* standby.c: replaces the step for the active region if one for the standby comes first. */
void standby_plan(const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *step);

#endif
