/*
 * admin.c - see admin.h.
 */
#include "admin.h"

#include "cluster/model/core.h"
#include "cluster/model/node.h"
#include "scene.h"

#include <stdio.h>

void admin_command(struct scene *scene, unsigned node, enum cluster_command_type type, const char *words)
{
    static const char *const names[] = {
        [CLUSTER_CMD_MEET] = "MEET",           [CLUSTER_CMD_FORGET] = "FORGET",       [CLUSTER_CMD_RESET] = "RESET",
        [CLUSTER_CMD_BUMPEPOCH] = "BUMPEPOCH", [CLUSTER_CMD_REPLICATE] = "REPLICATE", [CLUSTER_CMD_FAILOVER] = "FAILOVER",
    };
    struct world_reply reply;

    if (scene->grouping.on && type == CLUSTER_CMD_FAILOVER)
        grouping_fail_over(scene, node);
    if (scene->grouping.on || !world_is_running(scene->world, node))
        return;
    scene_log(scene, node, "CLUSTER %s %s", names[type], words);
    reply = world_command(scene->world, node, type, words);
    if (reply.answered && !reply.ok)
        scene_log(scene, node, "%s", reply.text);
    else if (type == CLUSTER_CMD_FAILOVER && strcmp(words, "takeover") == 0)
        scene->faults.had_takeover = true;
}

void admin_set_mode(struct scene *scene, unsigned node, bool on)
{
    struct server *s = &scene->servers[node];
    struct cluster_config config = s->p.config;

    if (!world_is_running(scene->world, node))
        return;
    scene_log(scene, node, "CONFIG SET sync-replication %s", on ? "yes" : "no");
    s->p.config.sync_replication = config.sync_replication = on;
    if (!world_event(scene->world, node, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &config}))
        return;
    s->sync_replication = on;
    if (!on)
        server_ask(s, (struct sync_event){.type = SYNC_EVENT_TURN_OFF});
}

static bool every_shard_has_a_master(const struct scene *scene)
{
    for (unsigned shard = 0; shard < scene->layout.masters; shard++)
        if (scene_master_of(scene, shard) == NOBODY)
            return false;
    return true;
}

static bool masters_have_forgotten(const struct scene *scene, const char *id)
{
    for (unsigned shard = 0; shard < scene->layout.masters; shard++) {
        int master = scene_master_of(scene, shard);

        if (master == NOBODY || node_find(world_node(scene->world, (unsigned)master)->core, id) != NULL)
            return false;
    }
    return true;
}

/*
 * FORGET spreads to all nodes, unless those that have got it restart first. A master is forgotten only after it has been replaced, or its
 * slots would be left without an owner.
 */
static void forget_one_that_is_gone(struct scene *scene, unsigned node)
{
    const struct cluster *core = world_node(scene->world, node)->core;
    char id[CLUSTER_ID_SIZE + 1];

    for (size_t i = 1; i < core->node_count; i++) {
        const struct node *n = core->nodes[i];

        if (node_is(n, NODE_HANDSHAKE) || n == core->myself->master || scene_node_named(scene, n->id) != NOBODY)
            continue;
        if (n->slot_count > 0 && (scene->faults.active || !masters_have_forgotten(scene, n->id)))
            continue;
        memcpy(id, n->id, sizeof id);
        if (every_shard_has_a_master(scene))
            admin_command(scene, node, CLUSTER_CMD_FORGET, id);
        return;
    }
}

static void meet_one_that_is_unknown(struct scene *scene, unsigned node)
{
    const struct cluster *core = world_node(scene->world, node)->core;
    unsigned first = (unsigned)scene_below(scene, scene->layout.nodes), port;
    char ip[CLUSTER_IP_SIZE], words[CLUSTER_IP_SIZE + 16];

    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        unsigned other = (first + i) % scene->layout.nodes;

        if (!world_is_running(scene->world, other) || node_find(core, world_node(scene->world, other)->id) != NULL)
            continue;
        world_address(other, ip, &port);
        snprintf(words, sizeof words, "%s %u", ip, port);
        admin_command(scene, node, CLUSTER_CMD_MEET, words);
        return;
    }
}

/* Such a master has every acknowledged write, so its replica can be spared. */
static bool has_serving_master(const struct scene *scene, unsigned replica)
{
    int master = scene->servers[replica].p.master;
    const struct process *p = master == NOBODY ? NULL : &scene->servers[master].p;

    return p != NULL && scene->servers[replica].p.uplink.state == UPLINK_STREAMING && (p->view.leading || p->view.state == SYNC_OFF);
}

/*
 * An asynchronous master keeps its keys if it is replaced by a node that it did not know as its replica (update.c, rule 4). It cannot
 * become a replica until the operator has moved or deleted them.
 */
static void empty_former_master(struct scene *scene, unsigned node)
{
    const struct cluster *core = world_node(scene->world, node)->core;
    struct server *s = &scene->servers[node];

    if (!scene->faults.active && !scene->moving && s->p.view.state == SYNC_OFF && node_is_master(core->myself) &&
        core->myself->slot_count == 0 && core->importing_count > 0 && s->log.size > 0 && every_shard_has_a_master(scene))
        server_empty(s);
}

/* A node without a shard goes to the smallest one. A replica goes there only if that shard cannot commit without it. */
static void place(struct scene *scene, unsigned node)
{
    unsigned sizes[SCENE_SHARDS_MAX] = {0}, smallest = 0;
    const struct node *myself = world_node(scene->world, node)->core->myself;
    int own = scene_shard_of(scene, node), master;
    bool is_stray = own == NOBODY && (node_is_master(myself) || myself->master == NULL || !scene->faults.active), is_spare;

    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (scene_shard_of(scene, i) != NOBODY)
            sizes[scene_shard_of(scene, i)]++;
    for (unsigned shard = 1; shard < scene->layout.masters; shard++)
        smallest = sizes[shard] < sizes[smallest] ? shard : smallest;
    is_spare = own != NOBODY && !node_is_master(myself) && sizes[own] > scene->min_copies && sizes[smallest] < scene->min_copies &&
               !scene->faults.active;
    master = scene_master_of(scene, smallest);
    if (master != NOBODY && (is_stray || (is_spare && has_serving_master(scene, node))))
        admin_command(scene, node, CLUSTER_CMD_REPLICATE, world_node(scene->world, (unsigned)master)->id);
}

/* FORGET fails on a replica of the forgotten node. If that replica has no record, nothing tells it who has the slots now. */
static void move_orphan(struct scene *scene, unsigned node)
{
    const struct node *gone = world_node(scene->world, node)->core->myself->master;
    int shard = scene_shard_of(scene, node), master = shard == NOBODY ? NOBODY : scene_master_of(scene, (unsigned)shard);

    if (scene->faults.active || scene->servers[node].p.view.state != SYNC_OFF || gone == NULL || master == NOBODY)
        return;
    if (scene_node_named(scene, gone->id) == NOBODY && node_find(world_node(scene->world, (unsigned)master)->core, gone->id) == NULL)
        admin_command(scene, node, CLUSTER_CMD_REPLICATE, world_node(scene->world, (unsigned)master)->id);
}

/* An asynchronous master that has lost data waits for the operator if the replica that has the data may not take over (cluster.md H4). */
static void accept_loss(struct scene *scene, unsigned node)
{
    if (scene->faults.active || scene->servers[node].p.view.state != SYNC_OFF || !cluster_data_lost(world_node(scene->world, node)->core))
        return;
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (scene->servers[i].p.master == (int)node && scene->servers[i].no_failover)
            admin_command(scene, node, CLUSTER_CMD_FAILOVER, "takeover");
}

void admin_turn(struct scene *scene)
{
    static void (*const chores[])(struct scene *, unsigned) = {
        forget_one_that_is_gone, meet_one_that_is_unknown, empty_former_master, place, move_orphan, accept_loss,
    };

    if (scene->grouping.on) {
        grouping_turn(scene);
        return;
    }
    for (unsigned node = 0; node < scene->layout.nodes; node++)
        for (size_t i = 0; i < sizeof chores / sizeof *chores && world_is_running(scene->world, node); i++)
            chores[i](scene, node);
}
