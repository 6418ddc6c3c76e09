/*
 * layout.c - decides which shards there will be, and which nodes are free to fill them.
 *
 * Whatever is in place stays in place. A step therefore only fixes a part of the layout, and the next call builds on that part.
 */
#include "base/alloc.h"
#include "cluster/plan/plan_priv.h"

static bool is_repair(const struct draft *d)
{
    return d->goal->job == PLAN_JOB_REPAIR;
}

/* A node that has keys but no shard may hold the only copy of something. */
static bool is_available(const struct draft *d, const struct draft_node *n)
{
    if (n->shard != NULL || !n->is->is_member || !n->healthy || n->departs || n->is->has_keys)
        return false;
    return n->wish->joins || is_repair(d) || d->goal->shards != 0;
}

static bool is_unused(const struct draft_node *n)
{
    return n->is_free && n->target == NULL;
}

/* The shard with the fewest copies, and among those the one to which the node adds most safety. */
static struct draft_shard *smallest_shard(const struct draft *d, const struct draft_node *n)
{
    struct draft_shard *best = NULL;

    EACH_SHARD (s, d)
        if (!s->dissolves && (best == NULL || s->placed_count < best->placed_count ||
                              (s->placed_count == best->placed_count && matching_overlap(s, n) < matching_overlap(best, n))))
            best = s;
    return best;
}

static bool place_present_nodes(struct draft *d)
{
    EACH_NODE (n, d) {
        struct draft_shard *wished = draft_wished_shard(d, n);

        if (wished != NULL && n->shard != NULL && n->shard != wished)
            return draft_hold(d, PLAN_REFUSED, n, "Node %s already belongs to another shard.", draft_name(d, n));
        if (n->shard != NULL && !n->departs)
            matching_place(n, n->shard);
        else if (wished != NULL && !n->departs)
            matching_place(n, wished);
        else
            n->is_free = is_available(d, n);
    }
    return true;
}

/* A failed master whose replica has taken over is in no shard. A repair keeps a place for it until its time is up. */
static void reserve_places(struct draft *d)
{
    EACH_NODE (n, d) {
        struct draft_shard *s = n->target == NULL && n->shard == NULL && !n->healthy && !n->departs ? smallest_shard(d, n) : NULL;

        if (s != NULL && s->placed_count < d->copies)
            matching_place(n, s);
    }
}

static void dissolve(struct draft *d, struct draft_shard *s)
{
    s->dissolves = true;
    draft_count_master(d, s->master, -1);
    while (s->placed != NULL)
        matching_place(s->placed, NULL);
}

/* A shard that has begun to give its slots away has the fewest of them, so it is chosen again. */
static struct draft_shard *cheapest_shard(const struct draft *d)
{
    struct draft_shard *best = NULL;

    EACH_SHARD (s, d)
        if (!s->dissolves && (best == NULL || s->placed_count < best->placed_count ||
                              (s->placed_count == best->placed_count && s->slot_count <= best->slot_count)))
            best = s;
    return best;
}

/* Returns the number of shards that remain. */
static size_t dissolve_shards(struct draft *d)
{
    size_t remaining = d->serving_count;

    for (; d->goal->shards != 0 && remaining > d->goal->shards; remaining--)
        dissolve(d, cheapest_shard(d));
    EACH_SHARD (s, d) {
        if (d->goal->shards == 0 && s->placed_count == 0 && s->master->wish->leaves) {
            dissolve(d, s);
            remaining--;
        }
    }
    return remaining;
}

/* The present shards come first. Only what they leave over can become new shards. */
static size_t affordable_shards(const struct draft *d)
{
    size_t supply = 0, successors = 0, lacking = 0;

    EACH_NODE (n, d) {
        supply += is_unused(n);
        successors += is_unused(n) && n->wish->shard_of != INVENTORY_NONE;
    }
    EACH_SHARD (s, d) {
        if (!s->dissolves && s->placed_count < d->copies)
            lacking += d->copies - s->placed_count;
        else if (d->goal->shards != 0 && s->placed_count > d->copies)
            supply += s->placed_count - d->copies;
        /* A repair does not spend nodes that it may soon need as replacements. */
        for (const struct draft_node *n = s->placed; n != NULL && is_repair(d); n = n->next_placed)
            lacking += !n->healthy;
    }
    lacking = (lacking > successors ? lacking : successors) + (d->goal->shards == 0 ? d->goal->spares : 0);
    return supply > lacking ? (supply - lacking) / d->copies : 0;
}

/*
 * An empty master that has replicas is a shard under construction, so it comes first. Otherwise the masters are spread over the zones,
 * and a tie goes to the zone with the most unused nodes, whose nodes are the hardest to place.
 */
static struct draft_node *choose_founder(const struct draft *d, const unsigned *unused_in)
{
    struct draft_node *best = NULL;

    EACH_NODE (n, d) {
        if (!is_unused(n) || !draft_is_master(n) || n->wish->shard_of != INVENTORY_NONE)
            continue;
        if (best == NULL || n->followers != best->followers)
            best = best == NULL || n->followers > best->followers ? n : best;
        else if (!draft_has_fewer_masters(d, best, n) &&
                 (draft_has_fewer_masters(d, n, best) || unused_in[n->domain[d->spread_level]] > unused_in[best->domain[d->spread_level]]))
            best = n;
    }
    return best;
}

static void found_shards(struct draft *d, size_t count)
{
    unsigned *unused_in = xcalloc(d->inventory->count + 1, sizeof *unused_in);
    struct draft_node *founder;

    EACH_NODE (n, d)
        unused_in[n->domain[d->spread_level]] += is_unused(n);
    for (size_t i = 0; i < count && (founder = choose_founder(d, unused_in)) != NULL; i++) {
        matching_place(founder, draft_add_shard(d, founder));
        unused_in[founder->domain[d->spread_level]]--;
    }
    free(unused_in);
    EACH_NODE (n, d) {
        const struct draft_node *master = is_unused(n) && n->is->master != INVENTORY_NONE ? d->by_index[n->is->master] : NULL;
        struct draft_shard *s = master != NULL ? master->target : NULL;

        if (s != NULL && s->master == master && s->placed_count < d->copies) {
            n->is_free = false;
            matching_place(n, s);
        }
    }
}

static bool is_sound(struct draft *d, struct draft_shard *s)
{
    enum plan_kind kind = is_repair(d) ? PLAN_WAIT : PLAN_REFUSED;
    size_t shards = 0;

    for (const struct draft_shard *other = d->shards; other <= s; other++)
        shards += !other->dissolves;
    /* The standby copies of the other shards would wait for ever to give up the slots that move. */
    if (d->standby_count > 0 && d->standby_count < shards && !d->goal->accepts_risk)
        return draft_hold(d, kind, NULL, "The standby region has no node for the new shard of %s. Add one there too.",
                          draft_name(d, s->master));
    if (s->placed_count < d->copies)
        return draft_hold(d, kind, NULL, "The new shard of %s would have only %u of %u copies. Add more nodes.", draft_name(d, s->master),
                          s->placed_count, d->copies);
    if (matching_is_confined(d, s) && !d->goal->accepts_risk)
        return draft_hold(d, kind, NULL, "All copies of the new shard of %s would be in one zone or on one machine. Add nodes elsewhere.",
                          draft_name(d, s->master));
    return true;
}

static void clear_layout(struct draft *d)
{
    EACH_NODE (n, d) {
        matching_place(n, NULL);
        n->is_free = false;
    }
    EACH_SHARD (s, d) {
        draft_count_master(d, s->master, s->slot_count == 0 ? -1 : s->dissolves);
        s->dissolves = false;
    }
    d->shard_count = d->serving_count;
}

/* The witnesses of a synchronous shard can stand in for the votes of masters. */
static bool can_fail_over(const struct draft *d, size_t shards)
{
    bool is_synchronous = d->serving_count > 0;

    EACH_SHARD (s, d)
        is_synchronous &= s->dissolves || s->master->is->members.count > 0;
    return (is_synchronous ? shards * d->copies : shards) >= INVENTORY_VOTERS_MIN;
}

static bool has_enough_shards(struct draft *d, size_t shards)
{
    bool could_fail_over = d->serving_count == 0 || can_fail_over(d, d->serving_count);

    if (shards < d->goal->shards) {
        draft_hold(d, is_repair(d) ? PLAN_WAIT : PLAN_REFUSED, NULL,
                   "There are enough empty nodes for only %zu of %u shards with %u copies each.", shards, d->goal->shards, d->copies);
        return is_repair(d);
    }
    if (shards == 0 && d->serving_count > 0)
        return draft_hold(d, PLAN_REFUSED, NULL, "No shard would be left to take the slots.");
    if (shards == 0)
        return draft_hold(d, PLAN_REFUSED, NULL, "There are too few nodes for a shard with %u copies.", d->copies);
    if (could_fail_over && !can_fail_over(d, shards) && d->goal->shards == 0 && !d->goal->accepts_risk)
        return draft_hold(d, PLAN_REFUSED, NULL, "Automatic failover needs %d masters, and the cluster would have only %zu.",
                          INVENTORY_VOTERS_MIN, shards);
    return true;
}

/* An empty master cannot be removed while it has a replica, so that replica needs another master. */
static bool is_stranded(const struct draft_node *n, const struct draft_node *master)
{
    if (master == NULL || !master->departs || n->departs || n->shard != NULL || n->target != NULL)
        return false;
    return n->healthy && n->is->is_member && !n->is->is_standby && !n->is->has_keys;
}

/* Stranded replicas, and joining nodes that are too few for a shard, become additional replicas, except for the spares. */
static void place_leftovers(struct draft *d)
{
    unsigned spares = 0;

    EACH_NODE (n, d) {
        const struct draft_node *master = n->is->master != INVENTORY_NONE ? d->by_index[n->is->master] : NULL;

        if (is_stranded(n, master))
            matching_place(n, smallest_shard(d, n));
        if (!is_unused(n) || !n->wish->joins)
            continue;
        if (master != NULL && master->target != NULL)
            matching_place(n, master->target);
        else if (n->wish->shard_of != INVENTORY_NONE || ++spares > d->goal->spares)
            matching_place(n, smallest_shard(d, n));
    }
}

/* A repair that cannot make all new shards sound tries again with fewer of them. An operator's job is refused instead. */
bool layout_decide(struct draft *d)
{
    for (size_t new_max = d->count; place_present_nodes(d); clear_layout(d)) {
        size_t remaining = dissolve_shards(d), affordable, sound = 0;

        if (is_repair(d))
            reserve_places(d);
        if (d->goal->shards != 0 && new_max > d->goal->shards - remaining)
            new_max = d->goal->shards - remaining;
        affordable = affordable_shards(d);
        found_shards(d, affordable < new_max ? affordable : new_max);
        matching_fill(d);
        for (size_t i = d->serving_count; i < d->shard_count; i++)
            sound += is_sound(d, &d->shards[i]);
        if (d->serving_count + sound == d->shard_count) {
            if (!is_repair(d))
                place_leftovers(d);
            return has_enough_shards(d, remaining + sound);
        }
        if (!is_repair(d))
            break;
        new_max = sound;
    }
    return false;
}
