/*
 * last_copy.c - see last_copy.h. A node's data is a history and an offset. Shard n begins with history n, and a wiped disk begins a new one.
 */
#include "last_copy.h"

#include "checker.h"
#include "cluster/failover/failover_state.h"
#include "cluster/model/node.h"
#include "layout.h"
#include "server/replication/state/copy_rules.h"

#include <stdio.h>
#include <stdlib.h>

enum { SHARDS = 3, NODES = 9, TIMEOUT_MS = 2000, TURN_MS = 50, RETRY_MS = 1000, SYNC_MS = 1500, WARM_UP_MS = 4000, FAULTS_MAX = 12 };
enum { SETTLE_MS = 8 * TIMEOUT_MS, OUTAGE_MS = 3 * TIMEOUT_MS };

/* What a full sync copies. */
struct data_set {
    unsigned history;
    unsigned shard; /* whose slots the keys are in, if there are any */
    uint64_t offset;
    bool has_loss_mark;
};

struct disk {
    struct data_set data;
    uint64_t id; /* its copy id and its directory id */
    char source[CLUSTER_ID_SIZE + 1];
    uint64_t source_disk;
};

struct process {
    char master[CLUSTER_ID_SIZE + 1], master_ip[CLUSTER_IP_SIZE];
    enum { LINK_DOWN, LINK_SYNCING, LINK_UP } link;
    unsigned partner, partner_life; /* the other end of the link */
    msec_t next_step_at, heard_at;
    bool is_confirmed, has_peer;
    struct copy_peer peer;
};

struct history {
    struct world *world;
    struct checker checker; /* only for its verdict */
    struct layout layout;
    struct rng rng;
    unsigned bugs, next_id;
    struct disk disks[NODES];
    struct process processes[NODES];
    msec_t port_closed_until[NODES]; /* the client port; the bus still works */
    bool verbose;
    struct failover_result result;
};

static struct cluster *core_of(const struct history *h, unsigned node)
{
    return world_node(h->world, node)->core;
}

static unsigned draw(struct history *h, unsigned below)
{
    return (unsigned)rng_below(&h->rng, below);
}

static bool is_last_copy(const struct history *h, unsigned node)
{
    for (unsigned i = 0; i < h->layout.nodes; i++)
        if (i != node && h->disks[i].data.history == h->disks[node].data.history)
            return false;
    return h->disks[node].data.history < SHARDS;
}

static bool owns(const struct history *h, const struct node *n, unsigned shard)
{
    return n != NULL && bit_get(n->slots, layout_boundary(&h->layout, shard));
}

static bool serves(const struct history *h, unsigned node, unsigned shard)
{
    const struct cluster *core = core_of(h, node);

    return core != NULL && core->ok && !cluster_data_lost(core) && owns(h, core->myself, shard);
}

/* ---- The facts, as the server collects them ---- */

static enum copy_source source_of(const struct history *h, unsigned node)
{
    const struct cluster *core = core_of(h, node);
    const struct disk *d = &h->disks[node];

    if (d->data.offset == 0)
        return COPY_FROM_ELSEWHERE;
    if (strcmp(d->source, h->processes[node].master) == 0)
        return COPY_FROM_MASTER;
    if ((h->bugs & LAST_COPY_BUG_ONLY_OWN_MASTER) != 0 || core->failover->changed_shard)
        return COPY_FROM_ELSEWHERE;
    return owns(h, core->myself->master, d->data.shard) ? COPY_FROM_SHARD : COPY_FROM_ELSEWHERE;
}

static struct copy_verdict verdict_of(const struct history *h, unsigned node)
{
    const struct process *p = &h->processes[node];
    const struct node *master = core_of(h, node)->myself->master;
    struct copy_state own = {.setup = COPY_CLUSTER,
                             .phase = p->link == LINK_SYNCING ? COPY_REPLACING : COPY_UNCONFIRMED,
                             .source = source_of(h, node),
                             .has_keys = h->disks[node].data.offset > 0,
                             .master_has_failed = master != NULL && node_is(master, NODE_FAIL)};

    if (p->master[0] == '\0')
        own.phase = cluster_data_lost(core_of(h, node)) ? COPY_MASTER_LOST : COPY_MASTER;
    else if (p->is_confirmed)
        own.phase = COPY_CONFIRMED;
    return copy_decide(&own, p->has_peer ? &p->peer : NULL);
}

static bool partner_is_master(const struct history *h, unsigned node)
{
    return strcmp(world_node(h->world, h->processes[node].partner)->id, h->processes[node].master) == 0;
}

static struct copy_peer describe_partner(const struct history *h, unsigned node)
{
    const unsigned partner = h->processes[node].partner;
    const struct disk *own = &h->disks[node], *other = &h->disks[partner];
    const bool has_loss_mark = other->data.has_loss_mark && (h->bugs & LAST_COPY_BUG_NO_LOSS_MARK) == 0;
    struct copy_peer peer = {
        .node = partner_is_master(h, node) || (h->bugs & LAST_COPY_BUG_ANY_NODE) != 0 ? COPY_MATCH_SAME : COPY_MATCH_OTHER,
        .directory = own->source_disk == other->id ? COPY_MATCH_SAME : COPY_MATCH_OTHER,
        .history = own->data.history == other->data.history ? COPY_HISTORY_SHARED : COPY_HISTORY_UNRELATED,
        .loss = has_loss_mark ? COPY_LOSS_UNSETTLED : COPY_LOSS_NONE,
        .is_empty = other->data.offset == 0,
    };

    if (cluster_data_lost(core_of(h, partner)))
        peer.loss = COPY_LOSS_PENDING;
    return peer;
}

static void report(struct history *h, unsigned node)
{
    const struct process *p = &h->processes[node];
    const struct copy_verdict v = verdict_of(h, node);
    const struct cluster_replication r = {.master = p->master[0] != '\0' ? p->master : NULL,
                                          .offset = h->disks[node].data.offset,
                                          .whole = v.is_complete,
                                          .unconfirmed = !v.is_complete && v.lead == COPY_LEAD_BY_OPERATOR,
                                          .link_up = p->link == LINK_UP,
                                          .age_ms = world_now(h->world) - p->heard_at};

    world_event(h->world, node, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
}

/* ---- Replication ---- */

static bool answers(const struct history *h, unsigned node)
{
    return core_of(h, node) != NULL && world_now(h->world) >= h->port_closed_until[node];
}

static bool gives_data(const struct history *h, unsigned node)
{
    return answers(h, node) && (h->processes[node].master[0] == '\0' || h->processes[node].link == LINK_UP);
}

static void take_data(struct history *h, unsigned node)
{
    struct process *p = &h->processes[node];
    struct disk *own = &h->disks[node];
    const struct disk *other = &h->disks[p->partner];

    if (own->data.history != other->data.history && is_last_copy(h, node))
        checker_fail(&h->checker, "node %u discards the last copy of shard %u for the data of node %u", node, own->data.history,
                     p->partner);
    else if (!partner_is_master(h, node))
        checker_fail(&h->checker, "node %u copies node %u, which is not its master", node, p->partner);
    own->data = other->data;
    own->source_disk = other->id;
    memcpy(own->source, p->master, sizeof own->source);
    p->link = LINK_UP;
    p->is_confirmed = true;
    p->heard_at = world_now(h->world);
}

static void handshake(struct history *h, unsigned node)
{
    struct process *p = &h->processes[node];
    struct copy_verdict v;

    p->next_step_at = world_now(h->world) + draw(h, RETRY_MS);
    p->partner = world_node_with(h->world, p->master_ip);
    if (!answers(h, p->partner))
        return;
    p->partner_life = world_node(h->world, p->partner)->life;
    p->peer = describe_partner(h, node);
    p->has_peer = true;
    v = verdict_of(h, node);
    p->is_confirmed = v.is_complete;
    if (v.follow != COPY_FOLLOW || !gives_data(h, p->partner))
        return;
    p->has_peer = false;
    if (p->peer.history == COPY_HISTORY_SHARED && h->disks[node].data.offset <= h->disks[p->partner].data.offset) {
        h->result.partial_syncs++;
        take_data(h, node);
    } else if (v.may_discard) {
        h->result.full_syncs++;
        p->link = LINK_SYNCING;
        p->is_confirmed = false;
        p->next_step_at = world_now(h->world) + draw(h, SYNC_MS);
    }
    report(h, node);
}

static void follow(struct history *h, unsigned node)
{
    struct process *p = &h->processes[node];
    const bool is_due = world_now(h->world) >= p->next_step_at;

    if (p->link == LINK_DOWN) {
        if (is_due && p->master_ip[0] != '\0')
            handshake(h, node);
    } else if (!gives_data(h, p->partner) || world_node(h->world, p->partner)->life != p->partner_life ||
               (p->link == LINK_UP && h->disks[p->partner].data.history != h->disks[node].data.history)) {
        p->link = LINK_DOWN;
    } else if (p->link == LINK_UP || is_due) {
        take_data(h, node);
    }
}

static void run_for(struct history *h, msec_t duration_ms)
{
    for (msec_t until = world_now(h->world) + duration_ms; world_now(h->world) < until && !h->checker.failed;) {
        world_run_until(h->world, world_now(h->world) + TURN_MS);
        for (unsigned node = 0; node < h->layout.nodes; node++) {
            if (core_of(h, node) != NULL && h->processes[node].master[0] != '\0')
                follow(h, node);
            for (unsigned shard = 0; shard < SHARDS; shard++) {
                if (serves(h, node, shard)) {
                    h->disks[node].data.shard = shard;
                    h->disks[node].data.offset++;
                }
            }
        }
    }
}

/* ---- The world's calls ---- */

static void first_conf(void *context, unsigned node, struct buf *out)
{
    layout_conf(&((struct history *)context)->layout, node, out);
}

static void configure(void *context, unsigned node, struct cluster_options *options)
{
    const struct disk *d = &((struct history *)context)->disks[node];

    options->copy_id = d->id;
    options->no_history = d->data.offset == 0;
    options->config.require_full_coverage = false;
}

static void on_restarted(void *context, struct sim_node *node)
{
    struct history *h = context;

    h->processes[node->index] = (struct process){0};
    h->disks[node->index].data.has_loss_mark |= cluster_found_other_copy(node->core);
}

static void on_obeyed(void *context, struct sim_node *node, const struct cluster_action *a)
{
    struct history *h = context;
    struct process *p = &h->processes[node->index];

    if (a->type == CLUSTER_PROMOTE) {
        h->result.promotions += p->master[0] != '\0';
        h->disks[node->index].source[0] = '\0';
        h->disks[node->index].source_disk = 0;
        *p = (struct process){0};
    } else if (a->type == CLUSTER_REPLICATE) {
        *p = (struct process){.is_confirmed = p->is_confirmed && strcmp(p->master, a->node) == 0, .heard_at = world_now(h->world)};
        memcpy(p->master, a->node, sizeof p->master);
        snprintf(p->master_ip, sizeof p->master_ip, "%s", a->text);
    }
}

static void on_ticking(void *context, struct sim_node *node)
{
    report(context, node->index);
}

static uint64_t count_keys(void *context, unsigned node, slot_t slot)
{
    const struct history *h = context;

    return h->disks[node].data.offset > 0 && slot == layout_boundary(&h->layout, h->disks[node].data.shard);
}

/* ---- Faults ---- */

static void crash(struct history *h, unsigned node)
{
    world_crash_for(h->world, node, 1 + draw(h, draw(h, 2) == 0 ? TIMEOUT_MS / 2 : OUTAGE_MS));
}

static void wipe(struct history *h, unsigned node, bool keeps_conf)
{
    crash(h, node);
    if (is_last_copy(h, node))
        return;
    if (h->verbose)
        printf("%8lld node %u loses its data%s\n", (long long)world_now(h->world), node, keeps_conf ? "" : " and its nodes.conf");
    h->next_id++;
    h->disks[node] = (struct disk){.id = h->next_id, .data.history = h->next_id};
    if (!keeps_conf)
        world_wipe(h->world, node);
}

/* Most faults strike the first shard, so that they overlap there. */
static void strike(struct history *h)
{
    const unsigned node = draw(h, 4) == 0 ? draw(h, h->layout.nodes) : SHARDS * draw(h, h->layout.nodes / SHARDS);
    const unsigned other = draw(h, h->layout.nodes);

    switch (draw(h, 6)) {
    case 0:
    case 1:
        wipe(h, node, draw(h, 3) != 0);
        break;
    case 2:
        crash(h, node);
        crash(h, other);
        world_exchange_addresses(h->world, node, other);
        break;
    case 3:
        h->port_closed_until[node] = world_now(h->world) + draw(h, 2 * OUTAGE_MS);
        break;
    default:
        crash(h, node);
        break;
    }
}

static void check_service(struct history *h, unsigned shard)
{
    for (unsigned node = 0; node < h->layout.nodes; node++)
        if (serves(h, node, shard) && h->disks[node].data.history == shard)
            return;
    checker_fail(&h->checker, "nobody serves the data of shard %u after a single fault", shard);
}

static void set_up(struct history *h, const struct failover_options *o)
{
    const struct world_observer observer = {
        .restarted = on_restarted, .obeyed = on_obeyed, .ticking = on_ticking, .keys = count_keys, .context = h};
    struct world_options w = {.node_timeout_ms = TIMEOUT_MS,
                              .replication = true,
                              .network = {.delay_max_ms = 20},
                              .first_conf = first_conf,
                              .configure = configure,
                              .verbose = o->verbose};

    rng_seed(&h->rng, o->seed);
    w.seed = rng_next(&h->rng);
    w.nodes = h->layout.nodes = NODES - SHARDS * draw(h, 2);
    h->layout.masters = h->layout.owners = SHARDS;
    h->bugs = o->planted_bugs;
    h->verbose = o->verbose;
    layout_name(&h->layout, &h->rng);
    for (unsigned node = 0; node < w.nodes; node++)
        h->disks[node] = (struct disk){.id = ++h->next_id, .data = {.history = node % SHARDS, .shard = node % SHARDS, .offset = 1}};
    h->checker.world = world_new(&w, &observer, &h->world);
}

struct failover_result last_copy_history(const struct failover_options *options)
{
    struct history *h = calloc(1, sizeof *h);
    struct failover_result result;
    unsigned faults;

    check(h != NULL);
    set_up(h, options);
    faults = draw(h, 4) == 0 ? 1 : 2 + draw(h, FAULTS_MAX - 1);
    run_for(h, WARM_UP_MS);
    for (unsigned i = 0; i < faults; i++) {
        strike(h);
        run_for(h, draw(h, 2 * TIMEOUT_MS));
    }
    run_for(h, SETTLE_MS);
    for (unsigned shard = 0; shard < SHARDS && faults == 1; shard++)
        check_service(h, shard);
    result = h->result;
    result.ok = !h->checker.failed;
    memcpy(result.text, h->checker.text, sizeof result.text);
    result.nodes = h->layout.nodes;
    result.simulated_ms = world_now(h->world);
    result.failover_ms = -1;
    result.steps = world_steps(h->world);
    world_free(h->world);
    free(h);
    return result;
}
