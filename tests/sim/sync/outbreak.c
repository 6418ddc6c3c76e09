/*
 * outbreak.c - see outbreak.h, whose numbers the comments use. Each plot is a function, and shard 0 is the one that it is about.
 */
#include "outbreak.h"

#include "admin.h"
#include "cluster/failover/failover_state.h"
#include "cluster/identity/identity.h"
#include "scene.h"

#include <limits.h>
#include <stdio.h>

enum {
    LOOK_MS = 50,
    SLACK_MS = 1200, /* ticks, round trips, syncs and the wait for a client's next write */
    ZONES = 3,
    CHAIN_PATIENCES = 18,
    CHAIN_HANDOVERS_MAX = 2,
};

struct outbreak_plot {
    const char *name;
    unsigned weight;
    bool needs_three_shards; /* with a replica each */
    void (*play)(struct scene *scene);
};

static unsigned shard_of(const struct scene *scene, unsigned node)
{
    return node % scene->layout.masters;
}

static unsigned zone_of(const struct scene *scene, unsigned node)
{
    return (node + node / scene->layout.masters) % ZONES;
}

static struct server *master_of(struct scene *scene, unsigned shard)
{
    return &scene->servers[scene->outbreak.masters[shard]];
}

static enum sickness_kind draw_kind(struct scene *scene, enum sickness_kind first, enum sickness_kind last)
{
    return (enum sickness_kind)(first + scene_below(scene, last - first + 1));
}

static void heal_all(struct scene *scene)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        sickness_set(&scene->servers[i], SICKNESS_NONE);
}

/* ---- Checks ---- */

void outbreak_on_promotion(struct scene *scene, unsigned node)
{
    struct outbreak *o = &scene->outbreak;
    unsigned shard = shard_of(scene, node);
    const struct server *old = master_of(scene, shard);
    bool could_send = old->sickness.kind == SICKNESS_DISK_FULL || old->sickness.kind == SICKNESS_STORE_HUNG;

    o->masters[shard] = node;
    if (!o->checks)
        return;
    if (server_is_up(old) && identity_is_behind(server_core(old)) && scene->servers[node].log.size > old->log.size) { /* (8) */
        o->allowed[shard] += scene->servers[node].sickness.kind != SICKNESS_NONE;
        return;
    }
    if (o->allowed[shard] == 0)
        checker_fail(&scene->checker, "false alarm in shard %u (%s): node %u replaces node %u, which has %s", shard, o->plot->name, node,
                     old->index, sickness_name(old->sickness.kind));
    else if (world_is_running(scene->world, old->index) || !sickness_was_undetected(&scene->servers[node])) /* (7) */
        o->allowed[shard]--;
    if (could_send && old->p.view.state == SYNC_OFF && !journal_contains(&scene->servers[node].log, &old->log))
        checker_fail(&scene->checker, "node %u takes over without writes that node %u could have sent", node, old->index);
}

void outbreak_on_write(struct scene *scene, unsigned node, unsigned shard)
{
    if (scene->servers[node].p.view.state == SYNC_ON) /* a restarted master may win the next term; oracle.h checks those */
        scene->outbreak.masters[shard] = node;
    if (scene->outbreak.checks && scene->outbreak.masters[shard] != node)
        checker_fail(&scene->checker, "node %u acknowledges a write after node %u has replaced it", node, scene->outbreak.masters[shard]);
}

static unsigned healthy_copies(const struct scene *scene, unsigned shard)
{
    unsigned count = 0;

    for (unsigned i = shard; i < scene->layout.nodes; i += scene->layout.masters)
        count += scene->servers[i].sickness.kind == SICKNESS_NONE;
    return count;
}

/* Whether the shard has enough healthy copies, and a majority without the nodes that may have dropped off the bus. */
static bool must_serve(struct scene *scene, unsigned shard)
{
    const struct sync_view *view = &master_of(scene, shard)->p.view;
    unsigned able = 0;

    if (view->state == SYNC_OFF)
        return healthy_copies(scene, shard) > 0;
    for (unsigned i = 0; i < view->record.witness_count; i++) {
        enum sickness_kind kind = scene->servers[scene_node_named(scene, view->record.witnesses[i])].sickness.kind;

        able += kind != SICKNESS_DISK_HUNG && kind != SICKNESS_CRASH_LOOP && kind != SICKNESS_NO_DIALING;
    }
    return healthy_copies(scene, shard) >= scene->min_copies && 2 * able > view->record.witness_count;
}

/* An asynchronous master that crashes may lose the end of its log, and then keep interrupting the full syncs that this makes necessary. */
static bool lacks_complete_copy(struct scene *scene, unsigned shard)
{
    for (unsigned i = shard; i < scene->layout.nodes; i += scene->layout.masters)
        if (scene->servers[i].sickness.kind == SICKNESS_NONE && (scene->servers[i].p.whole || scene->servers[i].sync_replication))
            return false;
    return master_of(scene, shard)->sickness.kind == SICKNESS_CRASH_LOOP;
}

/* (1). Returns how long it took. */
static msec_t expect_service(struct scene *scene, unsigned shard, msec_t limit_ms)
{
    msec_t began = world_now(scene->world), healthy_since = began;

    while (!scene->checker.failed && !lacks_complete_copy(scene, shard)) {
        const struct server *master = master_of(scene, shard);

        if (master->sickness.kind != SICKNESS_NONE)
            healthy_since = world_now(scene->world) + LOOK_MS;
        else if (scene->oracle.shards[shard].served > healthy_since)
            break;
        if (world_now(scene->world) - began > limit_ms)
            checker_fail(&scene->checker, "shard %u (%s) is not served after %lld ms; its master, node %u, has %s", shard,
                         scene->outbreak.plot->name, (long long)limit_ms, master->index, sickness_name(master->sickness.kind));
        history_run_for(scene, LOOK_MS);
    }
    return world_now(scene->world) - began;
}

/* The time to find the fault, to wait for the lease, and to drop the former master from the in-sync set. */
static msec_t limit_for(const struct scene *scene, enum sickness_kind kind)
{
    msec_t limit_ms = scene->patience_ms + scene->lease_ms + scene->replica_timeout_ms + SLACK_MS;

    if (kind == SICKNESS_CRASH_LOOP)
        return limit_ms + 3 * (STARTUP_DELAY_MS + scene->node_timeout_ms);
    return kind > SICKNESS_CRASH_LOOP ? limit_ms + 2 * scene->patience_ms : limit_ms;
}

/* ---- Plots ---- */

static void sick_master(struct scene *scene)
{
    enum sickness_kind kind = draw_kind(scene, SICKNESS_DISK_HUNG, SICKNESS_PORT_CUT);
    bool has_observers = scene->layout.nodes > 2 || kind < SICKNESS_PORT_CLOSED;
    bool needs_no_bus = scene->layout.masters == 1 && !master_of(scene, 0)->sync_replication;
    msec_t took_ms;

    scene->outbreak.allowed[0] = 1;
    if (healthy_copies(scene, 0) > 2 && scene_one_in(scene, 3))
        sickness_set(&scene->servers[scene->layout.masters], draw_kind(scene, SICKNESS_LOG_HUNG, SICKNESS_DISK_FULL));
    sickness_set(master_of(scene, 0), kind);
    if (!must_serve(scene, 0) || !has_observers || (kind == SICKNESS_NO_DIALING && needs_no_bus)) {
        scene->outbreak.allowed[0] = 2;
        history_run_for(scene, 3 * scene->patience_ms);
        return;
    }
    took_ms = expect_service(scene, 0, limit_for(scene, kind));
    if (kind <= SICKNESS_WORKERS_HUNG)
        scene->hang_ms = took_ms;
}

static void sick_replica(struct scene *scene)
{
    enum sickness_kind kind = scene_one_in(scene, 3) ? SICKNESS_BLIND : draw_kind(scene, SICKNESS_DISK_HUNG, SICKNESS_PORT_CUT);

    sickness_set(&scene->servers[scene->layout.masters], kind);
    history_run_for(scene, 4 * scene->patience_ms);
    if (must_serve(scene, 0))
        expect_service(scene, 0, limit_for(scene, kind));
}

/* The healthy replica must win the election, or get the role from an asynchronous one that had newer data. */
static void dead_master(struct scene *scene)
{
    if (healthy_copies(scene, 0) > 2)
        sickness_set(&scene->servers[scene->layout.masters], draw_kind(scene, SICKNESS_STORE_HUNG, SICKNESS_DISK_FULL));
    history_run_for(scene, scene->patience_ms + SLACK_MS / 2);
    scene->outbreak.allowed[0] = master_of(scene, 0)->p.view.state == SYNC_OFF ? 2 : 1;
    world_lose(scene->world, 0, WORLD_KILLED);
    history_run_for(scene, scene->node_timeout_ms);
    if (healthy_copies(scene, 0) > scene->min_copies)
        expect_service(scene, 0, 2 * limit_for(scene, SICKNESS_NONE));
}

static void brief_stalls(struct scene *scene)
{
    for (unsigned i = 0; i < 3; i++) {
        sickness_set(master_of(scene, 0), draw_kind(scene, SICKNESS_LOG_HUNG, SICKNESS_WORKERS_HUNG));
        history_run_for(scene, (msec_t)scene_below(scene, (uint64_t)scene->patience_ms * 9 / 10));
        heal_all(scene);
        history_run_for(scene, (msec_t)2 * CLUSTER_TICK_MS);
    }
}

/* The nodes fall sick and recover one after another, within half of the patience. A disk that is full is reported without patience. */
static void set_everywhere(struct scene *scene, enum sickness_kind kind)
{
    unsigned first = (unsigned)scene_below(scene, scene->layout.nodes);

    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        struct server *s = &scene->servers[(first + i) % scene->layout.nodes];

        sickness_set(s, kind);
        if (scene_one_in(scene, 2)) /* not quite slow enough to count as sick */
            s->sickness.sync_ms = scene->patience_ms * 2 / 3;
        if (kind != SICKNESS_DISK_FULL)
            history_run_for(scene, (msec_t)scene_below(scene, (uint64_t)scene->patience_ms / 2 / scene->layout.nodes));
    }
}

static void sick_everywhere(struct scene *scene)
{
    set_everywhere(scene, draw_kind(scene, SICKNESS_LOG_HUNG, SICKNESS_DISK_FULL));
    history_run_for(scene, 3 * scene->patience_ms);
    set_everywhere(scene, SICKNESS_NONE);
    history_run_for(scene, scene->patience_ms);
}

/* (3) */
static void sick_role(struct scene *scene)
{
    enum sickness_kind kind = scene_one_in(scene, 2) ? SICKNESS_WORKERS_HUNG : SICKNESS_LOG_SLOW;

    scene->outbreak.allowed[0] = CHAIN_HANDOVERS_MAX;
    for (msec_t passed_ms = 0; passed_ms < CHAIN_PATIENCES * scene->patience_ms; passed_ms += LOOK_MS) {
        for (unsigned i = 0; i < scene->layout.nodes; i += scene->layout.masters)
            sickness_set(&scene->servers[i], i == scene->outbreak.masters[0] ? kind : SICKNESS_NONE);
        history_run_for(scene, LOOK_MS);
    }
}

/* (6) */
static void sick_shard(struct scene *scene)
{
    for (unsigned i = scene->layout.masters; i < scene->layout.nodes; i += scene->layout.masters)
        sickness_set(&scene->servers[i], SICKNESS_DISK_FULL);
    sickness_set(master_of(scene, 0), SICKNESS_DISK_HUNG);
    history_run_for(scene, scene->patience_ms + SLACK_MS / 2);
    scene->outbreak.allowed[1] = 1;
    admin_command(scene, scene->layout.masters + 1, CLUSTER_CMD_FAILOVER, "");
    history_run_for(scene, scene->node_timeout_ms);
    expect_service(scene, 1, limit_for(scene, SICKNESS_NONE));
    if (!world_is_running(scene->world, 0))
        checker_fail(&scene->checker, "node 0 has fallen silent, because it waits for its hung disk");
}

static bool masters_are_spread(const struct scene *scene)
{
    unsigned zones = 0;

    for (unsigned shard = 0; shard < ZONES; shard++)
        zones |= 1u << zone_of(scene, scene->outbreak.masters[shard]);
    return zones == (1u << ZONES) - 1;
}

/* The storage of one zone hangs, and after its return that of another one. In between the cluster must spread its masters again. */
static void sick_zones(struct scene *scene)
{
    enum { SPREAD_TIMEOUTS = 60, HOLD_DOWN_PATIENCES = 4 };

    for (unsigned shard = 0; shard < ZONES; shard++)
        scene->outbreak.allowed[shard] = UINT_MAX;
    for (unsigned zone = 0; zone < 2; zone++) {
        heal_all(scene);
        for (unsigned waited = 0; !masters_are_spread(scene) && !scene->checker.failed; waited++) {
            if (waited == SPREAD_TIMEOUTS)
                checker_fail(&scene->checker, "the masters are not spread over the zones again");
            history_run_for(scene, scene->node_timeout_ms);
        }
        history_settle(scene, "the return of a zone");
        history_run_for(scene, scene->patience_ms);
        for (unsigned i = 0; i < scene->layout.nodes; i++)
            sickness_set(&scene->servers[i], zone_of(scene, i) == zone ? SICKNESS_DISK_HUNG : SICKNESS_NONE);
        for (unsigned shard = 0; shard < ZONES; shard++)
            if (healthy_copies(scene, shard) >= scene->min_copies)
                expect_service(scene, shard, limit_for(scene, SICKNESS_DISK_HUNG) + HOLD_DOWN_PATIENCES * scene->patience_ms);
    }
}

/* Sicknesses come and go among the faults of faults.h. */
static void anything(struct scene *scene)
{
    scene->outbreak.checks = false;
    scene->faults.active = true;
    scene->faults.one_in *= 3;
    for (unsigned i = 0; i < 6; i++) {
        struct server *s = scene_one_in(scene, 2) ? master_of(scene, 0) : &scene->servers[scene_below(scene, scene->layout.nodes)];

        sickness_set(s, draw_kind(scene, SICKNESS_NONE, SICKNESS_BLIND));
        history_run_for(scene, (msec_t)scene_below(scene, 2 * (uint64_t)scene->patience_ms));
        if (scene_one_in(scene, 3))
            heal_all(scene);
    }
}

static const struct outbreak_plot plots[] = {
    {"a sick master", 20, false, sick_master},
    {"a sick replica", 4, false, sick_replica},
    {"a dead master", 3, true, dead_master},
    {"brief stalls", 2, false, brief_stalls},
    {"a sickness of all nodes", 5, false, sick_everywhere},
    {"a sickness of the role", 1, false, sick_role},
    {"a sick shard", 4, true, sick_shard},
    {"sick zones", 2, true, sick_zones},
    {"anything", 8, false, anything},
};

/* ---- The history ---- */

void outbreak_draw(struct scene *scene)
{
    unsigned total = 0;

    for (size_t i = 0; i < sizeof plots / sizeof *plots; i++) {
        if (plots[i].needs_three_shards && (scene->layout.masters != ZONES || scene->layout.nodes < 2 * ZONES))
            continue;
        total += plots[i].weight;
        if (scene_below(scene, total) < plots[i].weight)
            scene->outbreak.plot = &plots[i];
    }
    if (scene->outbreak.plot->play == anything && scene_one_in(scene, 4))
        scene->outbreak.older = (unsigned)scene_below(scene, 1u << scene->layout.nodes);
    scene->patience_ms = health_patience_of(HEALTH_TIMEOUT_AUTO, scene->node_timeout_ms);
    scene->write_one_in = 2 + scene->write_one_in / 8;
    scene->sync_max_ms /= 3;
    for (unsigned shard = 0; shard < scene->layout.masters; shard++) {
        bool synchronous = !scene_one_in(scene, 3);

        scene->outbreak.masters[shard] = shard;
        for (unsigned i = shard; i < scene->layout.nodes; i += scene->layout.masters) {
            scene->servers[i].sync_replication = synchronous;
            scene->servers[i].no_failover = false;
        }
    }
}

void outbreak_configure(const struct scene *scene, unsigned node, struct cluster_config *config)
{
    config->health_timeout_ms = (scene->outbreak.older >> node & 1) != 0 ? HEALTH_TIMEOUT_OFF : HEALTH_TIMEOUT_AUTO;
    config->allow_replica_migration = scene->outbreak.plot->play == anything;
    if (scene->outbreak.plot->play == sick_zones)
        snprintf(config->announce_client.zone, sizeof config->announce_client.zone, "zone-%u", zone_of(scene, node));
}

void outbreak_play(struct scene *scene)
{
    struct network *network = world_network(scene->world);

    scene->outbreak.checks = network->calm = true;
    history_run_for(scene, STARTUP_DELAY_MS);
    history_settle(scene, "the start");
    history_run_for(scene, (msec_t)scene_below(scene, (uint64_t)scene->patience_ms / 2));
    scene_log(scene, 0, "the plot is: %s", scene->outbreak.plot->name);
    network->calm = scene->outbreak.plot->play != anything;
    scene->outbreak.plot->play(scene);
    heal_all(scene);
}
