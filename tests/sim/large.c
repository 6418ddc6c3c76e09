/*
 * large.c - creation, rest, the loss of masters, their return, a partition, its end.
 *
 * Half of the nodes are masters. The lost machines fall silent and the partition drops all packets, so that no closed connection helps.
 */
#include "large.h"

#include "cluster/bus/bus_state.h"
#include "cluster/model/core.h"
#include "cluster/model/node.h"
#include "fleet.h"

#include <stdio.h>

enum {
    NODE_TIMEOUT_MS = 5000,
    SETTLED_TIMEOUTS = 3,
    CHECK_MS = 2000, /* redis-cli pauses and asks all nodes before it assigns the replicas */
    LOST_PART = 10,
    REST_MESSAGES_PER_PEER = 3, /* that a node may send in one node timeout, on average, from REST_NODES_MIN nodes on */
    REST_NODES_MIN = 100,
};

static const struct cluster *core_of(const struct fleet *f, unsigned node)
{
    return world_node(f->world, node)->core;
}

static void command(struct fleet *f, unsigned node, enum cluster_command_type type, const char *words)
{
    struct world_reply r = world_command(f->world, node, type, words);

    if (!r.ok)
        checker_fail(&f->checker, "node %u refuses '%s': %s", node, words, r.text);
}

static void report(struct fleet *f, const char *stage, double timeouts)
{
    printf("%u nodes, %s: settled after %.2f node timeouts\n", f->layout.nodes, stage, timeouts);
    fflush(stdout);
    if (timeouts > SETTLED_TIMEOUTS)
        checker_fail(&f->checker, "%s: settled after %.2f node timeouts, not %d", stage, timeouts, SETTLED_TIMEOUTS);
}

static void settle(struct fleet *f, const char *stage, fleet_condition *holds)
{
    if (!f->checker.failed)
        report(f, stage, fleet_wait(f, stage, holds));
}

/* ---- Creation, as redis-cli --cluster create does it ---- */

static bool all_know_all(const struct fleet *f)
{
    for (unsigned i = 0; i < f->layout.nodes; i++)
        if (!core_of(f, i)->ok || core_of(f, i)->node_count != f->layout.nodes)
            return false;
    for (unsigned i = f->layout.masters; i < f->layout.nodes; i++)
        if (node_find(core_of(f, i), world_node(f->world, (unsigned)layout_master(&f->layout, i))->id) == NULL)
            return false;
    return true;
}

static void create(struct fleet *f)
{
    const struct layout *l = &f->layout;
    char words[CLUSTER_IP_SIZE + 16], ip[CLUSTER_IP_SIZE];
    unsigned port;
    msec_t begin = world_now(f->world);

    for (unsigned i = 0; i < l->nodes; i++) {
        snprintf(words, sizeof words, "%u %u", layout_boundary(l, i), layout_boundary(l, i + 1) - 1u);
        if (i < l->masters)
            command(f, i, CLUSTER_CMD_ADDSLOTSRANGE, words);
        snprintf(words, sizeof words, "%u", i + 1);
        command(f, i, CLUSTER_CMD_SET_CONFIG_EPOCH, words);
    }
    world_address(0, ip, &port);
    snprintf(words, sizeof words, "%s %u", ip, port);
    for (unsigned i = 1; i < l->nodes; i++)
        command(f, i, CLUSTER_CMD_MEET, words);
    (void)fleet_wait(f, "joining", all_know_all);
    fleet_run(f, CHECK_MS);
    for (unsigned i = l->masters; i < l->nodes; i++)
        command(f, i, CLUSTER_CMD_REPLICATE, world_node(f->world, (unsigned)layout_master(l, i))->id);
    (void)fleet_wait(f, "creation", fleet_is_whole);
    report(f, "creation", (double)(world_now(f->world) - begin) / (double)f->node_timeout_ms);
}

/* ---- The later stages ---- */

static void rest(struct fleet *f)
{
    double nodes = f->layout.nodes, seconds = (double)f->node_timeout_ms / 1000;

    fleet_run(f, f->node_timeout_ms / 2);
    f->messages = f->bytes = 0;
    fleet_run(f, f->node_timeout_ms);
    printf("%u nodes, at rest: each sends %.0f messages/s, %.0f kB/s\n", f->layout.nodes, (double)f->messages / nodes / seconds,
           (double)f->bytes / nodes / seconds / 1000);
    if (nodes >= REST_NODES_MIN && (double)f->messages > REST_MESSAGES_PER_PEER * nodes * nodes)
        checker_fail(&f->checker, "at rest a node sends more than %d messages per peer and node timeout", REST_MESSAGES_PER_PEER);
}

static void lose_masters(struct fleet *f)
{
    for (unsigned i = 0; i < f->layout.nodes / LOST_PART; i++) {
        f->away[i] = true;
        world_lose(f->world, i, WORLD_POWERLESS);
    }
    settle(f, "loss of masters", fleet_serves);
    memset(f->away, 0, sizeof f->away);
    world_calm(f->world);
    settle(f, "their return", fleet_is_whole);
}

/* Masters of some shards and replicas of others are cut off until they have been replaced, and for one more node timeout. */
static void partition(struct fleet *f)
{
    unsigned each = f->layout.nodes / LOST_PART / 2;

    for (unsigned i = 0; i < each; i++)
        f->away[f->layout.masters - 1 - i] = f->away[f->layout.nodes - 1 - each - i] = true;
    network_split(world_network(f->world), f->away);
    settle(f, "partition", fleet_serves);
    fleet_run(f, f->node_timeout_ms);
    memset(f->away, 0, sizeof f->away);
    network_heal(world_network(f->world));
    settle(f, "healed partition", fleet_is_whole);
}

struct failover_result large_history(const struct failover_options *o)
{
    static void (*const stages[])(struct fleet *) = {create, rest, lose_masters, partition};
    unsigned nodes = o->nodes != 0 ? o->nodes : WORLD_NODES_MAX;
    struct fleet *f = fleet_new(&(struct fleet_options){.seed = o->seed,
                                                        .nodes = nodes,
                                                        .masters = nodes / 2,
                                                        .node_timeout_ms = o->node_timeout_ms != 0 ? o->node_timeout_ms : NODE_TIMEOUT_MS,
                                                        .redis_percent = o->redis_percent,
                                                        .verbose = o->verbose});
    struct failover_result result;

    for (size_t i = 0; i < sizeof stages / sizeof stages[0] && !f->checker.failed; i++)
        stages[i](f);
    result = fleet_result(f);
    fleet_free(f);
    return result;
}
