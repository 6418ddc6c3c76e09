/*
 * regions.c - see regions.h.
 */
#include "regions.h"

#include <stdio.h>

#include "../sync/admin.h"
#include "../sync/scene.h"
#include "cluster/region/region_state.h"
#include "conditions.h"
#include "standby_clones.h"

enum { MOVABLE_MAX = 4, LOCAL_DELAY_MAX_MS = 10, SYNC_MAX_MS = 40, OPERATOR_MS = 3000 };

static const char *const names[] = {"east", "west"};

unsigned regions_of(const struct scene *scene, unsigned node)
{
    return node >= scene->regions.first_far;
}

const char *regions_name_of(const struct scene *scene, unsigned node)
{
    return names[regions_of(scene, node)];
}

unsigned regions_size(const struct scene *scene, unsigned region)
{
    return region == 0 ? scene->regions.first_far : scene->layout.nodes - scene->regions.first_far;
}

unsigned regions_any_node(struct scene *scene, unsigned region)
{
    return region * scene->regions.first_far + (unsigned)scene_below(scene, regions_size(scene, region));
}

unsigned regions_active(const struct scene *scene)
{
    return scene->regions.audit.newest->region;
}

/* ---- Drawing ---- */

/* An added shard is covered by a spare, or else by a surplus copy. */
static void draw_cluster(struct scene *scene)
{
    struct regions *r = &scene->regions;
    struct layout *l = &scene->layout;

    l->masters = scene_one_in(scene, 3) ? 1 + (unsigned)scene_below(scene, 2) : 3;
    r->copies = scene_one_in(scene, 4) ? 1 : 2;
    r->adds_shard = scene_one_in(scene, 3);
    r->first_far = l->masters * r->copies + r->adds_shard;
    l->nodes = r->first_far + l->masters * (scene_one_in(scene, 2) ? 1 : 2);
    if (r->adds_shard && (regions_size(scene, 1) == l->masters || scene_one_in(scene, 2)))
        l->nodes++;
    scene->min_copies = 1;
    scene->moving = true;
    scene->cargo.movable = 1 + (unsigned)scene_below(scene, MOVABLE_MAX);
}

/* The last node of a region may be a witness without data. */
static void draw_group(struct scene *scene)
{
    struct grouping *g = &scene->grouping;
    struct layout *l = &scene->layout;

    l->masters = 1;
    scene->regions.first_far = scene_one_in(scene, 4) ? 5 : 3;
    l->nodes = scene->regions.first_far + (scene_one_in(scene, 4) ? 4 : 3);
    *g = (struct grouping){.on = true, .wanted = (1U << l->nodes) - 1, .converted = NOBODY};
    g->witnesses = (unsigned)scene_one_in(scene, 3) << (scene->regions.first_far - 1);
    g->witnesses |= (unsigned)scene_one_in(scene, 3) << (l->nodes - 1);
    for (unsigned i = 0; i < l->nodes; i++)
        g->lists[i] = g->wanted;
}

void regions_draw_shape(struct scene *scene, const struct sync_options *options)
{
    scene->regions.on = true;
    scene->regions.is_synchronous = !options->asynchronous;
    audit_init(&scene->regions.audit);
    scene->regions.has_clones = options->cloned_standby;
    do
        (options->group ? draw_group : draw_cluster)(scene);
    while (scene->regions.has_clones && scene->layout.nodes + regions_size(scene, 1) > SCENE_NODES_MAX);
    scene->layout.owners = scene->layout.masters;
    scene->layout.unassigned = 0;
    layout_name(&scene->layout, &scene->rng);
    scene->full_coverage = scene_one_in(scene, 2);
    scene->oracle.may_turn_off = false;
    scene->sync_max_ms %= SYNC_MAX_MS;
}

/* Every counter exists from the beginning, so that a slot without its key has lost an old one. */
static void add_counter(struct scene *scene, unsigned shard, unsigned offset)
{
    const slot_t slot = (slot_t)(layout_boundary(&scene->layout, shard) + offset);

    scene->cargo.slots[scene->cargo.count++].number = slot;
    cargo_set(&scene->servers[shard], slot, (struct counter){1, scene->writes + 1});
    server_sync(&scene->servers[shard]);
}

void regions_draw_data(struct scene *scene)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        scene->servers[i].sync_replication = scene->regions.is_synchronous;
        scene->servers[i].no_failover = false;
    }
    for (unsigned i = 0; i < scene->cargo.movable; i++)
        add_counter(scene, i % scene->layout.masters, 1 + i);
    for (unsigned shard = 0; shard < scene->layout.masters; shard++)
        add_counter(scene, shard, 0);
}

void regions_draw_world(struct scene *scene, struct world_options *w)
{
    static const msec_t skews_ms[] = {50, 400, 20000, 3600000};

    w->clock_offset_max_ms = skews_ms[scene_below(scene, sizeof skews_ms / sizeof *skews_ms)];
    w->network.delay_max_ms = w->network.delay_min_ms + w->network.delay_max_ms % LOCAL_DELAY_MAX_MS;
    scene->regions.turmoil.crash_rate = w->crash_per_million_actions / 4;
    scene->regions.turmoil.local_one_in = scene->faults.one_in * (1 + (unsigned)scene_below(scene, 4));
    w->crash_per_million_actions = 0;
    if (scene->regions.has_clones)
        standby_clones_draw_world(scene, w);
}

/* ---- Starting a node ---- */

void regions_first_conf(const struct scene *scene, unsigned node, struct buf *out)
{
    static struct layout founders;

    founders = scene->layout;
    founders.nodes = founders.masters * scene->regions.copies;
    if (node < founders.nodes)
        layout_conf(&founders, node, out);
}

void regions_configure(const struct server *s, struct cluster_options *options)
{
    struct cluster_config *config = &options->config;

    options->region_bugs = s->scene->plant.region_bugs;
    snprintf(config->region, sizeof config->region, "%s", regions_name_of(s->scene, s->index));
}

/* ---- Running ---- */

bool regions_command(struct scene *scene, unsigned node, struct promotion_event command)
{
    static const char *const verbs[] = {
        [PROMOTION_PLAN] = "PLAN", [PROMOTION_PROMOTE] = "PROMOTE", [PROMOTION_SWITCHOVER] = "SWITCHOVER", [PROMOTION_ABORT] = "ABORT"};
    const struct region_event event = {.promotion = &command};
    struct world_reply reply;

    if (!world_is_running(scene->world, node))
        return false;
    command.region = slice_str(names[1 - regions_of(scene, node)]);
    scene->regions.audit.was_forced |= command.force;
    scene_log(scene, node, "CLUSTER REGION %s%s", verbs[command.op], command.force ? " FORCE" : "");
    reply = world_ask(scene->world, node, &(struct cluster_event){.type = CLUSTER_EVENT_REGION, .region = &event});
    if (reply.answered && !reply.ok)
        scene_log(scene, node, "%s", reply.text);
    return reply.ok;
}

/* A former master whose shard is not in the new generation keeps its keys until the operator gives it another shard. */
static void place_former_masters(struct scene *scene)
{
    const struct server *master = conditions_owner(scene, 0);

    for (const struct server *s = scene->servers; s < scene->servers + scene->layout.nodes && master != NULL; s++)
        if (server_is_up(s) && server_core(s)->region->displaced && s->p.master == NOBODY)
            admin_command(scene, s->index, CLUSTER_CMD_REPLICATE, world_node(scene->world, master->index)->id);
}

/*
 * A TAKEOVER asks nobody, so in an asynchronous shard it can take back a slot that has just moved. The target then keeps its keys for
 * redis-cli --cluster fix (cluster.md S4), whose work this does.
 */
static void fix_slots(struct server *s)
{
    for (unsigned i = 0; i < s->scene->cargo.count && world_is_running(s->scene->world, s->index) && s->p.pause_end == 0; i++) {
        const slot_t slot = s->scene->cargo.slots[i].number;
        char words[sizeof "65535 stable"];

        if (server_core(s)->importing[slot] == NULL || server_core(s)->owner[slot] == server_core(s)->myself)
            continue;
        cargo_set(s, slot, (struct counter){0});
        snprintf(words, sizeof words, "%u stable", slot);
        world_command(s->scene->world, s->index, CLUSTER_CMD_SETSLOT, words);
    }
}

void regions_turn(struct scene *scene)
{
    if (!scene->regions.is_synchronous)
        async_mover_turn(scene);
    if (world_now(scene->world) % OPERATOR_MS == 0 && !scene->faults.active) {
        place_former_masters(scene);
        for (unsigned i = 0; i < scene->layout.nodes && scene->faults.had_takeover && !scene->regions.is_synchronous; i++)
            fix_slots(&scene->servers[i]);
    }
    audit_turn(scene);
    turmoil_turn(scene);
}
