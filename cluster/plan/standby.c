/*
 * standby.c - the steps for the nodes of a standby region. They are only ever replicas or spares, so they need no layout of their own.
 *
 * (1) A job waits for a standby node only if the goal names one. A repair takes no step here.
 * (2) New nodes join before slots move, so that the standby has a spare for a new shard. They are placed when the shards are final.
 * (3) A working node leaves only when every shard has a complete standby copy without it, because it may hold slots that have moved
 *     to any of them. That does not apply if the whole region leaves.
 */
#include "cluster/plan/plan_priv.h"

/* ---- Joining ---- */

static bool join(struct draft *d)
{
    struct draft_node *first = NULL;

    EACH_NODE (n, d) {
        if (n->wish->joins && n->wish->leaves)
            return draft_hold(d, PLAN_REFUSED, n, "Node %s cannot both join and leave.", draft_name(d, n));
        if (!n->is->is_member && safety_may_join(d, n) && first == NULL)
            first = n;
    }
    if (first == NULL || draft_is_held(d))
        return false;
    return draft_act(d, PLAN_JOIN, first, d->shards[0].master, "Add %s to the standby region %s.", draft_name(d, first), first->is->region);
}

/* ---- Placing ---- */

/* Its master has given all slots away, and is about to be removed. */
static bool is_orphan(const struct draft *d, const struct draft_node *n)
{
    const size_t master = n->is->master;

    return n->shard == NULL && master != INVENTORY_NONE && master != n->index && d->goal->wishes[master].leaves &&
           d->inventory->nodes[master].master == master;
}

static bool is_movable(const struct draft_node *n)
{
    return n->target != NULL && n->wish->joins && n->wish->shard_of == INVENTORY_NONE;
}

/* How much less the node would share zones and machines in that shard. */
static int gain_of(const struct draft_node *n, const struct draft_shard *s)
{
    return (int)matching_overlap(n->target, n) - (int)matching_overlap(s, n);
}

/* New nodes may have chosen shards by themselves, without regard to numbers and zones. This and the next function correct one choice. */
static bool even_out(struct draft *d)
{
    struct draft_node *best = NULL;
    struct draft_shard *target = NULL;

    EACH_NODE (n, d) {
        EACH_SHARD (s, d) {
            if (is_movable(n) && s->placed_count + 1 < n->target->placed_count && safety_fits(n, s->bytes) &&
                (best == NULL || gain_of(n, s) > gain_of(best, target))) {
                best = n;
                target = s;
            }
        }
    }
    if (best != NULL)
        matching_place(best, target);
    return best != NULL;
}

/* It begins an exchange between two shards of the same size, which even_out completes. */
static bool separate(struct draft *d, struct draft_node *n)
{
    struct draft_shard *home = n->target;

    EACH_NODE (other, d) {
        int gain;

        if (!is_movable(other) || other->target == home || other->target->placed_count != home->placed_count ||
            !safety_fits(n, other->target->bytes) || !safety_fits(other, home->bytes))
            continue;
        gain = gain_of(n, other->target);
        matching_place(n, other->target);
        if (gain + gain_of(other, home) > 0)
            return true;
        matching_place(n, home);
    }
    return false;
}

static bool improve(struct draft *d)
{
    if (even_out(d))
        return true;
    EACH_NODE (n, d)
        if (is_movable(n) && matching_overlap(n->target, n) > 0 && separate(d, n))
            return true;
    return false;
}

/* A spare would go to such a shard by itself, but it might do so only after the job has ended. */
static void cover(struct draft *d, struct draft_shard *s)
{
    struct draft_node *best = NULL;

    EACH_NODE (n, d) {
        bool is_dispensable = n->target == NULL && draft_is_master(n) && !n->is->has_keys;

        if (!n->is->is_standby || !n->healthy || n->departs || n->wish->joins || !safety_fits(n, s->bytes))
            continue;
        for (const struct draft_node *other = n->target != NULL ? n->target->placed : NULL; other != NULL; other = other->next_placed)
            is_dispensable |= other != n && other->shard == n->shard && other->has_copy;
        if (is_dispensable && (best == NULL || n->target == NULL))
            best = n;
    }
    if (best != NULL)
        matching_place(best, s);
}

static void place(struct draft *d)
{
    EACH_NODE (n, d) {
        const bool is_unplaced = n->healthy && (is_orphan(d, n) || (n->wish->joins && draft_is_master(n)));

        if (!n->is->is_standby || n->departs || n->is->wiped)
            continue;
        matching_place(n, is_unplaced ? draft_wished_shard(d, n) : n->shard);
        n->is_free = is_unplaced && n->target == NULL;
    }
    matching_fill(d);
    EACH_NODE (n, d)
        if (n->target != NULL && n->target->placed_count > 1 && draft_wished_shard(d, n) != NULL)
            matching_place(n, draft_wished_shard(d, n));
    EACH_SHARD (s, d)
        if (s->placed_count == 0)
            cover(d, s);
}

/* Whether one of the nodes that stay in the shard has its data. */
static bool is_covered(struct draft *d, struct draft_shard *s, struct draft_node *without)
{
    for (const struct draft_node *n = s->placed; n != NULL; n = n->next_placed)
        if (n->shard == s && n->has_copy)
            return true;
    if (s->placed != NULL)
        return draft_hold(d, PLAN_WAIT, s->placed, "Node %s has no complete standby copy yet.", draft_name(d, s->placed));
    return draft_hold(d, PLAN_REFUSED, without,
                      "Without %s, the shard of %s would have no standby copy. Add a standby node first, or remove the whole region.",
                      draft_name(d, without), draft_name(d, s->master));
}

/* A former master keeps its keys if its shard did not exist at a promotion. No other node has them. */
static bool may_be_emptied(struct draft *d, struct draft_node *n)
{
    return !n->is->has_keys || !draft_is_master(n) ||
           draft_hold(d, PLAN_REFUSED, n, "Node %s has keys that the active region may lack. Back it up, and send it CLUSTER RESET.",
                      draft_name(d, n));
}

static bool replicate(struct draft *d)
{
    EACH_NODE (n, d) {
        if (n->target == NULL || n->target == n->shard || !n->healthy || (n->shard != NULL && !is_covered(d, n->shard, n)) ||
            !safety_has_space(d, n, n->target->bytes) || !may_be_emptied(d, n))
            continue;
        draft_act(d, PLAN_REPLICATE, n, n->target->master, "Make %s a standby copy of %s.", draft_name(d, n),
                  draft_name(d, n->target->master));
        d->step->bytes = n->target->bytes;
        return true;
    }
    return false;
}

static bool newcomers_are_complete(struct draft *d)
{
    EACH_NODE (n, d) {
        if (!n->is->is_standby || !n->wish->joins)
            continue;
        if (n->is_free && n->target == NULL)
            return draft_hold(d, PLAN_REFUSED, n, "Node %s has the disk space for no shard that has fewer than %d standby copies.",
                              draft_name(d, n), PLAN_COPIES_MAX);
        if (!safety_is_ready(d, n))
            return false;
    }
    return !draft_is_held(d);
}

/* ---- Leaving ---- */

/* Nodes that miss a removal could follow a promotion of the removed node, if they are most of their region (regions.md, rule R8). */
static bool most_would_miss_removal(const struct draft *d)
{
    size_t active = 0, down = 0;

    for (size_t i = 0; i < d->inventory->count; i++) {
        const struct inventory_node *n = &d->inventory->nodes[i];

        active += n->is_member && !n->is_standby;
        down += n->is_member && !n->is_standby && !n->up;
    }
    return 2 * down > active;
}

static bool may_remove(struct draft *d, struct draft_node *n)
{
    if (!n->is->up && !n->is->failed)
        return draft_hold(d, PLAN_WAIT, n, "Node %s does not answer, but the active region still reaches it.", draft_name(d, n));
    if (n->is->failed && !d->goal->accepts_risk && most_would_miss_removal(d))
        return draft_hold(d, PLAN_REFUSED, n,
                          "Most active nodes are down, and would still follow a promotion of %s. Start or remove them first.",
                          draft_name(d, n));
    EACH_SHARD (s, d)
        if (n->is->up && !n->is->failed && d->standby_count > 0 && !d->goal->accepts_risk && !is_covered(d, s, n))
            return false;
    return may_be_emptied(d, n);
}

static bool remove_node(struct draft *d)
{
    EACH_NODE (n, d)
        if (n->is->is_standby && n->departs && may_remove(d, n))
            return draft_act(d, PLAN_REMOVE, n, NULL, n->is->up ? "Remove %s from the standby region." : "Forget the standby node %s.",
                             draft_name(d, n));
    return false;
}

/* ---- Restarting ---- */

/* The standby comes first, so that it never follows a newer version. A node that has restarted catches up before the next one stops. */
static bool restart(struct draft *d)
{
    EACH_NODE (n, d)
        if (n->is->is_standby && n->wish->has_restarted && !d->goal->accepts_risk && !safety_is_ready(d, n))
            return false;
    EACH_NODE (n, d)
        if (n->is->is_standby && n->wish->restarts)
            return draft_act(d, PLAN_RESTART, n, NULL, "Restart the standby node %s.", draft_name(d, n));
    return false;
}

/* ---- The order ---- */

/* A master is removed only after its standby copies have left it, because a replica cannot forget its own master. */
static bool change(struct draft *d, const struct plan_step *active)
{
    if (join(d))
        return true;
    if (draft_is_held(d) || (active->kind != PLAN_DONE && active->kind != PLAN_REMOVE))
        return false;
    EACH_SHARD (s, d)
        if (s->master->departs)
            return false;
    place(d);
    return replicate(d) || (newcomers_are_complete(d) && (improve(d) ? replicate(d) : remove_node(d)));
}

void standby_plan(const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *step)
{
    struct plan_goal own = *goal;
    struct plan_step first;
    struct draft d;

    if (goal->job == PLAN_JOB_REPAIR || goal->job == PLAN_JOB_REBALANCE || step->kind == PLAN_WAIT || step->kind == PLAN_REFUSED)
        return;
    own.shards = 0;
    own.copies = PLAN_COPIES_MAX; /* the matching then deals all free nodes out evenly */
    draft_init_standby(&d, inventory, &own, &first);
    if (d.unowned_slots == 0 && ((goal->job == PLAN_JOB_RESTART ? restart(&d) : change(&d, step)) || draft_is_held(&d))) {
        plan_step_fini(step);
        *step = first;
    }
    draft_fini(&d);
}
