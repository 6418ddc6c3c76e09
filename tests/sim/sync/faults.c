/*
 * faults.c - see faults.h.
 */
#include "faults.h"

#include "admin.h"
#include "scene.h"

enum { FOLDERS_LOST_MAX = 1, NEW_MASTER_LIFE_MAX_MS = 800, FAILOVER_WEIGHT_FACTOR = 4, GROUP_WIPE_FACTOR = 6 };

static unsigned any_node(struct scene *scene)
{
    return (unsigned)scene_below(scene, scene->layout.nodes);
}

/* Short times are as likely as long ones, which go up to three node timeouts. */
static msec_t duration(struct scene *scene)
{
    return 1 + (msec_t)scene_below(scene, (uint64_t)(scene_one_in(scene, 2) ? scene->node_timeout_ms / 3 : scene->node_timeout_ms * 3));
}

/* ---- Processes and disks ---- */

static void crash(struct scene *scene, unsigned node)
{
    world_crash_for(scene->world, node, duration(scene));
}

static void freeze(struct scene *scene, unsigned node)
{
    world_freeze(scene->world, node, duration(scene));
}

static void cut_all_power(struct scene *scene, unsigned node)
{
    scene_log(scene, node, "the power fails everywhere");
    scene->blackout = true;
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        crash(scene, i);
    scene->blackout = false;
}

static void stall_disk(struct scene *scene, unsigned node)
{
    msec_t stall_ms = duration(scene);

    scene_log(scene, node, "its disk stalls for %lld ms", (long long)stall_ms);
    scene->servers[node].disk_stalled_until = world_now(scene->world) + stall_ms;
}

static bool may_lose(struct scene *scene, unsigned node, enum loss loss)
{
    if (scene->grouping.on && !grouping_may_lose(scene, node, loss))
        return false;
    if (ledger_survives_loss(scene, node, loss) && !(scene->grouping.on && grouping_depends_on(scene, node)))
        return true;
    scene->faults.doomed |= scene->faults.reckless;
    return scene->faults.reckless;
}

/* The log is empty afterwards, or shorter as after cairn-check --fix. nodes.conf stays. */
static void lose_data(struct scene *scene, unsigned node)
{
    struct server *s = &scene->servers[node];

    if (!may_lose(scene, node, LOSS_OF_DATA))
        return;
    crash(scene, node);
    server_lose_data(s, scene_one_in(scene, 2) ? 0 : scene_below(scene, s->log.size + 1));
    scene_log(scene, node, "loses all but %zu writes", s->log.size);
}

/* Replacing an asynchronous master for good can take an operator's decision, and so can the loss of half of the voters. */
static bool is_replaceable(const struct scene *scene, unsigned node)
{
    int shard = scene_shard_of(scene, node);

    return shard != NOBODY && scene->oracle.shards[shard].guaranteed && !scene->oracle.may_turn_off && scene->layout.masters >= 3 &&
           scene->faults.folders_lost < FOLDERS_LOST_MAX;
}

/* The node comes back with a new id, and the operator adds it to the cluster again. */
static void lose_folder(struct scene *scene, unsigned node)
{
    if (!(scene->grouping.on || is_replaceable(scene, node)) || !may_lose(scene, node, LOSS_OF_FOLDER))
        return;
    scene_log(scene, node, "loses its whole folder");
    scene->faults.folders_lost++;
    crash(scene, node);
    server_lose_data(&scene->servers[node], 0);
    world_wipe(scene->world, node);
    ledger_wiped(scene, node);
}

/* ---- Links ---- */

static void cut(struct scene *scene, unsigned from, unsigned to)
{
    struct network *network = world_network(scene->world);

    network->cut[from * network->nodes + to] = from != to;
}

/* Cuts the links from the nodes in the bit set `side` to the others, the links back, or both. */
static void cut_between(struct scene *scene, unsigned node, unsigned side)
{
    static const char *const directions[] = {"outgoing", "incoming", "all", "all"};
    unsigned direction = (unsigned)scene_below(scene, 4);

    if (scene_one_in(scene, 2))
        network_heal(world_network(scene->world));
    else if (scene->faults.heal_at != 0)
        scene_log(scene, node, "the earlier partition stays");
    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        for (unsigned k = 0; k < scene->layout.nodes; k++) {
            if ((side >> i & 1) == 0 || (side >> k & 1) != 0)
                continue;
            if (direction != 1)
                cut(scene, i, k);
            if (direction != 0)
                cut(scene, k, i);
        }
    }
    scene->faults.heal_at = world_now(scene->world) + duration(scene);
    scene_log(scene, node, "%s links of the nodes %#x are cut until %lld", directions[direction], side, (long long)scene->faults.heal_at);
}

static void isolate(struct scene *scene, unsigned node)
{
    cut_between(scene, node, 1u << node);
}

static void split(struct scene *scene, unsigned node)
{
    unsigned others = scene_one_in(scene, 2) ? 1u << any_node(scene) : (unsigned)scene_below(scene, 1u << scene->layout.nodes);

    cut_between(scene, node, 1u << node | others);
}

/* A replica and its master lose each other, and both still reach all other nodes. */
static void separate(struct scene *scene, unsigned node)
{
    int master = scene->servers[node].p.master;

    if (master == NOBODY)
        return;
    cut(scene, node, (unsigned)master);
    cut(scene, (unsigned)master, node);
    scene->faults.heal_at = world_now(scene->world) + duration(scene);
    scene_log(scene, node, "its links with node %d are cut until %lld", master, (long long)scene->faults.heal_at);
}

/* The cluster bus keeps working. */
static void block_replication(struct scene *scene, unsigned node)
{
    int master = scene->servers[node].p.master;
    msec_t until = world_now(scene->world) + duration(scene);

    if (master == NOBODY)
        return;
    scene_log(scene, node, "its replication link is blocked until %lld", (long long)until);
    scene->wire.channels[master][node].blocked_until = until;
    if (scene_one_in(scene, 2))
        scene->wire.channels[node][master].blocked_until = until;
}

static void close_replication(struct scene *scene, unsigned node)
{
    if (world_is_running(scene->world, node))
        replica_disconnect(&scene->servers[node]);
}

void faults_strike_at_change(struct scene *scene, unsigned node)
{
    if (scene->faults.active && scene->faults.strike_one_in != 0 && scene_one_in(scene, scene->faults.strike_one_in))
        split(scene, node);
}

void faults_on_promotion(struct scene *scene, unsigned node)
{
    struct faults *f = &scene->faults;

    if (!f->active || !f->aims_at_new_masters || scene_one_in(scene, 3))
        return;
    f->new_master = node;
    f->new_master_lost_at = world_now(scene->world) + (msec_t)scene_below(scene, NEW_MASTER_LIFE_MAX_MS);
    if (!scene_one_in(scene, 4))
        split(scene, node);
}

/* ---- The operator, who does not check whether the moment is good ---- */

static void fail_over(struct scene *scene, unsigned node)
{
    admin_command(scene, node, CLUSTER_CMD_FAILOVER, "");
}

static void force(struct scene *scene, unsigned node)
{
    admin_command(scene, node, CLUSTER_CMD_FAILOVER, "force");
}

static void take_over(struct scene *scene, unsigned node)
{
    admin_command(scene, node, CLUSTER_CMD_FAILOVER, "takeover");
}

/* The master is cut off from the node, and often from others too. The node is told to replace it at once. Leases matter most here. */
static void take_over_from_isolated(struct scene *scene, unsigned node)
{
    int master = scene->servers[node].p.master;

    if (master == NOBODY)
        return;
    if (scene_one_in(scene, 2))
        split(scene, (unsigned)master);
    else
        separate(scene, node);
    if (scene_one_in(scene, 3))
        world_restart(scene->world, node);
    admin_command(scene, node, CLUSTER_CMD_FAILOVER, scene_one_in(scene, 2) ? "takeover" : "force");
}

static void bump_epoch(struct scene *scene, unsigned node)
{
    admin_command(scene, node, CLUSTER_CMD_BUMPEPOCH, "");
}

static void change_shard(struct scene *scene, unsigned node)
{
    if (scene->servers[node].p.master != NOBODY && may_lose(scene, node, LOSS_OF_DATA))
        admin_command(scene, node, CLUSTER_CMD_REPLICATE, world_node(scene->world, any_node(scene))->id);
}

/* Takes a replica out of the cluster. The operator adds it again later. */
static void remove_node(struct scene *scene, unsigned node)
{
    if (scene->servers[node].p.master == NOBODY || !is_replaceable(scene, node) || !may_lose(scene, node, LOSS_OF_FOLDER))
        return;
    scene->faults.folders_lost++;
    admin_command(scene, node, CLUSTER_CMD_RESET, scene_one_in(scene, 2) ? "soft" : "hard");
}

static void switch_mode(struct scene *scene, unsigned node)
{
    struct server *s = &scene->servers[node];

    if (scene->oracle.may_turn_off)
        admin_set_mode(scene, node, s->p.view.state == SYNC_OFF || scene_one_in(scene, 4));
}

/* ---- The mix ---- */

static const struct fault {
    void (*strike)(struct scene *scene, unsigned node);
    unsigned weight;
    bool needs_admin; /* the operator of admin.h may have to repair it, so histories with regions leave it out */
} kinds[] = {
    {crash, 10, false},
    {freeze, 4, false},
    {cut_all_power, 1, false},
    {stall_disk, 3, false},
    {lose_data, 3, true},
    {lose_folder, 2, true},
    {isolate, 6, false},
    {split, 6, false},
    {separate, 4, false},
    {block_replication, 5, false},
    {close_replication, 3, false},
    {fail_over, 5, false},
    {force, 5, false},
    {take_over, 5, false},
    {take_over_from_isolated, 5, false},
    {bump_epoch, 2, false},
    {change_shard, 2, true},
    {remove_node, 2, true},
    {switch_mode, 12, true},
};
enum { KINDS = sizeof kinds / sizeof *kinds };
static_assert((int)KINDS <= (int)FAULT_KINDS_MAX, "a weight for each kind");

void faults_draw(struct scene *scene, bool new_masters)
{
    static const unsigned factors[] = {0, 0, 1, 1, 4};
    struct faults *f = &scene->faults;

    for (unsigned i = 0; i < KINDS; i++) {
        f->weights[i] = kinds[i].weight * factors[scene_below(scene, sizeof factors / sizeof *factors)] + (kinds[i].strike == crash);
        if (new_masters && (kinds[i].strike == force || kinds[i].strike == take_over))
            f->weights[i] += kinds[i].weight * FAILOVER_WEIGHT_FACTOR;
        if (scene->grouping.on && kinds[i].strike == lose_folder)
            f->weights[i] *= GROUP_WIPE_FACTOR;
        if (scene->regions.on && kinds[i].needs_admin)
            f->weights[i] = 0;
        f->total_weight += f->weights[i];
    }
    f->one_in = 2 + (unsigned)scene_below(scene, 12);
    f->strike_one_in = scene_one_in(scene, 2) ? 0 : 2 + (unsigned)scene_below(scene, 6);
    f->reckless = scene_one_in(scene, scene->grouping.on ? 3 : 10);
    f->aims_at_new_masters = new_masters;
}

/* Half of the faults go to the nodes that began in shard 0, so that one shard meets several in a row. */
static unsigned victim(struct scene *scene)
{
    const struct layout *l = &scene->layout;

    return scene_one_in(scene, 2) ? any_node(scene) : (unsigned)scene_below(scene, (l->nodes + l->masters - 1) / l->masters) * l->masters;
}

void faults_turn(struct scene *scene)
{
    struct faults *f = &scene->faults;
    unsigned draw, kind = 0;

    if (f->heal_at != 0 && world_now(scene->world) >= f->heal_at) {
        network_heal(world_network(scene->world));
        f->heal_at = 0;
    }
    if (f->new_master_lost_at != 0 && world_now(scene->world) >= f->new_master_lost_at) {
        f->new_master_lost_at = 0;
        scene->counts.faults++;
        (scene_one_in(scene, 4) ? lose_data : lose_folder)(scene, f->new_master);
    }
    if (!scene_one_in(scene, f->one_in))
        return;
    for (draw = (unsigned)scene_below(scene, f->total_weight); draw >= f->weights[kind]; kind++)
        draw -= f->weights[kind];
    scene->counts.faults++;
    kinds[kind].strike(scene, victim(scene));
}

void faults_end(struct scene *scene)
{
    scene->faults.active = false;
    world_calm(scene->world);
}
