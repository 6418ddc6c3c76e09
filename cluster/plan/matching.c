/*
 * matching.c - gives nodes to the shards that lack copies, as a bipartite matching with augmenting paths.
 *
 * (1) No shard gets a third copy while another one could use the node as its second.
 * (2) A shard gets a node in a new zone if any distribution of the free nodes allows it, or else one on a new machine, or else any.
 * (3) A replica is taken from its shard only if no free node is as good, and if that shard keeps enough copies and zones.
 */
#include "cluster/plan/plan_priv.h"

void matching_place(struct draft_node *n, struct draft_shard *target)
{
    if (n->target != NULL) {
        struct draft_node **link = &n->target->placed;

        while (*link != n)
            link = &(*link)->next_placed;
        *link = n->next_placed;
        n->target->placed_count--;
    }
    n->target = target;
    if (target != NULL) {
        n->next_placed = target->placed;
        target->placed = n;
        target->placed_count++;
    }
}

static unsigned count_beside(const struct draft_node *list, const struct draft_node *n, enum topology_level level)
{
    unsigned count = 0;

    for (const struct draft_node *other = list; other != NULL; other = other->next_placed)
        count += other != n && other->domain[level] == n->domain[level];
    return count;
}

/* Sharing a machine is worse than sharing a zone with any number of copies. */
unsigned matching_overlap(const struct draft_shard *s, const struct draft_node *n)
{
    return PLAN_COPIES_MAX * count_beside(s->placed, n, TOPOLOGY_MACHINE) + count_beside(s->placed, n, TOPOLOGY_ZONE);
}

static unsigned count_domains(const struct draft *d, const struct draft_shard *s)
{
    unsigned count = 0;

    for (const struct draft_node *n = s->placed; n != NULL; n = n->next_placed)
        count += count_beside(n->next_placed, n, d->spread_level) == 0;
    return count;
}

bool matching_is_confined(const struct draft *d, const struct draft_shard *s)
{
    return d->copies > 1 && s->placed_count > 1 && count_domains(d, s) == 1;
}

static bool suits(const struct draft_shard *s, const struct draft_node *n, enum topology_level apart)
{
    return n->target != s && count_beside(s->placed, n, apart) == 0 && (n->shard == s || safety_fits(n, s->bytes));
}

/* Replicas that the goal does not name change their shard only if the goal describes the whole cluster. */
static bool may_move(const struct draft *d, const struct draft_node *n)
{
    if (n->shard == NULL || n->target != n->shard || n == n->shard->master || !n->healthy || !n->shard->master->healthy)
        return false;
    return !n->is->never_fails_over && n->wish->shard_of == INVENTORY_NONE && (d->goal->job == PLAN_JOB_REPAIR || d->goal->shards != 0);
}

static bool is_surplus(const struct draft *d, const struct draft_node *n)
{
    unsigned working = 0;

    if (!may_move(d, n) || n->shard->placed_count <= d->copies)
        return false;
    for (const struct draft_node *other = n->shard->placed; other != NULL; other = other->next_placed)
        working += other->healthy && other->shard == n->shard;
    return working > d->copies && (count_beside(n->shard->placed, n, d->spread_level) > 0 || count_domains(d, n->shard) > d->copies);
}

/* Staying costs nothing. An empty master with replicas comes late, because they would follow it. */
static unsigned effort(const struct draft_shard *s, const struct draft_node *n)
{
    if (n->is->master == s->master->index)
        return 0;
    return n->shard != NULL ? 3 : n->followers > 0 ? 2 : 1;
}

static bool is_better(const struct draft_shard *s, const struct draft_node *n, const struct draft_node *than)
{
    return effort(s, n) != effort(s, than) ? effort(s, n) < effort(s, than) : matching_overlap(s, n) < matching_overlap(s, than);
}

static bool take_unused(struct draft *d, struct draft_shard *s, enum topology_level apart)
{
    struct draft_node *best = NULL;

    EACH_NODE (n, d) {
        if (!(n->target == NULL ? n->is_free : is_surplus(d, n)) || !suits(s, n, apart) || (best != NULL && !is_better(s, n, best)))
            continue;
        best = n;
        if (apart == TOPOLOGY_ZONE && effort(s, n) <= 1)
            break;
    }
    if (best == NULL)
        return false;
    best->apart = apart;
    matching_place(best, s);
    return true;
}

/* Takes an unused node, or one that was meant for another shard if that shard finds an equally good one. Each shard is visited once. */
static bool augment(struct draft *d, struct draft_shard *s, enum topology_level apart)
{
    s->visit = d->visit;
    if (take_unused(d, s, apart))
        return true;
    EACH_NODE (n, d) {
        struct draft_shard *other = n->target;

        if (other == NULL || other->visit == d->visit || n == other->master || n->shard == other || !n->is_free || !suits(s, n, apart))
            continue;
        matching_place(n, s);
        if (augment(d, other, n->apart)) {
            n->apart = apart;
            return true;
        }
        matching_place(n, other);
    }
    return false;
}

/* Takes another shard's replica, which an unused node replaces first. That costs a second full sync. */
static bool exchange(struct draft *d, struct draft_shard *s)
{
    EACH_NODE (n, d) {
        if (!may_move(d, n) || n->shard->placed_count < d->copies || !suits(s, n, d->spread_level))
            continue;
        matching_place(n, s);
        if (take_unused(d, n->shard, count_beside(n->shard->placed, n, d->spread_level) > 0 ? TOPOLOGY_NODE : d->spread_level))
            return true;
        matching_place(n, n->shard);
    }
    return false;
}

static bool can_receive(const struct draft_shard *s)
{
    return !s->dissolves && s->master->healthy;
}

/* The shards that a failed search has visited lead to no unused node, so they stay marked until a search succeeds. */
static void fill_round(struct draft *d, unsigned having, enum topology_level apart)
{
    bool may_exchange = d->goal->shards != 0 && apart == d->spread_level;

    d->visit++;
    EACH_SHARD (s, d) /* these cannot do without another zone, so they choose first */
        if (s->placed_count == having && can_receive(s) && matching_is_confined(d, s) && augment(d, s, apart))
            d->visit++;
    d->visit++;
    EACH_SHARD (s, d)
        if (s->placed_count == having && can_receive(s) &&
            (augment(d, s, apart) || (may_exchange && count_domains(d, s) == 1 && exchange(d, s))))
            d->visit++;
}

/* A shard that is about to lose its only copy in another zone offers a replica for an exchange. */
static void offer_replica(struct draft *d, struct draft_shard *s)
{
    struct draft_node *offered = NULL;
    bool loses_domain = false;

    for (struct draft_node *n = s->nodes; n != NULL; n = n->next) {
        loses_domain |= n->departs && n->has_copy && count_beside(s->placed, n, d->spread_level) == 0;
        if (may_move(d, n))
            offered = n;
    }
    if (!loses_domain || offered == NULL)
        return;
    offered->is_free = true;
    matching_place(offered, NULL);
    if (!take_unused(d, s, d->spread_level))
        exchange(d, s);
    if (offered->target == NULL)
        matching_place(offered, s);
}

void matching_fill(struct draft *d)
{
    for (unsigned having = 0; having < d->copies; having++)
        for (int apart = (int)d->spread_level; apart >= TOPOLOGY_NODE; apart--)
            fill_round(d, having, (enum topology_level)apart);
    EACH_SHARD (s, d) {
        if (s->slot_count == 0 || !can_receive(s) || !matching_is_confined(d, s))
            continue;
        if (d->goal->job != PLAN_JOB_REPAIR || !take_unused(d, s, d->spread_level))
            offer_replica(d, s);
    }
}
