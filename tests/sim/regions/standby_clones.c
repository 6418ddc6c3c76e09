/*
 * standby_clones.c - see standby_clones.h. The nodes are production, the standby, and a clone of each standby node, in this order.
 */
#include "standby_clones.h"

#include <stdio.h>

#include "../sync/admin.h"
#include "../sync/scene.h"
#include "cluster/identity/identity.h"
#include "cluster/model/node.h"
#include "conditions.h"

enum { ROUNDS = 4, VERDICT_MS = 4000, SETTLE_MS = 60000 };

struct cloning {
    struct scene *scene;
    const struct generation *production;
    unsigned first_standby, first_clone, count;
};

void standby_clones_draw_world(struct scene *scene, struct world_options *w)
{
    for (unsigned original = scene->regions.first_far; original < scene->layout.nodes; original++, w->nodes++) {
        scene->servers[w->nodes] = (struct server){.scene = scene, .index = w->nodes, .sync_replication = scene->regions.is_synchronous};
        scene->grouping.lists[w->nodes] = scene->grouping.wanted;
    }
}

static void copy_buf(struct buf *to, const struct buf *from)
{
    buf_clear(to);
    buf_append_slice(to, buf_slice(from));
}

/* In a group, the clone gets a list with production and the other clones. */
static void copy_machine(const struct cloning *k, unsigned original)
{
    struct scene *scene = k->scene;
    const unsigned clone = original + k->count;
    const struct server *from = &scene->servers[original];
    struct server *to = &scene->servers[clone];

    scene_log(scene, clone, "is a clone of node %u", original);
    copy_buf(&world_node(scene->world, clone)->durable, &world_node(scene->world, original)->durable);
    copy_buf(&to->peer_watermarks, &from->peer_watermarks);
    copy_buf(&to->ledger_file, &from->ledger_file);
    journal_extend(&to->log, &from->log, from->log.synced);
    to->log.synced = from->log.synced;
    to->log_generation = from->log_generation;
    to->copy_id = from->copy_id;
    to->slot = from->slot;
    to->has_snapshot = true;
    memcpy(to->source, from->source, sizeof to->source);
    scene->regions.audit.saved[clone] = scene->regions.audit.saved[original];
    scene->grouping.lists[clone] = ((1U << k->first_standby) - 1) | ((1U << k->count) - 1) << k->first_clone;
    scene->grouping.witnesses |= (scene->grouping.witnesses >> original & 1) << clone;
}

static void connect_clones(const struct cloning *k, bool to_production, bool to_standby)
{
    struct network *network = world_network(k->scene->world);

    scene_log(k->scene, k->first_clone, "the clones reach production: %d, the standby: %d", to_production, to_standby);
    for (unsigned clone = k->first_clone; clone < k->first_clone + k->count; clone++)
        for (unsigned i = 0; i < k->first_clone; i++)
            network->cut[clone * network->nodes + i] = network->cut[i * network->nodes + clone] =
                !(i < k->first_standby ? to_production : to_standby);
}

static unsigned any_clone(const struct cloning *k)
{
    return k->first_clone + (unsigned)scene_below(k->scene, k->count);
}

/* The nodes.conf of a cluster's clone has the addresses of the originals. */
static void introduce_clones(const struct cloning *k)
{
    char ip[CLUSTER_IP_SIZE], words[2 * CLUSTER_IP_SIZE];
    unsigned port;

    for (unsigned to = k->first_clone; to < k->first_clone + k->count && !k->scene->grouping.on; to++) {
        world_address(to, ip, &port);
        snprintf(words, sizeof words, "%s %u", ip, port);
        for (unsigned from = k->first_clone; from < k->first_clone + k->count; from++)
            if (from != to)
                admin_command(k->scene, from, CLUSTER_CMD_MEET, words);
    }
}

/* Some restart first, and then find themselves at the address in their nodes.conf. */
static void try_promotion(const struct cloning *k)
{
    struct scene *scene = k->scene;

    for (unsigned clone = k->first_clone; clone < k->first_clone + k->count; clone++)
        if (scene_one_in(scene, 3))
            world_restart(scene->world, clone);
    history_run_for(scene, (msec_t)scene_below(scene, VERDICT_MS));
    regions_command(scene, any_clone(k), (struct promotion_event){.op = PROMOTION_PROMOTE});
    conditions_await(scene, "PROMOTE on a clone", SETTLE_MS, conditions_idle);
    scene->counts.faults++;
}

/* The rules of standby_clones.h. */
static void check_production(const struct cloning *k)
{
    struct scene *scene = k->scene;

    history_run_for(scene, VERDICT_MS + scene->node_timeout_ms);
    for (unsigned i = 0; i < k->first_clone; i++) {
        if (scene->regions.audit.saved[i] != k->production)
            checker_fail(&scene->checker, "promoted clones of the standby have demoted node %u", i);
        if (server_is_up(&scene->servers[i]) && identity_status(server_core(&scene->servers[i])) != IDENTITY_STATUS_OK)
            checker_fail(&scene->checker, "clones of the standby have displaced node %u", i);
    }
    if (scene->regions.audit.newest != k->production)
        checker_fail(&scene->checker, "clones of the standby are promoted without FORCE");
    conditions_await(scene, "a promotion of clones was tried", SETTLE_MS, conditions_serving);
}

void standby_clones_play(struct scene *scene)
{
    const struct cloning k = {scene, scene->regions.audit.newest, scene->regions.first_far, scene->layout.nodes, regions_size(scene, 1)};

    for (unsigned original = k.first_standby; original < k.first_clone; original++) {
        copy_machine(&k, original);
        history_run_for(scene, (msec_t)scene_below(scene, CLUSTER_TICK_MS));
    }
    history_run_for(scene, (msec_t)scene_below(scene, VERDICT_MS));
    scene->layout.nodes += k.count;
    for (unsigned round = 0; round < ROUNDS && !scene->checker.failed; round++) {
        const bool to_production = scene_one_in(scene, 4), to_standby = scene_one_in(scene, 4);

        connect_clones(&k, to_production, to_standby);
        for (unsigned clone = k.first_clone; clone < scene->layout.nodes && round == 0; clone++)
            world_restart(scene->world, clone);
        introduce_clones(&k);
        history_run_for(scene, (msec_t)scene_below(scene, VERDICT_MS + 2 * (uint64_t)scene->node_timeout_ms));
        try_promotion(&k);
    }
    if (scene_one_in(scene, 2)) /* production cannot tell the clones from a standby that has moved then */
        for (unsigned original = k.first_standby; original < k.first_clone; original++)
            turmoil_lose(scene, original);
    connect_clones(&k, true, true);
    check_production(&k);
}
