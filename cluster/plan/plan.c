/*
 * plan.c - checks a goal, and passes it to the rules of its job.
 */
#include "base/alloc.h"
#include "cluster/plan/plan_priv.h"

#include <math.h>

void plan_goal_init(struct plan_goal *goal, enum plan_job job, const struct inventory *inventory)
{
    *goal = (struct plan_goal){.job = job, .replace_after_ms = PLAN_NEVER, .wishes = xcalloc(inventory->count + 1, sizeof *goal->wishes)};
    for (size_t i = 0; i < inventory->count; i++)
        goal->wishes[i] = (struct plan_wish){.shard_of = INVENTORY_NONE, .weight = 1};
}

void plan_goal_copy(const struct plan_goal *from, const struct inventory *inventory, struct plan_goal *to)
{
    *to = *from;
    to->wishes = xcalloc(inventory->count + 1, sizeof *to->wishes);
    memcpy(to->wishes, from->wishes, inventory->count * sizeof *to->wishes);
}

void plan_goal_fini(struct plan_goal *goal)
{
    free(goal->wishes);
    goal->wishes = NULL;
}

void plan_step_fini(struct plan_step *step)
{
    for (size_t i = 0; i < step->move_count; i++)
        free(step->moves[i].slots);
    free(step->moves);
    step->moves = NULL;
    step->move_count = 0;
}

const char *plan_kind_name(enum plan_kind kind)
{
    static const char *const names[] = {
        [PLAN_DONE] = "done",     [PLAN_WAIT] = "wait",           [PLAN_REFUSED] = "refused",   [PLAN_JOIN] = "join",
        [PLAN_ASSIGN] = "assign", [PLAN_REPLICATE] = "replicate", [PLAN_FAILOVER] = "failover", [PLAN_MOVE] = "move",
        [PLAN_REMOVE] = "remove", [PLAN_RESTART] = "restart",
    };

    return names[kind];
}

unsigned plan_usual_copies(const struct inventory *inventory, const struct plan_goal *goal)
{
    struct plan_step step;
    struct draft d;
    unsigned copies;

    draft_init(&d, inventory, goal, &step);
    copies = d.copies;
    draft_fini(&d);
    return copies;
}

static bool goal_is_valid(struct draft *d)
{
    if (d->copies > PLAN_COPIES_MAX)
        return draft_hold(d, PLAN_REFUSED, NULL, "A shard can be planned with at most %d copies.", PLAN_COPIES_MAX);
    if (d->inventory->is_group && d->goal->job != PLAN_JOB_RESTART)
        return draft_hold(d, PLAN_REFUSED, NULL, "A group has no shards. The directive group-nodes sets its members.");
    EACH_NODE (n, d) {
        if (n->wish->joins && n->wish->leaves)
            return draft_hold(d, PLAN_REFUSED, n, "Node %s cannot both join and leave.", draft_name(d, n));
        if (!isfinite(n->wish->weight) || n->wish->weight < 0)
            return draft_hold(d, PLAN_REFUSED, n, "The weight of %s is not a number of 0 or more.", draft_name(d, n));
    }
    return true;
}

/* Slots are assigned last, so an interrupted creation has no slots unless all its nodes have joined. */
static bool is_new_cluster(struct draft *d)
{
    EACH_NODE (n, d) {
        if (!n->wish->joins)
            return draft_hold(d, PLAN_REFUSED, n, "The nodes already belong to a cluster with %s.", draft_name(d, n));
        if (!n->is->is_member && d->serving_count > 0)
            return draft_hold(d, PLAN_REFUSED, n, "Node %s already serves slots in a cluster without %s.",
                              draft_name(d, d->shards[0].master), draft_name(d, n));
        if (n->is->has_keys && d->unowned_slots > 0)
            return draft_hold(d, PLAN_REFUSED, n, "Node %s is not empty.", draft_name(d, n));
    }
    return true;
}

/* Assigning such slots would hide that their data is missing. */
static bool slots_are_owned(struct draft *d)
{
    enum plan_kind kind = d->goal->job == PLAN_JOB_REPAIR ? PLAN_WAIT : PLAN_REFUSED;

    if (d->serving_count == 0)
        return draft_hold(d, kind, NULL, "No master has slots. Create the cluster first.");
    if (d->unowned_slots > 0 && d->goal->job != PLAN_JOB_REBALANCE)
        return draft_hold(d, kind, NULL, "No master owns %u of the slots. Bring their shard back, or assign them.", d->unowned_slots);
    return true;
}

static bool rebalance(struct draft *d)
{
    EACH_NODE (n, d)
        if (n->shard == NULL && n->has_copy && draft_is_master(n))
            draft_add_shard(d, n);
    return safety_masters_are_up(d) && safety_no_slots_move(d) && shares_move(d);
}

static bool decide(struct draft *d)
{
    switch (d->goal->job) {
    case PLAN_JOB_CREATE:
        return is_new_cluster(d) && roles_change(d);
    case PLAN_JOB_CHANGE:
    case PLAN_JOB_REPAIR:
        return slots_are_owned(d) && roles_change(d);
    case PLAN_JOB_REBALANCE:
        return slots_are_owned(d) && rebalance(d);
    case PLAN_JOB_RESTART:
        return rolling_restart(d);
    }
    return false;
}

void plan_next(const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *step)
{
    struct draft d;

    draft_init(&d, inventory, goal, step);
    if (goal_is_valid(&d) && safety_has_majority(&d))
        decide(&d);
    if (d.has_regions)
        standby_plan(inventory, goal, step);
    draft_fini(&d);
}
