/*
 * clones.c - see clones.h. Every episode begins in a settled state.
 */
#include "clones.h"

#include "admin.h"
#include "cluster/identity/identity.h"
#include "cluster/model/node.h"
#include "scene.h"

enum { EPISODES = 4, VERDICT_MS = 4000, STANDSTILL_MS = 16000 };

/* A machine's disk. */
struct snapshot {
    struct buf nodes_conf;
    struct server server; /* it owns the log */
};

void clones_draw_world(struct scene *scene, struct world_options *w)
{
    scene->servers[w->nodes] = (struct server){.scene = scene, .index = w->nodes};
    scene->grouping.lists[w->nodes++] = scene->grouping.wanted;
    for (unsigned i = 0; i < w->nodes; i++) {
        scene->servers[i].sync_replication = true;
        scene->servers[i].no_failover = false;
    }
    w->crash_per_million_actions = 0;
}

static void run_up_to(struct scene *scene, msec_t limit_ms)
{
    history_run_for(scene, (msec_t)scene_below(scene, (uint64_t)limit_ms));
}

static void stop(struct scene *scene, unsigned node)
{
    if (server_is_up(&scene->servers[node]))
        world_lose(scene->world, node, scene_one_in(scene, 2) ? WORLD_KILLED : WORLD_POWERLESS);
}

static unsigned other_than(struct scene *scene, unsigned node)
{
    return (node + 1 + (unsigned)scene_below(scene, scene->layout.nodes - 1)) % scene->layout.nodes;
}

/* ---- Snapshots ---- */

static void take_snapshot(struct scene *scene, unsigned node, struct snapshot *out)
{
    const struct server *s = &scene->servers[node];

    scene_log(scene, node, "has a snapshot taken at position %zu", s->log.synced);
    *out = (struct snapshot){.server = *s};
    out->server.log = (struct journal){0};
    journal_extend(&out->server.log, &s->log, s->log.synced);
    out->server.log.synced = s->log.synced;
    buf_append_slice(&out->nodes_conf, buf_slice(&world_node(scene->world, node)->durable));
}

/* Gives the snapshot to a machine that is down. */
static void install(struct scene *scene, unsigned node, struct snapshot *snapshot)
{
    struct server *s = &scene->servers[node];
    struct sim_node *machine = world_node(scene->world, node);

    scene_log(scene, node, "gets the snapshot");
    buf_free(&machine->durable);
    machine->durable = snapshot->nodes_conf;
    journal_fini(&s->log);
    s->log = snapshot->server.log;
    s->log_generation = snapshot->server.log_generation;
    s->copy_id = snapshot->server.copy_id;
    s->slot = snapshot->server.slot;
    s->history = 0;
    buf_clear(&s->peer_watermarks);
    memcpy(s->source, snapshot->server.source, sizeof s->source);
    s->has_snapshot = true;
    scene->oracle.promises[node] = (struct version){0};
}

/* Something that changes the node's nodes.conf: it restarts, or its shard or another one gets a new master. */
static void change_roles(struct scene *scene, unsigned node)
{
    const unsigned candidate = scene_one_in(scene, 2) ? node : other_than(scene, node);

    if (scene->servers[candidate].p.master != NOBODY)
        admin_command(scene, candidate, CLUSTER_CMD_FAILOVER, "");
    else
        world_restart(scene->world, candidate);
    history_run_for(scene, scene->node_timeout_ms);
    history_settle(scene, "a change of roles");
    history_run_for(scene, VERDICT_MS);
}

/* ---- Episodes ---- */

static void play_clone(struct scene *scene, unsigned original)
{
    const unsigned clone = scene->layout.nodes, peer = other_than(scene, original);
    const struct server *s = &scene->servers[original];
    struct network *network = world_network(scene->world);
    struct snapshot snapshot;
    struct sync_view before;

    take_snapshot(scene, original, &snapshot);
    if (scene_one_in(scene, 3))
        change_roles(scene, original);
    if (scene_one_in(scene, 2))
        run_up_to(scene, 2 * scene->node_timeout_ms);
    install(scene, clone, &snapshot);
    network->cut[clone * network->nodes + original] = network->cut[original * network->nodes + clone] = scene_one_in(scene, 2);
    if (scene_one_in(scene, 4) && scene->servers[peer].p.master != NOBODY)
        world_restart(scene->world, peer);
    before = s->p.view;
    scene->layout.nodes++;
    world_restart(scene->world, clone);
    history_run_for(scene, VERDICT_MS);
    if (scene->grouping.on) { /* at an unlisted address, it waits until it reaches its original */
        network_heal(network);
        history_run_for(scene, VERDICT_MS);
    }
    if (identity_status(server_core(s)) != IDENTITY_STATUS_OK || !sync_member_equal(&before.self, &s->self) ||
        before.term != s->p.view.term)
        checker_fail(&scene->checker, "a clone has displaced node %u", original);
    if (strcmp(scene->servers[clone].self.node, s->self.node) == 0 &&
        identity_status(server_core(&scene->servers[clone])) != IDENTITY_STATUS_COPY)
        checker_fail(&scene->checker, "the clone of node %u keeps its ID", original);
    stop(scene, clone);
    ledger_persisted(scene, clone, slice_of("", 0));
    scene->layout.nodes--;
    network_heal(network);
}

/* The clone takes the place of the paused replica, whose link stays open. If it reaches only the master, it may never be confirmed. */
static void play_paused_original(struct scene *scene, unsigned original)
{
    const unsigned clone = scene->layout.nodes;
    const msec_t pause_ms = scene->node_timeout_ms + (msec_t)scene_below(scene, 2 * (uint64_t)VERDICT_MS);
    const int master = scene->servers[original].p.master;
    const bool reaches_only_master = scene_one_in(scene, 2);
    struct network *network = world_network(scene->world);
    struct snapshot snapshot;

    if (master == NOBODY)
        return;
    take_snapshot(scene, original, &snapshot);
    world_freeze(scene->world, original, pause_ms + CLUSTER_TICK_MS);
    scene->servers[original].has_snapshot = true; /* its directory is now the older one */
    install(scene, clone, &snapshot);
    for (unsigned i = 0; i < clone && reaches_only_master; i++)
        network->cut[clone * network->nodes + i] = network->cut[i * network->nodes + clone] = (int)i != master;
    scene->layout.nodes++;
    world_restart(scene->world, clone);
    history_run_for(scene, pause_ms);
    stop(scene, clone);
    ledger_persisted(scene, clone, slice_of("", 0));
    scene->layout.nodes--;
    network_heal(network);
}

static void start_all(struct scene *scene, msec_t pause_ms)
{
    const unsigned first = (unsigned)scene_below(scene, scene->layout.nodes);

    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        const unsigned node = (first + i) % scene->layout.nodes;

        if (server_is_up(&scene->servers[node]))
            continue;
        world_restart(scene->world, node);
        run_up_to(scene, pause_ms);
    }
}

/* All other nodes may be down too. So may a replica's master, for longer, if the others have had the time to hear of its writes. */
static void play_rollback(struct scene *scene, unsigned node)
{
    const struct server *s = &scene->servers[node];
    struct snapshot snapshot;

    if (s->p.view.record.member_count < 2)
        return;
    take_snapshot(scene, node, &snapshot);
    if (scene_one_in(scene, 2) && s->p.view.record.witness_count >= 3)
        change_roles(scene, node);
    run_up_to(scene, scene->node_timeout_ms / 2);
    if (s->p.master != NOBODY && scene->layout.nodes > 2 && scene_one_in(scene, 2)) {
        history_run_for(scene, VERDICT_MS + scene->node_timeout_ms);
        stop(scene, (unsigned)s->p.master);
        stop(scene, node);
        install(scene, node, &snapshot);
        world_restart(scene->world, node);
        history_run_for(scene, VERDICT_MS + 3 * scene->node_timeout_ms);
    } else {
        const bool is_blackout = scene_one_in(scene, 3);

        for (unsigned i = 0; i < scene->layout.nodes; i++)
            if (i == node || is_blackout)
                stop(scene, i);
        install(scene, node, &snapshot);
        run_up_to(scene, scene->node_timeout_ms * (scene_one_in(scene, 3) ? 3 : 1));
    }
    start_all(scene, CLUSTER_TICK_MS);
}

/*
 * A master is rolled back by writes that no PING has reported. Its replicas may have restarted, and so have forgotten its commits. They
 * answer once, and then stand still for longer than a handover takes.
 */
static void play_failed_handover(struct scene *scene, unsigned node)
{
    const struct server *s = &scene->servers[node];
    const bool restarts_replicas = !scene_one_in(scene, 3);
    bool is_replica[SCENE_NODES_MAX] = {false};
    struct snapshot snapshot;

    if (s->p.master != NOBODY || s->p.view.record.member_count < 2)
        return;
    take_snapshot(scene, node, &snapshot);
    run_up_to(scene, 3 * CLUSTER_TICK_MS);
    stop(scene, node);
    install(scene, node, &snapshot);
    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        is_replica[i] = scene->servers[i].p.master == (int)node;
        if (is_replica[i] && restarts_replicas)
            world_restart(scene->world, i);
    }
    history_run_for(scene, 2 * CLUSTER_TICK_MS);
    world_restart(scene->world, node);
    for (msec_t waited_ms = 0; waited_ms < VERDICT_MS && !identity_is_behind(server_core(s)); waited_ms += SERVER_TURN_MS)
        history_run_for(scene, SERVER_TURN_MS);
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (is_replica[i])
            world_freeze(scene->world, i, STANDSTILL_MS);
    history_run_for(scene, VERDICT_MS);
    if (scene_one_in(scene, 2))
        world_restart(scene->world, node);
    history_run_for(scene, STANDSTILL_MS - VERDICT_MS);
}

static void play_move(struct scene *scene, unsigned node)
{
    stop(scene, node);
    if (!scene->grouping.on) /* a group would need a new list */
        world_exchange_addresses(scene->world, node, scene->layout.nodes);
    run_up_to(scene, scene->node_timeout_ms);
    world_restart(scene->world, node);
}

/* The machine gets its real disk back at the end, so that the history can settle. */
static void play_only_id(struct scene *scene, unsigned node)
{
    struct server *s = &scene->servers[node];
    const struct cluster *witness = server_core(&scene->servers[other_than(scene, node)]);
    struct snapshot real, empty = {.server.copy_id = rng_next(world_rng(scene->world))};

    if (s->p.master != NOBODY || s->p.view.record.member_count <= scene->min_copies || s->p.view.record.witness_count < 3)
        return;
    stop(scene, node);
    take_snapshot(scene, node, &real);
    buf_append_format(&empty.nodes_conf, "%s :0@0 myself,master - 0 0 0 connected\nvars currentEpoch 0 lastVoteEpoch 0\n", s->self.node);
    install(scene, node, &empty);
    run_up_to(scene, scene->node_timeout_ms);
    world_restart(scene->world, node);
    history_run_for(scene, VERDICT_MS + 4 * scene->node_timeout_ms);
    if (node_is_voter(node_find(witness, s->self.node)))
        checker_fail(&scene->checker, "node %u has nothing but its ID, and has not been replaced", node);
    stop(scene, node);
    install(scene, node, &real);
    world_restart(scene->world, node);
}

/* Each remembers a life of the other that the present one has not had. The others stand still, so neither is confirmed before they meet. */
static void play_mutual_doubt(struct scene *scene, unsigned node)
{
    const unsigned pair[] = {node, other_than(scene, node)};

    if (scene->layout.nodes < 5)
        return;
    for (unsigned i = 0; i < 2; i++) {
        const struct server *other = &scene->servers[pair[1 - i]];

        node_find(server_core(&scene->servers[pair[i]]), other->self.node)->identity.highest.version += VERDICT_MS;
        (void)world_command(scene->world, pair[i], CLUSTER_CMD_SAVECONFIG, "");
        scene->servers[pair[i]].has_snapshot = true;
    }
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (i == pair[0] || i == pair[1])
            stop(scene, i);
        else
            world_freeze(scene->world, i, 5 * CLUSTER_TICK_MS);
    start_all(scene, CLUSTER_TICK_MS);
}

struct episode {
    const char *name;
    void (*play)(struct scene *scene, unsigned node);
};

static void play_episode(struct scene *scene, const struct episode *episode)
{
    const unsigned node = (unsigned)scene_below(scene, scene->layout.nodes);

    if (scene->checker.failed)
        return;
    scene_log(scene, node, "the next episode is %s", episode->name);
    scene->counts.faults++;
    episode->play(scene, node);
    history_settle(scene, episode->name);
    history_run_for(scene, VERDICT_MS);
    scene->servers[node].has_snapshot = false;
}

void clones_play(struct scene *scene)
{
    static const struct episode only_id = {"a start with only the ID", play_only_id}, mutual_doubt = {"mutual doubt", play_mutual_doubt};
    static const struct episode episodes[] = {
        {"a clone", play_clone},
        {"a clone", play_clone},
        {"a rollback", play_rollback},
        {"a rollback", play_rollback},
        {"a move", play_move},
        {"a clone of a paused replica", play_paused_original},
        {"a failed handover", play_failed_handover},
    };

    world_calm(scene->world);
    stop(scene, scene->layout.nodes);
    history_settle(scene, "the start");
    history_run_for(scene, VERDICT_MS);
    for (unsigned i = 0; i < EPISODES; i++)
        play_episode(scene, &episodes[scene_below(scene, sizeof episodes / sizeof *episodes)]);
    play_episode(scene, scene->grouping.on ? &mutual_doubt : &only_id);
}
