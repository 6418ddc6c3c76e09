/*
 * two_clusters.c - see two_clusters.h. No node has keys, and every replica has a complete copy.
 */
#include "two_clusters.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "checker.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/model/node.h"
#include "layout.h"

/* The machines: SIDE for each cluster, and then the empty nodes. */
enum { SIDE = 6, MASTERS = 3, FIRST_EMPTY = 2 * SIDE, EMPTY = 4, MACHINES = FIRST_EMPTY + EMPTY };
enum { TIMEOUT_MS = 1000, SETTLE_MS = 6000, MISTAKES = 3 };

struct history {
    struct world *world;
    struct checker checker;
    struct layout layouts[2];
    struct rng rng;
    unsigned bugs;
    uint64_t first_identities[FIRST_EMPTY]; /* in nodes.conf at the start; 0: none */
    bool has_moved[FIRST_EMPTY];            /* it has been reset, and has joined the other cluster */
    unsigned empty_used;
};

static unsigned below(struct history *h, unsigned bound)
{
    return (unsigned)rng_below(&h->rng, bound);
}

static struct cluster *core_of(const struct history *h, unsigned machine)
{
    return world_node(h->world, machine)->core;
}

static void run(struct history *h, msec_t duration_ms)
{
    world_run_until(h->world, world_now(h->world) + duration_ms);
}

static bool has_stayed_in(const struct history *h, unsigned machine, unsigned side)
{
    return machine / SIDE == side && !h->has_moved[machine];
}

/* ---- The drivers ---- */

static void first_conf(void *context, unsigned machine, struct buf *out)
{
    const struct history *h = context;

    if (machine >= FIRST_EMPTY)
        return;
    layout_conf(&h->layouts[machine / SIDE], machine % SIDE, out);
    out->size--; /* the end of the line of variables */
    buf_append_format(out, " clusterIdentity %llu\n", (unsigned long long)h->first_identities[machine]);
}

static void configure(void *context, [[maybe_unused]] unsigned machine, struct cluster_options *options)
{
    options->identity_bugs = ((const struct history *)context)->bugs;
}

static void on_ticking([[maybe_unused]] void *context, struct sim_node *node)
{
    const struct node *master = node->core->myself->master;
    struct cluster_replication r = {.master = master != NULL ? master->id : NULL, .offset = 1, .whole = true, .link_up = true};

    world_event(node->world, node->index, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
}

static void on_stepped(void *context, struct sim_node *node)
{
    struct history *h = context;

    if (node->index >= FIRST_EMPTY || h->has_moved[node->index])
        return;
    for (unsigned other = 0; other < FIRST_EMPTY; other++)
        if (has_stayed_in(h, other, 1 - node->index / SIDE) && node_find(node->core, h->layouts[other / SIDE].ids[other % SIDE]) != NULL)
            checker_fail(&h->checker, "node %u lists node %u of the other cluster", node->index, other);
}

/* ---- The mistakes ---- */

static unsigned member_of(struct history *h, unsigned side)
{
    unsigned machine;

    do
        machine = side * SIDE + below(h, SIDE);
    while (h->has_moved[machine]);
    return machine;
}

static void meet(struct history *h, unsigned machine, unsigned other)
{
    char ip[CLUSTER_IP_SIZE], words[2 * CLUSTER_IP_SIZE];
    unsigned port;

    world_address(other, ip, &port);
    snprintf(words, sizeof words, "%s %u", ip, port);
    (void)world_command(h->world, machine, CLUSTER_CMD_MEET, words);
}

/* Either of the two gets the command. Most pauses are shorter than a handshake. */
static void introduce(struct history *h, unsigned a, unsigned b)
{
    if (below(h, 2) == 0)
        meet(h, a, b);
    else
        meet(h, b, a);
    run(h, below(h, 2) == 0 ? 0 : below(h, 3 * CLUSTER_TICK_MS));
}

static void meet_directly(struct history *h)
{
    const unsigned first = member_of(h, 0);

    introduce(h, first, member_of(h, 1));
}

/* One or several empty nodes, which may know each other already, meet both clusters. */
static void bridge(struct history *h)
{
    const unsigned first = FIRST_EMPTY + h->empty_used, side = below(h, 2);
    unsigned count;

    if (h->empty_used == EMPTY)
        return;
    count = 1 + below(h, EMPTY - h->empty_used);
    h->empty_used += count;
    for (unsigned i = 1; i < count; i++)
        introduce(h, first + i - 1, first + i);
    if (below(h, 2) == 0)
        run(h, below(h, TIMEOUT_MS));
    introduce(h, first, member_of(h, side));
    introduce(h, first + count - 1, member_of(h, 1 - side));
}

/* Its cluster still lists it. Returns false if a node has moved already, because a second one could be the last of its shard. */
static bool reset_without_forget(struct history *h, unsigned machine)
{
    for (unsigned i = 0; i < FIRST_EMPTY; i++)
        if (h->has_moved[i])
            return false;
    h->has_moved[machine] = true;
    if (!world_command(h->world, machine, CLUSTER_CMD_RESET, "soft").ok)
        checker_fail(&h->checker, "node %u refuses a reset", machine);
    run(h, below(h, 2 * TIMEOUT_MS));
    return true;
}

/* As redis-cli --cluster create does it: the slots come first. */
static void found_third_cluster(struct history *h)
{
    const unsigned machine = member_of(h, below(h, 2)), partner = FIRST_EMPTY + h->empty_used;

    if (h->empty_used == EMPTY || !reset_without_forget(h, machine))
        return;
    h->empty_used++;
    (void)world_command(h->world, machine, CLUSTER_CMD_ADDSLOTSRANGE, "0 9999");
    (void)world_command(h->world, partner, CLUSTER_CMD_ADDSLOTSRANGE, "10000 16383");
    (void)world_command(h->world, machine, CLUSTER_CMD_BUMPEPOCH, "");
    run(h, below(h, TIMEOUT_MS));
    introduce(h, machine, partner);
}

/* It may get slots in the other cluster, and the operator may try to bring it back without a reset. */
static void move_without_forget(struct history *h)
{
    const unsigned side = below(h, 2), machine = member_of(h, side), contact = member_of(h, 1 - side);
    const struct node *me = core_of(h, contact)->myself;

    if (!reset_without_forget(h, machine))
        return;
    introduce(h, machine, contact);
    run(h, SETTLE_MS);
    if (node_find(core_of(h, contact), world_node(h->world, machine)->id) == NULL)
        checker_fail(&h->checker, "node %u cannot join another cluster after a reset", machine);
    if (below(h, 2) == 0 && world_command(h->world, machine, CLUSTER_CMD_REPLICATE, me->master != NULL ? me->master->id : me->id).ok) {
        run(h, TIMEOUT_MS);
        (void)world_command(h->world, machine, CLUSTER_CMD_FAILOVER, "takeover");
        run(h, TIMEOUT_MS);
    }
    if (below(h, 2) == 0)
        introduce(h, machine, member_of(h, side));
}

/* ---- The end ---- */

static bool belongs_to(const struct history *h, const struct node *owner, uint64_t identity)
{
    return owner != NULL && cluster_identity_get(core_of(h, world_node_at(owner->ip))) == identity;
}

static void check_side(struct history *h, unsigned side)
{
    const uint64_t identity = cluster_identity_get(core_of(h, member_of(h, side)));

    for (unsigned machine = side * SIDE; machine < (side + 1) * SIDE; machine++) {
        const struct cluster *c = core_of(h, machine);

        if (h->has_moved[machine])
            continue;
        if (!c->ok || identity == 0 || cluster_identity_get(c) != identity)
            checker_fail(&h->checker, "node %u does not serve, or does not have the identity of its cluster", machine);
        for (unsigned owner = 0; owner < MASTERS; owner++)
            if (!belongs_to(h, c->owner[layout_boundary(&h->layouts[side], owner)], identity))
                checker_fail(&h->checker, "node %u has no owner in its own cluster for the slots of shard %u", machine, owner);
    }
}

static void play(struct history *h)
{
    static void (*const mistakes[])(struct history *) = {meet_directly, bridge, bridge, move_without_forget, found_third_cluster};

    run(h, SETTLE_MS);
    for (unsigned i = 0; i < MISTAKES && !h->checker.failed; i++) {
        mistakes[below(h, sizeof mistakes / sizeof *mistakes)](h);
        if (below(h, 2) == 0)
            world_restart(h->world, below(h, MACHINES));
        run(h, SETTLE_MS);
    }
    check_side(h, 0);
    check_side(h, 1);
}

static void draw_side(struct history *h, unsigned side)
{
    const bool has_two_identities = below(h, 3) == 0;
    struct layout *l = &h->layouts[side];

    l->first_machine = side * SIDE;
    l->nodes = SIDE;
    l->masters = l->owners = MASTERS;
    layout_name(l, &h->rng);
    for (unsigned i = 0; i < SIDE && has_two_identities; i++)
        h->first_identities[side * SIDE + i] = 1 + 2 * side + below(h, 2);
}

struct failover_result two_clusters_history(const struct failover_options *o)
{
    struct history *h = xcalloc(1, sizeof *h);
    const struct world_observer observer = {.stepped = on_stepped, .ticking = on_ticking, .context = h};
    struct world_options w = {.nodes = MACHINES,
                              .node_timeout_ms = TIMEOUT_MS,
                              .replication = true,
                              .clock_offset_max_ms = 400,
                              .first_conf = first_conf,
                              .configure = configure,
                              .verbose = o->verbose};
    struct failover_result result;

    rng_seed(&h->rng, o->seed);
    w.seed = rng_next(&h->rng);
    w.network.delay_max_ms = below(h, 2) == 0 ? 2 : 80;
    h->bugs = o->planted_bugs;
    draw_side(h, 0);
    draw_side(h, 1);
    checker_init(&h->checker, MACHINES);
    h->checker.world = world_new(&w, &observer, &h->world);
    play(h);
    result = (struct failover_result){.ok = !h->checker.failed,
                                      .nodes = MACHINES,
                                      .simulated_ms = world_now(h->world),
                                      .failover_ms = -1,
                                      .steps = world_steps(h->world)};
    memcpy(result.text, h->checker.text, sizeof result.text);
    world_free(h->world);
    checker_fini(&h->checker);
    free(h);
    return result;
}
