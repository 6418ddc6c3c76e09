/*
 * history.c - see history.h.
 */
#include "history.h"

#include "../regions/episodes.h"
#include "admin.h"
#include "base/check.h"
#include "clones.h"
#include "cluster/failover/failover_state.h"
#include "cluster/identity/identity.h"
#include "cluster/model/core.h"
#include "cluster/model/node.h"
#include "cluster/nodes_conf.h"
#include "scene.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    FEW_SLOTS = 40,
    LOOK_MS = 100,
    SETTLE_TIMEOUTS = 12,
    SETTLE_EXTRA_MS = 20000, /* a planned failover that fails holds writes for ten seconds */
    DRIFT_MAX_PPM = 45000,   /* in either direction, so two clocks differ by just under the tenth that leases allow */
};

/* Node k is the master of shard k, and the replicas are dealt out in turns. */
static const struct shape {
    unsigned masters, nodes, min_copies;
} shapes[] = {
    {3, 6, 1}, {3, 6, 1}, {3, 6, 1}, {3, 4, 1}, {3, 7, 1}, {3, 7, 1}, {3, 6, 2}, {3, 9, 2},
    {1, 2, 1}, {1, 3, 1}, {1, 3, 2}, {1, 5, 1}, {2, 5, 1}, {2, 6, 2}, {4, 6, 1}, {5, 7, 1},
};

/* ---- What the world reports ---- */

static struct server *server_of(void *context, unsigned node)
{
    struct scene *scene = context;

    return &scene->servers[node];
}

static void first_conf(void *context, unsigned node, struct buf *out)
{
    const struct scene *scene = context;

    if (scene->regions.on)
        regions_first_conf(scene, node, out);
    else if (node < scene->layout.nodes)
        layout_conf(&scene->layout, node, out);
}

static void configure(void *context, unsigned node, struct cluster_options *options)
{
    zones_configure(context, node, &options->config);
    server_configure(server_of(context, node), options);
}

static void on_obeyed(void *context, struct sim_node *node, const struct cluster_action *a)
{
    struct scene *scene = context;

    if (scene->regions.on)
        audit_action(server_of(context, node->index), a);
    if (a->type == CLUSTER_PERSIST && a->sync)
        ledger_persisted(context, node->index, a->bytes);
    server_obey(server_of(context, node->index), a);
    if (scene->regions.on)
        standby_obey(server_of(context, node->index), a);
}

static void on_stepped(void *context, struct sim_node *node)
{
    struct server *s = server_of(context, node->index);

    cargo_save_ledger(s);
    if (s->scene->regions.on)
        standby_log_marks(s);
}

static void on_restarted(void *context, struct sim_node *node)
{
    struct server *s = server_of(context, node->index);

    identity_merge_watermarks(node->core, buf_slice(&s->peer_watermarks));
    if (s->scene->moving || s->scene->regions.on)
        cargo_load_ledger(s);
}

static void on_ticking(void *context, struct sim_node *node)
{
    server_report(server_of(context, node->index));
}

static void on_crashed(void *context, struct sim_node *node)
{
    ledger_persisted(context, node->index, buf_slice(&node->durable));
    server_crashed(server_of(context, node->index));
}

static uint64_t keys(void *context, unsigned node, slot_t slot)
{
    const struct server *s = server_of(context, node);

    if (cargo_has_slot(s->scene, slot))
        return cargo_get(s, slot).count > 0;
    return slot == s->slot && !cargo_only_marks(s) ? s->log.size : 0;
}

/* ---- Drawing a history ---- */

static void draw_settings(struct scene *scene, unsigned masters_min)
{
    const struct shape *shape = &shapes[scene_below(scene, sizeof shapes / sizeof *shapes)];

    while (shape->masters < masters_min)
        shape = &shapes[scene_below(scene, sizeof shapes / sizeof *shapes)];
    scene->layout.nodes = shape->nodes;
    scene->layout.masters = scene->layout.owners = shape->masters;
    layout_name(&scene->layout, &scene->rng);
    scene->min_copies = shape->min_copies;
    scene->node_timeout_ms = 500 + (msec_t)scene_below(scene, scene_one_in(scene, 8) ? 2500 : 1000);
    scene->lease_ms = scene->node_timeout_ms / 2 < SYNC_LEASE_MAX_MS ? scene->node_timeout_ms / 2 + 1 : SYNC_LEASE_MAX_MS;
    scene->replica_timeout_ms = 200 + (msec_t)scene_below(scene, 1000);
    scene->sync_max_ms = (msec_t)scene_below(scene, 120);
    scene->load_max_ms = (msec_t)scene_below(scene, 800);
    scene->full_coverage = scene_one_in(scene, 8);
    scene->layout.unassigned = scene->full_coverage ? 0 : SLOTS - FEW_SLOTS;
    scene->reads_when_down = scene_one_in(scene, 2);
    scene->write_one_in = 2 + (unsigned)scene_below(scene, 20);
    scene->read_one_in = 2 + (unsigned)scene_below(scene, 10);
    scene->wary_writers = scene_one_in(scene, 2);
    scene->ignores_state = scene_one_in(scene, 2);
    scene->oracle.may_turn_off = scene_one_in(scene, 4) && !scene_has_bug(scene, SERVER_BUG_MODE_OFF) && !scene->moving;
}

/* Shard 0 is synchronous from the start. The others may be asynchronous, and a replica may lack the directive (rule 18). */
static void draw_servers(struct scene *scene)
{
    unsigned synchronous = scene_has_bug(scene, SERVER_BUG_MODE_OFF) ? 0 : 1 | (unsigned)scene_below(scene, 1u << SCENE_SHARDS_MAX);

    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        struct server *s = &scene->servers[i];
        bool is_replica = layout_master(&scene->layout, i) >= 0;
        unsigned shard = is_replica ? (unsigned)layout_master(&scene->layout, i) : i;

        s->scene = scene;
        s->index = i;
        s->slot = layout_boundary(&scene->layout, shard);
        s->copy_id = scene_copy_id(scene);
        s->sync_replication = (synchronous >> shard & 1) != 0 && !(is_replica && scene_one_in(scene, 4));
        s->sync_replication |= scene->moving;
        s->no_failover = is_replica && scene->min_copies == 1 && scene_one_in(scene, 20);
    }
}

static struct world_options draw_world(struct scene *scene)
{
    struct world_options w = {.nodes = scene->layout.nodes,
                              .node_timeout_ms = scene->node_timeout_ms,
                              .replication = true,
                              .down_max_ms = 2 * scene->node_timeout_ms,
                              .clock_offset_max_ms = 400,
                              .first_conf = scene->grouping.on ? NULL : first_conf,
                              .configure = configure,
                              .verbose = scene->verbose};

    w.seed = rng_next(&scene->rng);
    w.clock_drift_max_ppm = scene_one_in(scene, 2) ? DRIFT_MAX_PPM : 1000;
    w.crash_per_million_actions = scene_one_in(scene, 3) ? (unsigned)scene_below(scene, 500) : 0;
    w.network = network_options_random(&scene->rng);
    w.network.partition_per_mille = 0;                 /* faults.c makes the partitions */
    if (w.network.delay_max_ms > scene->lease_ms / 10) /* a round trip must be well within a lease */
        w.network.delay_max_ms = scene->lease_ms / 10;
    return w;
}

static struct scene *scene_new(const struct sync_options *options)
{
    struct scene *scene = calloc(1, sizeof *scene);
    struct world_observer observer = {.obeyed = on_obeyed, .ticking = on_ticking, .crashed = on_crashed, .keys = keys, .context = scene};
    struct world_options w;

    check(scene != NULL);
    rng_seed(&scene->rng, options->seed);
    scene->verbose = options->verbose;
    scene->moving = options->moving;
    for (; scene->moving && scene->cargo.count < CARGO_SLOTS; scene->cargo.movable++)
        scene->cargo.slots[scene->cargo.count++].number = (slot_t)(CARGO_FIRST + scene->cargo.movable);
    if (scene->moving || options->regions)
        observer.stepped = on_stepped;
    observer.restarted = on_restarted;
    if (options->plant != NULL)
        scene->plant = *options->plant;
    draw_settings(scene, options->new_masters ? 3 : scene->moving ? 2 : 1);
    if (options->zones)
        zones_draw_shape(scene);
    if (options->regions)
        regions_draw_shape(scene, options);
    else if (options->group)
        grouping_draw(scene, options->sick || options->clones);
    draw_servers(scene);
    if (options->regions)
        regions_draw_data(scene);
    else if (options->group && !options->sick)
        grouping_draw_data(scene);
    faults_draw(scene, options->new_masters);
    w = draw_world(scene);
    if (options->zones)
        zones_draw_world(scene, &w);
    if (options->clones)
        clones_draw_world(scene, &w);
    if (options->regions)
        regions_draw_world(scene, &w);
    if (options->sick) {
        outbreak_draw(scene);
        w.planted_bugs = scene->plant.cluster_bugs;
        w.crash_per_million_actions = 0;
        w.network.delay_max_ms = w.network.delay_min_ms + w.network.delay_max_ms / 4;
    }
    if (scene->verbose)
        printf("%u shards on %u nodes, node timeout %lld ms, sync-min-copies %u\n", scene->layout.masters, scene->layout.nodes,
               (long long)scene->node_timeout_ms, scene->min_copies);
    checker_init(&scene->checker, scene->layout.nodes);
    scene->checker.world = world_new(&w, &observer, &scene->world);
    return scene;
}

static void scene_free(struct scene *scene)
{
    for (unsigned i = 0; i < world_node_count(scene->world); i++)
        server_fini(&scene->servers[i]);
    wire_fini(&scene->wire);
    oracle_fini(&scene->oracle);
    cargo_fini(&scene->cargo);
    ledger_fini(&scene->ledger);
    checker_fini(&scene->checker);
    world_free(scene->world);
    free(scene);
}

/* ---- Running ---- */

static void run_for(struct scene *scene, msec_t duration_ms)
{
    for (msec_t end = world_now(scene->world) + duration_ms; world_now(scene->world) < end && !scene->checker.failed;) {
        msec_t now = world_now(scene->world) + SERVER_TURN_MS;

        world_run_until(scene->world, now);
        for (unsigned i = 0; i < scene->layout.nodes; i++)
            server_turn(&scene->servers[i]);
        oracle_inspect(scene);
        if (now % FAULTS_TURN_MS == 0 && scene->faults.active)
            faults_turn(scene);
        if (scene->regions.on)
            regions_turn(scene);
        else if (now % ADMIN_TURN_MS == 0 && !scene->outbreak.checks)
            admin_turn(scene);
    }
}

/* A condition returns NULL if it holds, or else what is missing (static text). `since` is when the wait began. */
typedef const char *condition(const struct scene *scene, msec_t since);

static const char *missing(const char *what, unsigned shard)
{
    static char text[SCENE_TEXT_MAX];

    snprintf(text, sizeof text, "shard %u %s", shard, what);
    return text;
}

static const char *all_serve(const struct scene *scene, msec_t since)
{
    for (unsigned shard = 0; shard < scene->layout.masters; shard++)
        if (scene->oracle.shards[shard].served <= since)
            return missing("acknowledges no write", shard);
    return NULL;
}

static const char *set_is_complete(const struct scene *scene, unsigned shard, const struct server *master)
{
    const struct sync_view *view = &master->p.view;

    if (view->state == SYNC_OFF)
        return master->sync_replication ? missing("does not turn the mode on", shard) : NULL;
    if (view->state != SYNC_ON || !view->leading || view->changing)
        return missing("is not in sync_state:on with a stored record", shard);
    if (view->witnesses_reachable < view->record.witness_count)
        return missing("has a witness that does not answer", shard);
    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        const struct server *s = &scene->servers[i];

        if (scene_shard_of(scene, i) == (int)shard && !s->no_failover && !sync_record_has(&view->record, &s->self))
            return missing("has a replica that is no member", shard);
    }
    for (unsigned i = 0; i < view->record.member_count; i++)
        if (ledger_holder(scene, &view->record.members[i]) == NULL)
            return missing("has a member whose data is gone", shard);
    return NULL;
}

static const char *all_is_well(const struct scene *scene, msec_t since)
{
    const char *text = all_serve(scene, since);

    if (scene->grouping.on)
        return grouping_is_complete(scene, since);
    for (unsigned shard = 0; shard < scene->layout.masters && text == NULL; shard++) {
        int master = scene_master_of(scene, shard);

        text = master == NOBODY ? missing("has no master", shard) : set_is_complete(scene, shard, &scene->servers[master]);
    }
    for (unsigned i = 0; i < scene->layout.nodes && text == NULL; i++)
        if (scene->servers[i].p.master != NOBODY && scene->servers[i].p.uplink.state != UPLINK_STREAMING)
            text = "a replica has no link to its master";
    if (text == NULL && scene->moving)
        text = mover_missing(scene, since);
    return text != NULL ? text : checker_difference(&scene->checker);
}

/* A replica that was late again and again is kept out on purpose (rule 9). This is the longest time that any still has to wait. */
static msec_t backoff_left_ms(const struct scene *scene)
{
    msec_t longest_ms = 0;

    for (const struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++)
        for (unsigned i = 0; i < scene->layout.nodes && s->p.view.leading; i++) {
            msec_t left_ms = sync_backoff_until_us(&s->p.peers.backoff, &scene->servers[i].self) / 1000 - server_clock(s);

            longest_ms = left_ms > longest_ms ? left_ms : longest_ms;
        }
    return longest_ms;
}

/* Returns how long it took. */
static msec_t wait_for(struct scene *scene, const char *after, condition *holds)
{
    msec_t since = world_now(scene->world), limit = since + SETTLE_TIMEOUTS * scene->node_timeout_ms + SETTLE_EXTRA_MS;
    const char *text;

    if (holds == all_is_well)
        limit += backoff_left_ms(scene);
    while (!scene->checker.failed && (text = holds(scene, since)) != NULL) {
        if (world_now(scene->world) > limit)
            checker_fail(&scene->checker, "%lld ms after %s: %s", (long long)(limit - since), after, text);
        run_for(scene, LOOK_MS);
    }
    return world_now(scene->world) - since;
}

void history_run_for(struct scene *scene, int64_t duration_ms)
{
    run_for(scene, duration_ms);
}

void history_settle(struct scene *scene, const char *after)
{
    wait_for(scene, after, all_is_well);
}

/* With three witnesses or more, a synchronous shard that has a member to spare survives the death of any node. */
static void lose_one_more(struct scene *scene)
{
    unsigned node = (unsigned)scene_below(scene, scene->layout.nodes);
    int shard = scene_shard_of(scene, node), master = shard == NOBODY ? NOBODY : scene_master_of(scene, (unsigned)shard);
    const struct sync_view *view = master == NOBODY ? NULL : &scene->servers[master].p.view;

    if (view == NULL || view->state != SYNC_ON || view->record.witness_count < 3 || view->record.member_count <= scene->min_copies)
        return;
    scene_log(scene, node, "dies for good");
    world_lose(scene->world, node, scene_one_in(scene, 2) ? WORLD_KILLED : WORLD_POWERLESS);
    wait_for(scene, "the death of one node", all_serve);
}

static bool has_complete_copy(const struct scene *scene)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (journal_contains(&scene->servers[i].log, &scene->oracle.shards[0].shown))
            return true;
    return false;
}

/* A group must recover as long as one member is left, and before its nodes agree on the list. */
static void recover_group(struct scene *scene)
{
    run_for(scene, 2 * scene->node_timeout_ms);            /* records that are still on their way decide whether it needs a reset */
    if (!scene->faults.doomed || has_complete_copy(scene)) /* else only an outdated record can name a member that still exists */
        scene->faults.doomed = !grouping_rescue(scene) && (scene->faults.doomed || !scene->oracle.shards[0].guaranteed);
    if (!scene->faults.doomed && !scene->grouping.hasty)
        wait_for(scene, "the last fault, with differing lists", grouping_serves);
    grouping_unify_lists(scene);
}

/* A stall leaves no trace in the log, so the verbose output ends with what every node believes. */
static void print_tables(const struct scene *scene)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        const struct cluster *core = world_node(scene->world, i)->core;
        struct buf text = {0};

        if (core == NULL)
            continue;
        nodes_conf_print(core, &text);
        scene_log(scene, i, "ends with this nodes.conf:\n%.*s", (int)text.size, (const char *)text.data);
        buf_free(&text);
    }
}

static void play_faults(struct scene *scene, const struct sync_options *options)
{
    msec_t faults_ms = options->seconds != 0 ? options->seconds * (msec_t)1000 : 3000 + (msec_t)scene_below(scene, 5000);

    if (!scene_one_in(scene, 5)) /* otherwise the faults strike while the mode is being turned on */
        run_for(scene, STARTUP_DELAY_MS + 500);
    if (scene->moving) { /* a move needs two working shards */
        scene->faults.one_in *= 3;
        faults_ms *= 3;
    }
    scene->faults.active = true;
    run_for(scene, faults_ms);
}

static void play_and_recover(struct scene *scene, const struct sync_options *options, struct sync_result *result)
{
    if (options->sick) {
        outbreak_play(scene);
        result->hang_patiences = (double)scene->hang_ms / (double)scene->patience_ms;
    } else {
        play_faults(scene, options);
    }
    if (!scene->checker.failed)
        faults_end(scene);
    if (!scene->checker.failed && options->group)
        recover_group(scene);
    /* A planted bug must break safety, and a stall does not count. Only the rules of groups include some that prevent stalls. */
    if (scene->faults.doomed || (options->plant != NULL && options->plant->group_bugs == 0)) {
        run_for(scene, 4 * scene->node_timeout_ms + STARTUP_DELAY_MS);
    } else {
        result->settled_ms = wait_for(scene, "the last fault", all_is_well);
        if (!scene->checker.failed && !options->sick && scene_one_in(scene, 4))
            lose_one_more(scene);
    }
}

struct sync_result sync_history(const struct sync_options *options)
{
    struct scene *scene = scene_new(options);
    struct sync_result result = {.nodes = scene->layout.nodes};

    if (options->zones)
        zones_play(scene);
    else if (options->clones)
        clones_play(scene);
    else if (options->regions)
        episodes_play(scene);
    else
        play_and_recover(scene, options, &result);
    if (scene->checker.failed && scene->verbose)
        print_tables(scene);
    result.ok = !scene->checker.failed;
    memcpy(result.text, scene->checker.text, sizeof result.text);
    result.doomed = scene->faults.doomed;
    result.counts = scene->counts;
    result.simulated_ms = world_now(scene->world);
    result.steps = world_steps(scene->world);
    scene_free(scene);
    return result;
}
