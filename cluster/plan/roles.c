/*
 * roles.c - the steps from the present roles to the layout: join, replicate, move slots, fail over and remove.
 *
 * (1) A working copy is given up only when its shard has enough complete copies without it.
 * (2) While any shard has no working master, copies are added, but no node is removed and no slot moves.
 */
#include "cluster/plan/plan_priv.h"

static bool is_repair(const struct draft *d)
{
    return d->goal->job == PLAN_JOB_REPAIR;
}

static bool join(struct draft *d)
{
    struct draft_node *first = NULL, *contact = NULL;

    EACH_NODE (n, d)
        if (n->is->is_member && n->healthy && (contact == NULL || (!d->topology.nodes[contact->index].votes && n->shard != NULL)))
            contact = n;
    EACH_NODE (n, d)
        if (!n->is->is_member && safety_may_join(d, n) && first == NULL)
            first = n;
    if (first == NULL || (draft_is_held(d) && !is_repair(d)))
        return false;
    if (contact == NULL)
        return draft_hold(d, PLAN_WAIT, NULL, "No member of the cluster is working.");
    return draft_act(d, PLAN_JOIN, first, contact, "Add %s to the cluster.", draft_name(d, first));
}

/* A master that has given its slots away deletes their keys in the background. */
static bool is_empty(struct draft *d, struct draft_node *n)
{
    return !n->is->has_keys || draft_hold(d, PLAN_WAIT, n, "Node %s serves no slots, but still has keys.", draft_name(d, n));
}

/* If one of the nodes that the job counts on were left out, the others would get roles that the operator did not intend. */
static bool newcomers_are_usable(struct draft *d)
{
    EACH_NODE (n, d) {
        bool is_counted_on = n->wish->joins || (d->goal->shards != 0 && !n->departs && n->is->up);

        if (is_counted_on && n->shard == NULL && !((n->healthy || safety_is_ready(d, n)) && is_empty(d, n)))
            return false;
    }
    return !draft_is_held(d);
}

static unsigned copies_without(const struct draft_node *n)
{
    unsigned count = 0;

    for (const struct draft_node *other = n->shard != NULL ? n->shard->nodes : NULL; other != NULL; other = other->next)
        count += other != n && other->has_copy;
    return count;
}

static bool set_condition(struct draft *d, const struct draft_node *n)
{
    unsigned left = copies_without(n);

    if (!draft_is_master(n))
        d->step->former_master = n->shard != NULL ? n->shard->master->index : n->is->master;
    d->step->copies_left = left < d->copies ? left : d->copies;
    return true;
}

static bool is_in_place(const struct draft_node *n)
{
    return n->shard == n->target || n->is->master == n->target->master->index;
}

static bool is_complete(struct draft *d, struct draft_node *n)
{
    if (n->healthy && !is_in_place(n))
        return draft_hold(d, PLAN_WAIT, n, "Node %s is not a replica of %s yet.", draft_name(d, n), draft_name(d, n->target->master));
    return safety_is_ready(d, n);
}

/* Whether n is its shard's only copy in a second zone or on a second machine, until a node that is placed there has taken its place. */
static bool awaits_successor(const struct draft *d, const struct draft_node *n)
{
    const size_t home = n->shard->master->domain[d->spread_level];
    bool is_planned = false;

    for (const struct draft_node *other = n->shard->nodes; other != NULL; other = other->next)
        if (other != n && other->has_copy && other->domain[d->spread_level] != home)
            return false;
    for (const struct draft_node *other = n->shard->placed; other != NULL; other = other->next_placed)
        is_planned |= other->healthy && other->domain[d->spread_level] != home;
    return is_planned && n->has_copy && n->domain[d->spread_level] != home && !n->wish->was_emptied;
}

static bool may_change_shard(struct draft *d, struct draft_node *n)
{
    if (n->shard == NULL)
        return is_empty(d, n);
    for (struct draft_node *other = n->shard->placed; other != NULL; other = other->next_placed)
        if (other->shard == n->shard && other->healthy && !safety_is_ready(d, other))
            return false;
    return copies_without(n) >= d->copies && !awaits_successor(d, n) && safety_keeps_quorums(d, n);
}

/* Shards with data come before new ones, and the one with the fewest copies is the most urgent. */
static unsigned delay_of(const struct draft_shard *s)
{
    return s->slot_count > 0 ? copies_without(s->master) : INVENTORY_MEMBERS_MAX;
}

static bool replicate(struct draft *d)
{
    struct draft_node *best = NULL, *master;

    EACH_NODE (n, d) {
        if (n->target == NULL || is_in_place(n) || !n->healthy || !n->is->is_member || n->is->migrating)
            continue;
        if (!n->target->master->healthy || !draft_is_master(n->target->master))
            continue;
        if ((best == NULL || delay_of(n->target) < delay_of(best->target)) && may_change_shard(d, n) &&
            safety_has_space(d, n, n->target->bytes))
            best = n;
    }
    if (best == NULL)
        return false;
    master = best->target->master;
    draft_act(d, PLAN_REPLICATE, best, master, "Make %s a replica of %s.", draft_name(d, best), draft_name(d, master));
    d->step->bytes = best->target->bytes;
    return set_condition(d, best);
}

static bool lacks_copies(struct draft *d, struct draft_shard *s)
{
    if (s->dissolves || s->placed_count >= d->copies)
        return false;
    draft_hold(d, PLAN_WAIT, s->master, "The shard of %s has %u of %u copies, and there is no spare node with enough disk space.",
               draft_name(d, s->master), s->placed_count, d->copies);
    return true;
}

/* Whether the shard still has working copies in two zones or on two machines without n. If not, it waits or refuses. */
static bool stays_spread(struct draft *d, struct draft_shard *s, struct draft_node *n)
{
    const struct draft_node *working = NULL;

    if (matching_is_confined(d, s) && n->domain[d->spread_level] != s->placed->domain[d->spread_level])
        return draft_hold(d, PLAN_REFUSED, n, "Without %s, all copies of its shard would be in one zone or on one machine.",
                          draft_name(d, n));
    for (const struct draft_node *other = s->placed; other != NULL; other = other->next_placed) {
        if (other->healthy && working != NULL && other->domain[d->spread_level] != working->domain[d->spread_level])
            return true;
        working = other->healthy ? other : working;
    }
    if (d->copies == 1 || working == NULL || n->domain[d->spread_level] == working->domain[d->spread_level])
        return true;
    for (struct draft_node *other = s->placed; other != NULL; other = other->next_placed)
        if (other->domain[d->spread_level] != working->domain[d->spread_level])
            return is_complete(d, other);
    return true;
}

/* An operator may remove a dead node without a successor, because that loses nothing. A repair keeps it, since it may come back. */
static bool can_do_without(struct draft *d, struct draft_shard *s, struct draft_node *n)
{
    bool is_careful = n->is->up && !d->goal->accepts_risk;
    unsigned working = 0;

    if (!n->wish->leaves && lacks_copies(d, s))
        return false;
    if (is_careful && s->placed_count < d->copies)
        return draft_hold(d, PLAN_REFUSED, n,
                          "Without %s, its shard would have only %u of %u copies. Replace the node, or remove all nodes of the shard.",
                          draft_name(d, n), s->placed_count, d->copies);
    if (is_careful && !n->wish->was_emptied && !stays_spread(d, s, n))
        return false;
    for (const struct draft_node *other = s->placed; other != NULL; other = other->next_placed)
        working += other->healthy;
    for (struct draft_node *other = s->placed; other != NULL; other = other->next_placed) {
        bool is_needed = other->healthy || other->wish->joins || (working < d->copies && (is_careful || !n->wish->leaves));

        if (is_needed && !is_complete(d, other))
            return false;
    }
    return true;
}

static bool may_remove(struct draft *d, struct draft_node *n)
{
    if (!n->is->up && !n->is->failed)
        return draft_hold(d, PLAN_WAIT, n, "Node %s does not answer, but the cluster has not marked it as failed.", draft_name(d, n));
    if (n->shard != NULL)
        return !n->shard->dissolves && can_do_without(d, n->shard, n);
    if (n->is->up)
        return !draft_is_master(n) || is_empty(d, n);
    /* It may have been the master of any shard. */
    for (size_t i = 0; i < d->serving_count; i++)
        if (!can_do_without(d, &d->shards[i], n))
            return false;
    return true;
}

/* A replica cannot forget its own master. */
static bool has_no_followers(struct draft *d, struct draft_node *n)
{
    return n->followers == 0 || draft_hold(d, PLAN_WAIT, n, "Node %s still has a replica.", draft_name(d, n));
}

static bool remove_node(struct draft *d)
{
    EACH_NODE (n, d) {
        if (!n->departs || !may_remove(d, n))
            continue;
        if (n->shard != NULL && n == n->shard->master) {
            if (rolling_hand_over(d, n->shard))
                return true;
        } else if (has_no_followers(d, n) && (!n->is->up || safety_keeps_quorums(d, n))) {
            draft_act(d, PLAN_REMOVE, n, NULL, n->is->up ? "Remove %s from the cluster." : "Forget the failed node %s.", draft_name(d, n));
            return set_condition(d, n);
        }
    }
    return false;
}

/* An operator's job does not wait for a dead node that it has nothing to do with. */
static bool is_finished(struct draft *d)
{
    EACH_SHARD (s, d)
        if (is_repair(d) && lacks_copies(d, s))
            return false;
    EACH_NODE (n, d)
        if (n->target != NULL && (is_repair(d) || n->wish->joins || (n->healthy && d->goal->shards != 0)) && !is_complete(d, n))
            return false;
    return !draft_is_held(d);
}

bool roles_change(struct draft *d)
{
    bool is_quiet;

    if (join(d))
        return true;
    is_quiet = safety_masters_are_up(d) && safety_no_slots_move(d);
    if ((!is_repair(d) && !newcomers_are_usable(d)) || !layout_decide(d))
        return false;
    if (replicate(d))
        return true;
    if (!is_quiet)
        return false;
    if (d->unowned_slots > 0)
        return is_finished(d) && shares_assign(d);
    /* The masters spread themselves, except after the failovers of an operator. */
    return shares_move(d) || remove_node(d) || (is_finished(d) && !is_repair(d) && rolling_spread(d));
}
