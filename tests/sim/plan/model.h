/*
 * model.h - a cluster at the planner's level of detail. Nodes fail, return, lose their disks, elect masters and carry out steps.
 */
#ifndef CAIRN_TESTS_SIM_PLAN_MODEL_H
#define CAIRN_TESTS_SIM_PLAN_MODEL_H

#include "base/rng.h"
#include "cluster/plan/plan.h"

enum { MODEL_NODES_MAX = 96, MODEL_REPLACE_AFTER_MS = 60000 };

struct model {
    struct rng rng;
    struct inventory now; /* the truth; the nodes from `started` on do not exist yet */
    struct plan_goal goal;
    size_t started;
    unsigned zones;
    bool is_synchronous;
    bool follows_last_slot; /* a master that loses its last slot becomes a replica of the new owner */
    const char *violation;
};

static inline unsigned model_random(struct model *m, size_t bound)
{
    return (unsigned)rng_below(&m->rng, bound);
}

/* Starts an empty node that is no member. Returns INVENTORY_NONE if the model is full. */
size_t model_start_node(struct model *m);

/* Gives the slots random sizes, which may be very uneven. */
void model_write_data(struct model *m);

void model_inject_fault(struct model *m, bool may_destroy);

/* Each thing that is under way ends with this probability: a full sync, an election, or an outage that is not final. */
void model_advance(struct model *m, unsigned percent);

/* Carries out a step, which may be stale, if the guards of the nodes allow it. An interrupted step makes only some of its moves. */
void model_perform(struct model *m, const struct plan_step *step, bool is_interrupted);

#endif
