/*
 * staging.c - see staging.h. A log is only its length, and every replica has a complete copy.
 */
#include "staging.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "checker.h"
#include "cluster/identity/identity.h"
#include "cluster/model/core.h"
#include "cluster/model/node.h"
#include "cluster/sync/sync_shard.h"
#include "layout.h"

/* The machines. The originals come first, and the clone of machine i is CLONES + i. STRANGER joins the clones. */
enum { ORIGINALS_MAX = 6, NEWCOMER = ORIGINALS_MAX, SPARE, CLONES, STRANGER = CLONES + ORIGINALS_MAX, MACHINES };
enum { TIMEOUT_MS = 1000, SETTLE_MS = 5000, GIVE_UP_MS = 30000, CHANGES_MAX = 4, MANY_STARTS = VERSION_LEAPS_MAX + 2, NOBODY = MACHINES };

struct staging {
    struct world *world;
    struct checker checker;
    struct layout layout;
    struct rng rng;
    unsigned bugs;
    bool is_group;
    bool is_watched;        /* production is checked after each step */
    unsigned victim;        /* the original that is down when the clones appear */
    bool lists_production;  /* the list of the victim's clone names the other originals */
    bool stops_early;       /* it stops before it is cloned, so only what its clone knows of the others can give that away */
    unsigned forgetful;     /* the machine that has restarted more often than its leaps record */
    bool took_old_copy;     /* a group has taken that clone for an old copy, which may catch up and take the victim's place */
    uint64_t production_at; /* production has no reason to reach this epoch or term */
    uint64_t logs[MACHINES], promises[MACHINES];
    struct buf watermarks[MACHINES]; /* as the driver saves them beside nodes.conf */
};

static unsigned below(struct staging *s, unsigned bound)
{
    return (unsigned)rng_below(&s->rng, bound);
}

static struct cluster *core_of(const struct staging *s, unsigned machine)
{
    return world_node(s->world, machine)->core;
}

static void run(struct staging *s, msec_t duration_ms)
{
    world_run_until(s->world, world_now(s->world) + duration_ms);
}

static void stop(struct staging *s, unsigned machine)
{
    if (core_of(s, machine) != NULL)
        world_lose(s->world, machine, WORLD_KILLED);
}

/* The last epoch or term that somebody has won, as far as this node knows. */
static uint64_t epoch_of(const struct cluster *c)
{
    uint64_t epoch = c->sync->own != NULL ? c->sync->own->record.term : 0;

    for (size_t i = 0; i < c->node_count && !cluster_is_group(c); i++)
        epoch = c->nodes[i]->config_epoch > epoch ? c->nodes[i]->config_epoch : epoch;
    return epoch;
}

/* ---- The drivers ---- */

static void first_conf(void *context, unsigned machine, struct buf *out)
{
    const struct staging *s = context;

    if (machine < s->layout.nodes && !s->is_group)
        layout_conf(&s->layout, machine, out);
}

static void configure(void *context, unsigned machine, struct cluster_options *options)
{
    const struct staging *s = context;
    struct group_config *group = &options->config.group;
    unsigned port;

    options->identity_bugs = s->bugs;
    options->log.end = s->logs[machine];
    if (!s->is_group)
        return;
    *group = (struct group_config){.name = "simulated", .bootstrap = true, .node_count = s->layout.nodes};
    for (unsigned i = 0; i < s->layout.nodes; i++) {
        const bool is_clone = machine >= CLONES && (!s->lists_production || CLONES + i == machine);

        world_address(is_clone ? CLONES + i : i, group->nodes[i].host, &port);
        group->nodes[i].port = (uint16_t)port;
    }
    options->config.announce_ip[0] = '\0';
    options->config.sync_replication = true;
}

/* All logs grow at the same pace while their nodes may use them. */
static void on_ticking(void *context, struct sim_node *node)
{
    struct staging *s = context;
    const struct node *master = node->core->myself->master;
    struct cluster_replication r = {.master = master != NULL ? master->id : NULL, .whole = true, .link_up = true, .has_replicas = true};

    s->logs[node->index] += identity_is_confirmed(node->core);
    r.offset = 1;
    r.promise = s->promises[node->index];
    r.log.synced = s->logs[node->index];
    buf_clear(&s->watermarks[node->index]);
    identity_print_watermarks(node->core, &s->watermarks[node->index]);
    identity_print_running_time(node->core, &s->watermarks[node->index]);
    world_event(node->world, node->index, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
}

static void on_restarted(void *context, struct sim_node *node)
{
    const struct staging *s = context;

    identity_merge_watermarks(node->core, buf_slice(&s->watermarks[node->index]));
}

static void on_obeyed(void *context, struct sim_node *node, const struct cluster_action *a)
{
    struct staging *s = context;

    if (a->type == CLUSTER_SYNC)
        s->promises[node->index] = a->view->promise;
}

static void on_stepped(void *context, struct sim_node *node)
{
    struct staging *s = context;
    const struct cluster *c = node->core;
    const bool is_rolled_back = identity_status(c) == IDENTITY_STATUS_ROLLED_BACK;

    s->took_old_copy |= s->is_group && node->index == CLONES + s->victim && is_rolled_back;
    if (!s->is_watched || node->index >= CLONES)
        return;
    if ((is_rolled_back && !(s->took_old_copy && node->index == s->victim)) || identity_status(c) == IDENTITY_STATUS_COPY)
        checker_fail(&s->checker, "a clone has made node %u doubt its own identity", node->index);
    if (epoch_of(c) >= s->production_at)
        checker_fail(&s->checker, "node %u has taken the epoch or term of the clones", node->index);
    for (size_t i = 1; i < c->node_count && !s->is_group; i++) {
        const struct node *n = c->nodes[i];

        if (!node_is(n, NODE_HANDSHAKE) && n->ip[0] != '\0' && world_node_at(n->ip) >= CLONES)
            checker_fail(&s->checker, "node %u takes the clone at %s for a member", node->index, n->ip);
    }
}

/* ---- The lives of both sides ---- */

static void meet(struct staging *s, unsigned machine, unsigned other)
{
    char ip[CLUSTER_IP_SIZE], words[2 * CLUSTER_IP_SIZE];
    unsigned port;

    world_address(world_node(s->world, other)->address, ip, &port);
    snprintf(words, sizeof words, "%s %u", ip, port);
    (void)world_command(s->world, machine, CLUSTER_CMD_MEET, words);
}

/* The operator gives each clone the addresses of the others, and keeps them apart from production. */
static void clone_all(struct staging *s)
{
    bool is_clone[MACHINES] = {[STRANGER] = true};

    for (unsigned i = 0; i < s->layout.nodes; i++) {
        struct buf *conf = &world_node(s->world, CLONES + i)->durable;
        struct slice text;

        (void)world_command(s->world, i, CLUSTER_CMD_SAVECONFIG, "");
        buf_clear(conf);
        for (text = buf_slice(&world_node(s->world, i)->durable); text.size > 0;) {
            char ip[CLUSTER_IP_SIZE];
            unsigned port;

            if (slice_skip(&text, " 10.0.0.")) {
                world_address(CLONES + (unsigned)(slice_take(&text, ':').data[0] - '1'), ip, &port);
                buf_append_format(conf, " %s:", ip);
            } else {
                buf_append_byte(conf, *text.data++);
                text.size--;
            }
        }
        s->logs[CLONES + i] = s->logs[i];
        buf_clear(&s->watermarks[CLONES + i]);
        is_clone[CLONES + i] = true;
    }
    network_split(world_network(s->world), is_clone);
}

static void restart(struct staging *s, unsigned machine, unsigned times)
{
    for (unsigned i = 0; i < times && core_of(s, machine) != NULL; i++) {
        world_restart(s->world, machine);
        run(s, SETTLE_MS);
    }
}

static void change(struct staging *s, unsigned first)
{
    for (unsigned left = below(s, CHANGES_MAX + 1); left > 0; left--) {
        const unsigned machine = first + below(s, s->layout.nodes);

        if (!s->is_group && below(s, 2) == 0 && world_command(s->world, machine, CLUSTER_CMD_FAILOVER, "force").ok)
            run(s, SETTLE_MS);
        else
            restart(s, machine, 1);
    }
}

/* The clones get far ahead, so that production would follow them and the checker can tell. */
static void outrun_production(struct staging *s, unsigned original)
{
    const unsigned clone = CLONES + s->victim;

    s->production_at = epoch_of(core_of(s, original)) + 2 * (uint64_t)CHANGES_MAX + MANY_STARTS;
    for (unsigned round = 0; epoch_of(core_of(s, clone)) < s->production_at && !s->checker.failed; round++) {
        const unsigned machine = CLONES + round % s->layout.nodes;

        if (!s->is_group)
            (void)world_command(s->world, machine, CLUSTER_CMD_FAILOVER, "takeover");
        else if (node_is_voter(core_of(s, machine)->myself))
            world_restart(s->world, machine);
        run(s, TIMEOUT_MS / 4);
        if (round == 100 * s->production_at)
            checker_fail(&s->checker, "the clones do not work by themselves");
    }
    run(s, SETTLE_MS);
}

static void add_newcomer(struct staging *s, unsigned machine, unsigned contact)
{
    world_wipe(s->world, machine);
    world_restart(s->world, machine);
    meet(s, machine, contact);
    run(s, SETTLE_MS);
}

/* ---- The mistake ---- */

/* A MEET makes a member of any node that its receiver has never heard of, unless that node shows where it comes from. */
static bool can_tell(const struct staging *s, unsigned machine, bool clones_run)
{
    return core_of(s, machine) != NULL && (clones_run || node_find(core_of(s, machine), world_node(s->world, s->victim)->id) != NULL);
}

/* If production has had no quorum since the images were taken, a node that starts cannot know that the clones are not its successors. */
static bool may_restart(const struct staging *s, unsigned machine)
{
    return !s->stops_early || identity_is_confirmed(core_of(s, machine));
}

static void introduce_clone(struct staging *s, unsigned sleeper)
{
    const unsigned clone = CLONES + s->victim;
    const bool clones_run = !s->is_group && below(s, 2) == 0;

    for (unsigned i = CLONES; i < MACHINES && !clones_run; i++)
        stop(s, i);
    s->lists_production = true;
    if (clones_run)
        add_newcomer(s, STRANGER, clone);
    else
        world_restart(s->world, clone);
    network_heal(world_network(s->world));
    for (unsigned round = 0; round < CHANGES_MAX; round++) {
        const unsigned machine = round == 0 && sleeper != NOBODY ? sleeper : below(s, 3) == 0 ? NEWCOMER : below(s, s->layout.nodes);

        (void)world_command(s->world, machine, CLUSTER_CMD_SAVECONFIG, ""); /* a restart keeps what was written without a sync */
        if (machine == sleeper || (core_of(s, machine) != NULL && below(s, 3) == 0 && may_restart(s, machine)))
            world_restart(s->world, machine);
        if (!s->is_group && can_tell(s, machine, clones_run && machine != NEWCOMER)) {
            if (below(s, 2) == 0)
                meet(s, machine, clone);
            else
                meet(s, clone, machine);
        }
        run(s, SETTLE_MS);
        if (clones_run && core_of(s, NEWCOMER) != NULL)
            meet(s, NEWCOMER, clone);
        if (clones_run && core_of(s, machine) != NULL && machine != NEWCOMER && machine != s->forgetful) /* see can_tell */
            meet(s, machine, STRANGER);
        run(s, SETTLE_MS);
    }
}

/* ---- The end ---- */

static bool is_whole(const struct staging *s)
{
    for (unsigned i = 0; i < SPARE; i++) {
        const struct cluster *c = core_of(s, i);
        const struct node *victim = c != NULL ? node_find(c, world_node(s->world, s->victim)->id) : NULL;

        if (c != NULL && (victim == NULL || !identity_is_confirmed(c) || node_is(victim, NODE_PFAIL | NODE_FAIL | NODE_NOADDR)))
            return false;
    }
    return true;
}

static void bring_victim_back(struct staging *s)
{
    msec_t waited_ms = 0;

    for (unsigned i = CLONES; i < MACHINES; i++)
        stop(s, i);
    if (!s->is_group)
        world_exchange_addresses(s->world, s->victim, SPARE);
    world_restart(s->world, s->victim);
    for (; !is_whole(s) && waited_ms < GIVE_UP_MS; waited_ms += TIMEOUT_MS)
        run(s, TIMEOUT_MS);
    if (!is_whole(s))
        checker_fail(&s->checker, "node %u has not rejoined", s->victim);
}

static void play(struct staging *s)
{
    const unsigned other = (s->victim + 1 + below(s, s->layout.nodes - 1)) % s->layout.nodes;
    const unsigned arrival = s->is_group ? 0 : below(s, 3); /* of the newcomer: never, before or after the victim stops */
    const bool stops_early = s->stops_early = !s->is_group && below(s, 4) == 0;
    const unsigned sleeper = !stops_early && below(s, 3) == 0 ? other : NOBODY; /* it is down while its clone restarts */

    for (unsigned i = s->layout.nodes; i < MACHINES; i++)
        stop(s, i);
    run(s, SETTLE_MS);
    change(s, 0);
    if (stops_early)
        stop(s, s->victim);
    clone_all(s);
    run(s, SETTLE_MS);
    for (unsigned i = 0; i < s->layout.nodes; i++)
        world_restart(s->world, CLONES + i);
    run(s, SETTLE_MS);
    change(s, 0);
    outrun_production(s, other);
    s->is_watched = true;
    if (!stops_early && below(s, 3) == 0)
        s->forgetful = below(s, 2) == 0 ? other : CLONES + s->victim;
    if (s->forgetful != NOBODY)
        restart(s, s->forgetful, MANY_STARTS);
    if (arrival == 1)
        add_newcomer(s, NEWCOMER, other);
    stop(s, s->victim);
    if (arrival == 2)
        add_newcomer(s, NEWCOMER, other);
    if (sleeper != NOBODY) {
        stop(s, sleeper);
        restart(s, CLONES + sleeper, 1);
    }
    change(s, CLONES);
    run(s, SETTLE_MS);
    introduce_clone(s, sleeper);
    bring_victim_back(s);
}

struct failover_result staging_history(const struct failover_options *o, bool is_group)
{
    struct staging *s = xcalloc(1, sizeof *s);
    const struct world_observer observer = {
        .stepped = on_stepped, .restarted = on_restarted, .obeyed = on_obeyed, .ticking = on_ticking, .context = s};
    struct world_options w = {.nodes = MACHINES,
                              .node_timeout_ms = TIMEOUT_MS,
                              .replication = true,
                              .clock_offset_max_ms = 400,
                              .network = {.delay_max_ms = 2},
                              .first_conf = first_conf,
                              .configure = configure,
                              .verbose = o->verbose};
    struct failover_result result;

    rng_seed(&s->rng, o->seed);
    w.seed = rng_next(&s->rng);
    s->bugs = o->planted_bugs;
    s->is_group = is_group;
    s->forgetful = NOBODY;
    s->layout.masters = s->layout.owners = is_group || below(s, 2) == 0 ? 1 : 3;
    s->layout.nodes = s->layout.masters == 1 ? 3 : ORIGINALS_MAX;
    s->victim = below(s, s->layout.nodes);
    layout_name(&s->layout, &s->rng);
    checker_init(&s->checker, MACHINES);
    s->checker.world = world_new(&w, &observer, &s->world);
    play(s);
    result = (struct failover_result){.ok = !s->checker.failed,
                                      .nodes = s->layout.nodes,
                                      .simulated_ms = world_now(s->world),
                                      .failover_ms = -1,
                                      .steps = world_steps(s->world)};
    memcpy(result.text, s->checker.text, sizeof result.text);
    world_free(s->world);
    checker_fini(&s->checker);
    for (unsigned i = 0; i < MACHINES; i++)
        buf_free(&s->watermarks[i]);
    free(s);
    return result;
}
