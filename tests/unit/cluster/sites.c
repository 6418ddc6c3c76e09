/*
 * sites.c - the driver and the operator of a cluster in two regions.
 */
#include "sites.h"

#include <check.h>
#include <stdio.h>

#include "cluster/region/adoption.h"
#include "cluster/sync/sync_shard.h"

enum { HISTORY = 1 };

static bool is_west(unsigned node)
{
    return node >= WEST && node != EAST_EXTRA;
}

/* ---- The driver ---- */

static void configure(void *context, unsigned node, struct cluster_options *options)
{
    const struct sites *s = context;

    snprintf(options->config.region, sizeof options->config.region, "%s", s->nodes[node].region);
    options->copy_id = s->nodes[node].copy_id;
    if (s->nodes[node].has_log)
        options->log = (struct cluster_found_log){.end = s->nodes[node].offset, .histories = {HISTORY}};
}

static void report(void *context, struct sim_node *n)
{
    const struct sites *s = context;
    const struct node *master = n->core->myself->master;
    struct cluster_replication r = {
        .master = master != NULL ? master->id : NULL, .offset = s->nodes[n->index].offset, .whole = true, .link_up = true};

    if (s->nodes[n->index].has_log)
        r.log = (struct cluster_log){.synced = r.offset, .history = HISTORY};
    world_event(n->world, n->index, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
}

static void obey(void *context, struct sim_node *n, const struct cluster_action *a)
{
    struct site_node *node = &((struct sites *)context)->nodes[n->index];

    node->delivered += a->type == CLUSTER_DELIVER;
    node->state_changes += a->type == CLUSTER_STATE;
    if (a->type == CLUSTER_SLOT_LOST)
        bit_clear(node->keys, a->slot);
    if (a->type == CLUSTER_FLUSH_DATA)
        memset(node->keys, 0, sizeof node->keys);
}

static uint64_t count_keys(void *context, unsigned node, slot_t slot)
{
    return bit_get(((struct sites *)context)->nodes[node].keys, slot);
}

/* ---- The operator ---- */

struct cluster *sites_core(const struct sites *s, unsigned node)
{
    return world_node(s->world, node)->core;
}

struct node *sites_view(const struct sites *s, unsigned viewer, unsigned node)
{
    return node_find(sites_core(s, viewer), world_node(s->world, node)->id);
}

bool sites_follows(const struct sites *s, unsigned node, unsigned master)
{
    return sites_view(s, node, master) != NULL && sites_core(s, node)->myself->master == sites_view(s, node, master);
}

void sites_run(struct sites *s, msec_t duration_ms)
{
    world_run_until(s->world, world_now(s->world) + duration_ms);
}

void sites_command(struct sites *s, unsigned node, enum cluster_command_type type, const char *words)
{
    const struct world_reply reply = world_command(s->world, node, type, words);

    ck_assert_msg(reply.ok, "node %u: %s", node, reply.text);
}

void sites_command_on(struct sites *s, unsigned node, enum cluster_command_type type, unsigned other)
{
    sites_command(s, node, type, world_node(s->world, other)->id);
}

void sites_meet(struct sites *s, unsigned node, unsigned other)
{
    char ip[CLUSTER_IP_SIZE], words[CLUSTER_NAME_SIZE];
    unsigned port;

    world_address(other, ip, &port);
    snprintf(words, sizeof words, "%s %u", ip, port);
    sites_command(s, node, CLUSTER_CMD_MEET, words);
    sites_run(s, SITES_TIMEOUT_MS);
}

void sites_add_replica(struct sites *s, unsigned node, unsigned master)
{
    sites_meet(s, node, master);
    sites_command_on(s, node, CLUSTER_CMD_REPLICATE, master);
    sites_run(s, SITES_TIMEOUT_MS);
}

void sites_set_region(struct sites *s, unsigned node, const char *region)
{
    struct cluster_config config = sites_core(s, node)->config;

    s->nodes[node].region = region;
    snprintf(config.region, sizeof config.region, "%s", region);
    world_event(s->world, node, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &config});
    sites_run(s, SITES_TIMEOUT_MS);
}

void sites_cut(struct sites *s)
{
    bool side[NODES];

    for (unsigned i = 0; i < NODES; i++)
        side[i] = is_west(i);
    network_split(world_network(s->world), side);
}

void sites_heal(struct sites *s)
{
    network_heal(world_network(s->world));
    sites_run(s, SITES_SETTLE_MS);
}

void sites_activate(struct sites *s, unsigned first, unsigned count)
{
    struct cluster *c = sites_core(s, first);
    struct activation a = {.generation = c->generation + 1, .epoch = c->current_epoch};

    memcpy(a.region, c->myself->region, sizeof a.region);
    for (unsigned i = 0; i < count; i++) {
        const struct cluster *master = sites_core(s, first + i);
        struct activation_shard *shard = activation_add(&a, master->myself->shard_id, master->myself->id);

        shard->copy = sync_self(master).copy;
        for (unsigned slot = SLOTS * i / count; slot < SLOTS * (i + 1) / count; slot++)
            bit_set(shard->slots, slot);
    }
    adoption_commit(c, &a);
    world_event(s->world, first, &(struct cluster_event){.type = CLUSTER_EVENT_TICK}); /* the end of a step carries it out */
}

void sites_open(struct sites *s, bool named)
{
    const struct world_observer observer = {.ticking = report, .obeyed = obey, .keys = count_keys, .context = s};
    const struct world_options options = {
        .seed = 1,
        .nodes = NODES,
        .node_timeout_ms = SITES_TIMEOUT_MS,
        .replication = true,
        .down_max_ms = SITES_TIMEOUT_MS,
        .network = {.delay_min_ms = 1, .delay_max_ms = 5},
        .configure = configure,
    };
    char words[CLUSTER_NAME_SIZE];

    for (unsigned i = 0; i < NODES; i++)
        s->nodes[i] = (struct site_node){.region = !named ? "" : is_west(i) ? "west" : "east", .copy_id = 100 + i, .offset = 100};
    world_new(&options, &observer, &s->world);
    for (unsigned i = 0; i < SHARDS; i++) {
        snprintf(words, sizeof words, "%u %u", SLOTS * i / SHARDS, SLOTS * (i + 1) / SHARDS - 1);
        sites_command(s, EAST + i, CLUSTER_CMD_ADDSLOTSRANGE, words);
        if (i > 0)
            sites_meet(s, EAST + i, EAST);
    }
    for (unsigned i = 0; i < SHARDS; i++)
        sites_add_replica(s, WEST + i, EAST + i);
    for (unsigned i = 0; i < NODES; i++) {
        sites_command(s, i, CLUSTER_CMD_SAVECONFIG, ""); /* the simulator's crashes lose unsynced saves of any age */
        s->nodes[i].state_changes = 0;
    }
}

void sites_close(struct sites *s)
{
    world_free(s->world);
}
