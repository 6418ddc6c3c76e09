/*
 * zones.c - see zones.h.
 */
#include "zones.h"

#include "admin.h"
#include "cluster/failover/failover_state.h"
#include "cluster/placement/survey.h"
#include "scene.h"

#include <stdio.h>
#include <stdlib.h>

enum { LOOK_MS = 100, WAIT_TIMEOUTS = 12, WAIT_EXTRA_MS = 8000, QUIET_TIMEOUTS = 5, FEW_SLOTS = 40, ROUNDS = 3, VOTE_MS = 200 };

struct story {
    void (*play)(struct scene *scene);
    unsigned masters, nodes, zones; /* all 0: they are random, and so is the zone of each node */
    bool needs_sync;
};

/* ---- Running and looking ---- */

static const struct cluster *core_of(const struct scene *scene, unsigned node)
{
    return world_node(scene->world, node)->core;
}

static void run_for(struct scene *scene, msec_t duration_ms)
{
    for (msec_t end = world_now(scene->world) + duration_ms; world_now(scene->world) < end && !scene->checker.failed;) {
        unsigned handovers = 0;

        world_run_until(scene->world, world_now(scene->world) + SERVER_TURN_MS);
        for (unsigned i = 0; i < scene->layout.nodes; i++) {
            server_turn(&scene->servers[i]);
            handovers += core_of(scene, i) != NULL && core_of(scene, i)->failover->manual.replica != NULL;
        }
        oracle_inspect(scene);
        if (handovers > 1)
            checker_fail(&scene->checker, "%u masters hand over at the same time", handovers);
    }
}

typedef bool condition(const struct scene *scene, msec_t since);

static void wait_for(struct scene *scene, const char *what, condition *holds)
{
    msec_t since = world_now(scene->world);

    while (!scene->checker.failed && !holds(scene, since)) {
        if (world_now(scene->world) - since > WAIT_TIMEOUTS * scene->node_timeout_ms + WAIT_EXTRA_MS)
            checker_fail(&scene->checker, "waited in vain for %s", what);
        run_for(scene, LOOK_MS);
    }
}

/* A master goes on for a node timeout after it has lost its majority, so earlier writes prove nothing. */
static bool all_serve(const struct scene *scene, msec_t since)
{
    for (unsigned shard = 0; shard < scene->layout.masters; shard++)
        if (scene->oracle.shards[shard].served <= since + 2 * scene->node_timeout_ms)
            return false;
    return true;
}

static bool is_at_risk(const struct scene *scene, unsigned node)
{
    struct buf reason = {0};
    bool at_risk = core_of(scene, node) != NULL && survey_risk(core_of(scene, node), &reason);

    buf_free(&reason);
    return at_risk;
}

static bool is_safe(const struct scene *scene, msec_t since)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (is_at_risk(scene, i))
            return false;
    return all_serve(scene, since);
}

static bool stays_quiet(struct scene *scene)
{
    unsigned long long promotions = scene->counts.promotions;

    run_for(scene, QUIET_TIMEOUTS * scene->node_timeout_ms + STARTUP_DELAY_MS);
    return scene->counts.promotions == promotions;
}

static void lose(struct scene *scene, unsigned node)
{
    scene_log(scene, node, "is lost");
    if (core_of(scene, node) != NULL)
        world_lose(scene->world, node, scene_one_in(scene, 2) ? WORLD_KILLED : WORLD_POWERLESS);
}

static void lose_zone(struct scene *scene, unsigned zone)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (scene->zones.of[i] == zone)
            lose(scene, i);
}

/* ---- The stories ---- */

static void one_zone_after_another(struct scene *scene)
{
    for (unsigned round = 0; round < ROUNDS; round++) {
        wait_for(scene, "a cluster that can lose any zone", is_safe);
        if (round == 1 && !stays_quiet(scene))
            checker_fail(&scene->checker, "a master has moved although the masters were spread");
        lose_zone(scene, (unsigned)scene_below(scene, scene->zones.count));
        wait_for(scene, "writes after the loss of a zone", all_serve);
        world_calm(scene->world);
    }
}

static void maintenance(struct scene *scene)
{
    unsigned replica = scene->layout.masters;
    struct cluster_config config;

    wait_for(scene, "a cluster that can lose any zone", is_safe);
    admin_command(scene, replica, CLUSTER_CMD_FAILOVER, "");
    run_for(scene, scene->node_timeout_ms);
    server_sync(&scene->servers[replica]); /* a master that lost the end of its log would rightly hand over */
    world_restart(scene->world, scene_one_in(scene, 2) ? 0 : replica);
    run_for(scene, 2 * (QUIET_TIMEOUTS * scene->node_timeout_ms + STARTUP_DELAY_MS));
    if (scene_master_of(scene, 0) != (int)replica || !is_at_risk(scene, replica))
        checker_fail(&scene->checker, "the cluster has undone an operator's failover");
    config = scene->servers[replica].p.config;
    config.spread_pause_ms = scene->node_timeout_ms;
    world_event(scene->world, replica, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &config});
    wait_for(scene, "the spreading of the masters after the pause", is_safe);
}

static struct risk predict(const struct scene *scene, unsigned shard, enum topology_level level, unsigned victim)
{
    const struct cluster *core = core_of(scene, (unsigned)scene_master_of(scene, shard));
    struct topology t = survey_topology(core);
    struct risk_shard own;
    struct risk risk;

    check(survey_shard(core, &own));
    risk = risk_of_loss(&t, &own, level, node_find(core, world_node(scene->world, victim)->id)->index);
    free(t.nodes);
    return risk;
}

/* Every master predicts what a loss would do to its shard, and then the loss happens. */
static void prediction(struct scene *scene)
{
    unsigned victim = (unsigned)scene_below(scene, scene->layout.nodes), shards = scene->layout.masters;
    enum topology_level level = scene_one_in(scene, 3) ? TOPOLOGY_NODE : TOPOLOGY_ZONE;
    struct risk risks[SCENE_SHARDS_MAX];
    msec_t settled;

    for (unsigned tries = 0; !stays_quiet(scene); tries++)
        if (tries > shards)
            checker_fail(&scene->checker, "the masters keep moving");
    if (scene->checker.failed)
        return;
    for (unsigned shard = 0; shard < shards; shard++)
        risks[shard] = predict(scene, shard, level, victim);
    if (level == TOPOLOGY_ZONE)
        lose_zone(scene, scene->zones.of[victim]);
    else
        lose(scene, victim);
    settled = world_now(scene->world) + 3 * scene->node_timeout_ms;
    run_for(scene, WAIT_TIMEOUTS * scene->node_timeout_ms);
    for (unsigned shard = 0; shard < shards; shard++) {
        const bool serves = scene->oracle.shards[shard].served > settled;

        if (serves == (risks[shard].cause != RISK_NONE) && !risks[shard].may_recover)
            checker_fail(&scene->checker, "shard %u %s, against its master's prediction", shard, serves ? "serves" : "has stopped");
    }
}

/* The operator promotes the replicas of two masters that are gone. The third shard has lost two of its three witnesses with them. */
static void two_masters_for_good(struct scene *scene)
{
    bool forgets = scene_one_in(scene, 2);

    wait_for(scene, "a cluster that can lose any zone", is_safe);
    for (unsigned node = 0; node < 2; node++) {
        lose(scene, node);
        server_lose_data(&scene->servers[node], 0);
        world_wipe(scene->world, node);
        ledger_persisted(scene, node, slice_of("", 0));
    }
    run_for(scene, 2 * scene->node_timeout_ms);
    for (unsigned shard = 0; shard < 2; shard++)
        server_ask(&scene->servers[scene->layout.masters + shard], (struct sync_event){.type = SYNC_EVENT_RESET});
    wait_for(scene, "writes after SYNCSET RESET", all_serve);
    for (unsigned i = 0; i < 2 * scene->layout.nodes && forgets; i++)
        admin_command(scene, i / 2, CLUSTER_CMD_FORGET, scene->layout.ids[i % 2]);
    run_for(scene, 2 * scene->node_timeout_ms);
    lose(scene, 2);
    wait_for(scene, "a failover in the third shard", all_serve);
}

/* A spare replica of shard 0 asks for votes and hears no answer. Then it dies, or it becomes the master of shard 1. */
static void abandoned_election(struct scene *scene)
{
    struct network *network = world_network(scene->world);
    unsigned nodes = scene->layout.nodes, spare = nodes - 1;
    bool dies = scene_one_in(scene, 2);

    wait_for(scene, "a cluster that can lose any zone", is_safe);
    for (unsigned i = 0; i < scene->layout.masters; i++)
        network->cut[i * nodes + spare] = true;
    network->cut[(size_t)spare * nodes] = scene_one_in(scene, 2); /* its master may not hear of the election */
    admin_command(scene, spare, CLUSTER_CMD_FAILOVER, "force");
    run_for(scene, VOTE_MS);
    if (core_of(scene, 1)->failover->ballot_count != 1 || node_is_master(core_of(scene, spare)->myself))
        checker_fail(&scene->checker, "the election has left no open ballot");
    if (dies)
        lose(scene, spare);
    else
        admin_command(scene, spare, CLUSTER_CMD_REPLICATE, world_node(scene->world, 1)->id);
    network_heal(network);
    for (unsigned tries = 0; !dies && !node_is_master(core_of(scene, spare)->myself) && !scene->checker.failed; tries++) {
        if (tries * LOOK_MS > WAIT_EXTRA_MS)
            checker_fail(&scene->checker, "the spare replica is not promoted in its new shard");
        if (core_of(scene, spare)->failover->manual.end == 0)
            admin_command(scene, spare, CLUSTER_CMD_FAILOVER, "");
        run_for(scene, LOOK_MS);
    }
    run_for(scene, dies ? 3 * scene->node_timeout_ms : LOOK_MS);
    lose(scene, 2);
    run_for(scene, 3 * scene->node_timeout_ms);
    if (scene_master_of(scene, 2) == NOBODY)
        checker_fail(&scene->checker, "an abandoned election has blocked the next one");
    wait_for(scene, "writes after the failover", all_serve);
}

/* The spare replica gets its votes, but nobody hears of it until about the time at which its master asks to be re-elected. */
static void unnoticed_winner(struct scene *scene)
{
    struct network *network = world_network(scene->world);
    unsigned nodes = scene->layout.nodes, spare = nodes - 1;

    wait_for(scene, "a cluster that can lose any zone", is_safe);
    admin_command(scene, spare, CLUSTER_CMD_FAILOVER, "force");
    for (unsigned ms = 0; ms < VOTE_MS; ms++) { /* each link is cut as soon as the request has passed it */
        for (unsigned i = 0; i < spare; i++)
            network->cut[spare * nodes + i] = i >= scene->layout.masters || core_of(scene, i)->failover->ballot_count > 0;
        world_run_until(scene->world, world_now(scene->world) + 1);
    }
    run_for(scene, scene->node_timeout_ms);
    if (!scene->zones.synchronous && !node_is_master(core_of(scene, spare)->myself))
        checker_fail(&scene->checker, "the spare replica has not won");
    for (unsigned i = 0; i < spare; i++)
        network->cut[i * nodes + spare] = true;
    run_for(scene, scene->node_timeout_ms / 2);
    for (unsigned i = 0, first = (unsigned)scene_below(scene, spare); i < spare; i++) {
        unsigned peer = (first + i) % spare;

        run_for(scene, (msec_t)scene_below(scene, (uint64_t)scene->node_timeout_ms));
        network->cut[peer * nodes + spare] = network->cut[spare * nodes + peer] = false;
    }
    history_settle(scene, "the return of the winner");
    wait_for(scene, "a cluster that can lose any zone again", is_safe);
}

static const struct story stories[] = {
    {one_zone_after_another, 3, 6, 3, false},
    {one_zone_after_another, 3, 9, 3, false},
    {one_zone_after_another, 4, 8, 4, false},
    {one_zone_after_another, 5, 10, 3, false},
    {unnoticed_winner, 3, 7, 7, false},
    {maintenance, 3, 6, 3, false},
    {two_masters_for_good, 3, 6, 6, true},
    {abandoned_election, 3, 7, 7, false},
    {abandoned_election, 3, 7, 7, false},
    {.play = prediction},
    {.play = prediction},
    {.play = prediction},
    {.play = prediction},
};

/* ---- Setting up ---- */

static unsigned draw_zone(struct scene *scene, unsigned node)
{
    const struct zones *z = &scene->zones;

    if (z->story->zones == 0)
        return (unsigned)scene_below(scene, z->count);
    return z->count == scene->layout.nodes ? node : (node % scene->layout.masters + node / scene->layout.masters) % z->count;
}

void zones_draw_shape(struct scene *scene)
{
    const struct story *story = &stories[scene_below(scene, sizeof stories / sizeof *stories)];
    struct layout *l = &scene->layout;
    bool is_random = story->masters == 0;

    l->masters = l->owners = is_random ? 1 + (unsigned)scene_below(scene, SCENE_SHARDS_MAX) : story->masters;
    l->nodes = is_random ? SCENE_REGION_NODES_MAX - (unsigned)scene_below(scene, SCENE_REGION_NODES_MAX - l->masters) : story->nodes;
    l->unassigned = SLOTS - FEW_SLOTS;
    if (l->nodes > 5 * l->masters)
        l->nodes = 3 * l->masters;
    layout_name(l, &scene->rng);
    scene->zones.story = story;
    scene->zones.synchronous = story->needs_sync || !scene_one_in(scene, 3);
    scene->zones.count = is_random ? 2 + (unsigned)scene_below(scene, 4) : story->zones;
    for (unsigned i = 0; i < l->nodes; i++)
        scene->zones.of[i] = draw_zone(scene, i);
    scene->min_copies = (is_random || l->nodes >= 3 * l->masters) && scene_one_in(scene, 3) ? 2 : 1;
    scene->node_timeout_ms = 1000 + (msec_t)scene_below(scene, 1000);
    scene->lease_ms = scene->node_timeout_ms / 2;
    scene->replica_timeout_ms = 1000;
    scene->full_coverage = scene->ignores_state = scene->oracle.may_turn_off = false;
}

void zones_draw_world(struct scene *scene, struct world_options *world)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        scene->servers[i].sync_replication = scene->zones.synchronous;
        scene->servers[i].no_failover &= scene->zones.story->masters == 0;
    }
    world->crash_per_million_actions = 0;
    world->network = (struct network_options){.delay_max_ms = 1 + (msec_t)scene_below(scene, 20)};
}

void zones_configure(const struct scene *scene, unsigned node, struct cluster_config *config)
{
    if (scene->zones.story == NULL)
        return;
    snprintf(config->announce_client.zone, sizeof config->announce_client.zone, "z%u", scene->zones.of[node]);
    config->allow_replica_migration = false;
}

void zones_play(struct scene *scene)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        scene_log(scene, i, "is in zone z%u", scene->zones.of[i]);
    run_for(scene, STARTUP_DELAY_MS);
    scene->zones.story->play(scene);
}
