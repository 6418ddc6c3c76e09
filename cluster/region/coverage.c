/*
 * coverage.c - gives every shard a standby copy (docs/internals/regions.md).
 *
 * (1) Each node decides alone. All order the free nodes and the uncovered shards in the same way, and the n-th node takes the n-th shard.
 * (2) The last complete standby copy of a shard with slots never moves.
 * (3) A former master with keys joins no other shard by itself, because its writes may exist nowhere else.
 * (4) A surplus copy gives up its data and never moves back, so it leaves the standby nodes of another shard time to restart.
 */
#include "cluster/region/coverage.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "cluster/failover/failover_state.h"
#include "cluster/failover/role.h"
#include "cluster/model/action.h"
#include "cluster/region/removal.h"

enum {
    SETTLE_MS = 2000, /* a move must be due for so long, in case this node's view is about to change */
    RETURN_MS = 5 * 60 * 1000,
    REVIEW_TICKS = 5,
};

/* Free nodes move in this order. */
enum use { USE_SPARE, USE_SURPLUS, USE_EMPTY_SHARD, USE_NEEDED };

/* The standby copies of one master. An array of them is indexed like the table of nodes. */
struct copies {
    unsigned count;
    const struct node *kept; /* the copy that stays */
};

static bool is_up(const struct cluster *c, const struct node *n)
{
    return n == c->myself || !node_is(n, NODE_PFAIL | NODE_FAIL | NODE_HANDSHAKE);
}

static bool is_neighbor(const struct cluster *c, const struct node *n)
{
    return node_same_region(n, c->myself) && is_up(c, n);
}

static bool is_available(const struct node *n)
{
    return (n->placement & CODEC_PLACEMENT_AVAILABLE) != 0;
}

static bool has_smaller_id(const struct node *a, const struct node *b)
{
    return strcmp(a->id, b->id) < 0;
}

static bool has_active_master(const struct node *n)
{
    return n->master != NULL && !node_is_standby(n->master);
}

static bool keeps_own_writes(const struct cluster *c)
{
    return node_is_master(c->myself) && cluster_has_keys(c);
}

bool coverage_is_available(const struct cluster *c)
{
    return node_is_standby(c->myself) && c->replication && !cluster_is_group(c) && !keeps_own_writes(c);
}

/* ---- The choice ---- */

static bool is_complete(const struct cluster *c, const struct node *n)
{
    return (n == c->myself ? cluster_my_offset(c) : n->repl_offset) > 0;
}

/* If no copy is complete, one stays all the same and the others may move: their full syncs may be waiting for the uncovered shard. */
static bool stays_rather(const struct cluster *c, const struct node *a, const struct node *b)
{
    return is_complete(c, a) != is_complete(c, b) ? is_complete(c, a) : has_smaller_id(a, b);
}

/* The node that owns the slots of n's shard; NULL if there is none. */
static struct node *owner_in_shard(const struct cluster *c, const struct node *n)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (node_is_voter(c->nodes[i]) && node_same_shard(c->nodes[i], n))
            return c->nodes[i];
    return NULL;
}

/* A copy may have heard of a failover earlier or later than this node. It covers its shard all the same. */
static const struct node *covered_master(const struct cluster *c, const struct node *copy)
{
    const struct node *owner = node_is_voter(copy->master) ? NULL : owner_in_shard(c, copy->master);

    return owner != NULL ? owner : copy->master;
}

static struct copies *count_copies(const struct cluster *c)
{
    struct copies *all = xcalloc(c->node_count, sizeof *all);

    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];
        struct copies *copies;

        if (!is_neighbor(c, n) || n->master == NULL)
            continue;
        copies = &all[covered_master(c, n)->index];
        copies->count++;
        if (copies->kept == NULL || stays_rather(c, n, copies->kept))
            copies->kept = n;
    }
    return all;
}

static enum use use_of(const struct cluster *c, const struct copies *all, const struct node *n)
{
    if (!is_neighbor(c, n) || !is_available(n))
        return USE_NEEDED;
    if (n->master != NULL && node_is_voter(n->master))
        return all[n->master->index].kept != n ? USE_SURPLUS : USE_NEEDED;
    if (owner_in_shard(c, n) != NULL) /* it is about to follow a failover */
        return USE_NEEDED;
    return has_active_master(n) ? USE_EMPTY_SHARD : USE_SPARE;
}

/* The uncovered master that follows `after` in the order of ids. */
static struct node *next_uncovered(const struct cluster *c, const struct copies *all, const struct node *after)
{
    struct node *next = NULL;

    for (size_t i = 1; i < c->node_count; i++) {
        struct node *n = c->nodes[i];

        if (node_is_voter(n) && is_up(c, n) && all[i].count == 0 && (after == NULL || has_smaller_id(after, n)) &&
            (next == NULL || has_smaller_id(n, next)))
            next = n;
    }
    return next;
}

/* Rule 1. */
static struct node *my_uncovered(const struct cluster *c, const struct copies *all)
{
    enum use mine = use_of(c, all, c->myself);
    struct node *master = mine != USE_NEEDED ? next_uncovered(c, all, NULL) : NULL;

    for (size_t i = 1; i < c->node_count && master != NULL; i++) {
        enum use theirs = use_of(c, all, c->nodes[i]);

        if (theirs < mine || (theirs == mine && has_smaller_id(c->nodes[i], c->myself)))
            master = next_uncovered(c, all, master);
    }
    return master;
}

static struct node *least_covered(const struct cluster *c, const struct copies *all)
{
    struct node *best = NULL;

    for (size_t i = 1; i < c->node_count; i++)
        if (node_is_voter(c->nodes[i]) && is_up(c, c->nodes[i]) && (best == NULL || all[i].count < all[best->index].count))
            best = c->nodes[i];
    return best;
}

/* An activation can name a master whose shard has been removed since. */
static bool lacks_master(const struct cluster *c)
{
    const struct node *master = c->myself->master;

    return c->region->displaced || !has_active_master(c->myself) || (master->slot_count == 0 && removal_has(c, master->id));
}

/* NULL if this node stays where it is. A replica cannot become a spare again, so one without a master goes somewhere in any case. */
static struct node *choose_master(const struct cluster *c)
{
    struct copies *all = count_copies(c);
    struct node *master = my_uncovered(c, all);

    if (master == NULL && !node_is_master(c->myself) && lacks_master(c))
        master = least_covered(c, all);
    free(all);
    return master;
}

/* ---- Moving ---- */

static void move(struct cluster *c, struct node *master, const char *reason)
{
    action_log(c, LOG_NOTICE, "Becoming a replica of %.40s, because %s", master->id, reason);
    role_follow(c, master);
    c->region->move_at = 0;
}

/* Rule 4. */
static msec_t extra_delay_ms(const struct cluster *c, const struct node *uncovered)
{
    if (c->myself->master == NULL || !node_is_voter(c->myself->master))
        return 0;
    for (size_t i = 1; i < c->node_count; i++)
        if (node_same_region(c->nodes[i], c->myself) && !is_up(c, c->nodes[i]) && node_same_shard(c->nodes[i], uncovered))
            return RETURN_MS;
    return 0;
}

/* A former master that has been emptied, or has been given slots, is an ordinary master again. */
static void review_displacement(struct cluster *c)
{
    if (c->region->displaced && node_is_master(c->myself) && (c->myself->slot_count > 0 || !cluster_has_keys(c))) {
        c->region->displaced = false;
        cluster_changed(c);
    }
}

static bool may_move(const struct cluster *c)
{
    return !cluster_is_group(c) && c->replication && !c->region->pinned;
}

static bool follow_owner_in_shard(struct cluster *c)
{
    struct node *master = owner_in_shard(c, c->myself);

    if (master == NULL || master == c->myself)
        return false;
    move(c, master, "it is the master of this node's shard");
    return true;
}

/* As a master it would log the loss of its slots in this step, and so give up a copy that the standby may need. */
void coverage_on_map(struct cluster *c)
{
    if (c->region->displaced && may_move(c))
        (void)follow_owner_in_shard(c);
}

void coverage_tick(struct cluster *c)
{
    struct region_state *r = c->region;
    const struct node *me = c->myself;
    struct node *master;

    if (c->ticks % REVIEW_TICKS != 0 || !may_move(c))
        return;
    review_displacement(c);
    if (!node_is_standby(me) && !r->displaced)
        return;
    if ((r->displaced || me->master == NULL || !node_is_voter(me->master)) && follow_owner_in_shard(c))
        return;
    master = c->assigned_count == SLOTS ? choose_master(c) : NULL;
    if (master == NULL) {
        r->move_at = 0;
    } else if (r->move_at == 0 || strcmp(r->move_to, master->id) != 0) {
        r->move_at = c->now + SETTLE_MS;
        memcpy(r->move_to, master->id, sizeof r->move_to);
    } else if (c->now >= r->move_at + extra_delay_ms(c, master)) {
        move(c, master, "its shard has the fewest copies in this region");
    }
}
