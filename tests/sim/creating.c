/*
 * creating.c - ADDSLOTS and SET-CONFIG-EPOCH -> MEET -> all know all -> REPLICATE -> all name the replicas -> TAKEOVER
 * -> all know of it
 */
#include "creating.h"

#include "base/check.h"
#include "checker.h"
#include "cluster/model/core.h"
#include "cluster/model/node.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    NODES = 6,
    NODE_TIMEOUT_MS = 60000,
    COMMAND_MS = 1,        /* between two commands of redis-cli */
    STARTED_MAX_MS = 4000, /* the nodes run that long before */
    GIVE_UP_MS = 30000,
    FEW = 40,
    JOINED_MAX_MS = 500,
    MANY_JOINED_MAX_MS = 2500, /* a message does not name all who have joined */
    KNOWN_MAX_MS = 300, /* a tick until the first copy is there, one until it is told, one more for what overtakes it */
    PEER_BYTES_MAX = 60000, /* to each other node, in the second in which most is sent */
};

struct history {
    struct world *world;
    struct checker checker;
    unsigned nodes, masters;
    uint64_t sent[SIM_NODES_MAX], most; /* bytes of this second */
    msec_t second;
};

static const struct cluster *core(const struct history *h, unsigned i)
{
    return world_node(h->world, i)->core;
}

static void command(struct history *h, unsigned node, enum cluster_command_type type, const char *words)
{
    struct world_reply r = world_command(h->world, node, type, words);

    if (!r.ok)
        checker_fail(&h->checker, "node %u refuses '%s': %s", node, words, r.text);
    world_run_until(h->world, world_now(h->world) + COMMAND_MS);
}

/* ---- What the world tells ---- */

static void on_stepped(void *context, struct sim_node *node)
{
    struct history *h = context;
    struct world_observer o = checker_observer(&h->checker);

    o.stepped(&h->checker, node);
}

static void on_sent(void *context, struct sim_node *node, unsigned to, struct slice message)
{
    struct history *h = context;
    struct world_observer o = checker_observer(&h->checker);
    msec_t second = world_now(h->world) / 1000;

    o.sent(&h->checker, node, to, message);
    if (second != h->second)
        memset(h->sent, 0, sizeof h->sent);
    h->second = second;
    h->sent[node->index] += message.size;
    if (h->sent[node->index] > h->most)
        h->most = h->sent[node->index];
}

/* A replica has its first copy by the next tick. */
static void on_ticking(void *context, struct sim_node *node)
{
    struct history *h = context;
    const struct node *master = node->core->myself->master;
    struct cluster_replication r = {
        .master = master != NULL ? master->id : NULL, .offset = 1, .whole = true, .link_up = true};

    world_event(h->world, node->index, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
}

/* ---- What all nodes are to know ---- */

static bool all_joined(const struct history *h)
{
    for (unsigned i = 0; i < h->nodes; i++) {
        if (!core(h, i)->ok || core(h, i)->node_count != h->nodes)
            return false;
        for (unsigned n = 0; n < h->nodes; n++)
            if (node_is(core(h, i)->nodes[n], NODE_HANDSHAKE))
                return false;
    }
    return checker_difference(&h->checker) == NULL;
}

/* Every node knows each node's master, as that does, and the offset without which a replica is not shown to clients. */
static bool all_roles(const struct history *h)
{
    for (unsigned i = 0; i < h->nodes; i++) {
        for (unsigned n = 0; n < h->nodes; n++) {
            const struct node *self = core(h, n)->myself, *seen = node_find(core(h, i), self->id);

            if (seen == NULL || (seen->master == NULL) != (self->master == NULL) ||
                (self->master != NULL &&
                 (strcmp(seen->master->id, self->master->id) != 0 || (n != i && seen->repl_offset == 0))))
                return false;
        }
    }
    return all_joined(h);
}

static msec_t wait(struct history *h, bool (*known)(const struct history *h), msec_t most, const char *what)
{
    msec_t begin = world_now(h->world);

    while (!h->checker.failed && !known(h)) {
        if (world_now(h->world) - begin > GIVE_UP_MS) {
            checker_fail(&h->checker, "not all nodes know %s after %d ms", what, GIVE_UP_MS);
            return GIVE_UP_MS;
        }
        world_run_until(h->world, world_now(h->world) + 1);
    }
    if (world_now(h->world) - begin > most)
        checker_fail(&h->checker, "all nodes know %s after %lld ms, not %lld", what,
                     (long long)(world_now(h->world) - begin), (long long)most);
    return world_now(h->world) - begin;
}

/* ---- The steps ---- */

static void make(struct history *h)
{
    char words[64], ip[CLUSTER_IP_SIZE];
    unsigned port;

    for (unsigned i = 0; i < h->masters; i++) {
        snprintf(words, sizeof words, "%u %u", i * SLOTS / h->masters, (i + 1) * SLOTS / h->masters - 1);
        command(h, i, CLUSTER_CMD_ADDSLOTSRANGE, words);
    }
    for (unsigned i = 0; i < h->nodes; i++) {
        snprintf(words, sizeof words, "%u", i + 1);
        command(h, i, CLUSTER_CMD_SET_CONFIG_EPOCH, words);
    }
    world_address(0, ip, &port);
    snprintf(words, sizeof words, "%s %u", ip, port);
    for (unsigned i = 1; i < h->nodes; i++)
        command(h, i, CLUSTER_CMD_MEET, words);
}

static void replicate(struct history *h)
{
    for (unsigned i = h->masters; i < h->nodes; i++)
        command(h, i, CLUSTER_CMD_REPLICATE, core(h, i % h->masters)->myself->id);
}

struct creating_result creating_history(const struct creating_options *options)
{
    struct history *h = calloc(1, sizeof *h);
    struct creating_result result = {0};
    struct world_observer observer = {.stepped = on_stepped, .sent = on_sent, .ticking = on_ticking, .context = h};
    struct world_options w = {.seed = options->seed,
                              .nodes = options->nodes != 0 ? options->nodes : NODES,
                              .node_timeout_ms = NODE_TIMEOUT_MS,
                              .replication = true,
                              .planted_bugs = options->planted_bugs,
                              .clock_offset_max_ms = 400,
                              .network = {.delay_max_ms = 2},
                              .verbose = options->verbose};

    check(h != NULL);
    h->nodes = w.nodes;
    h->masters = (w.nodes + 1) / 2;
    checker_init(&h->checker, w.nodes);
    h->world = world_new(&w, &observer, &h->checker.world);
    world_run_until(h->world, (msec_t)rng_below(world_rng(h->world), STARTED_MAX_MS));
    make(h);
    result.joined_ms = wait(h, all_joined, h->nodes <= FEW ? JOINED_MAX_MS : MANY_JOINED_MAX_MS, "all slots");
    replicate(h);
    result.replicas_ms = wait(h, all_roles, KNOWN_MAX_MS, "the replicas");
    command(h, h->masters, CLUSTER_CMD_FAILOVER, "takeover");
    result.failover_ms = wait(h, all_roles, KNOWN_MAX_MS, "the failover");
    if (h->most > (uint64_t)PEER_BYTES_MAX * h->nodes)
        checker_fail(&h->checker, "a node has sent %llu bytes in a second", (unsigned long long)h->most);
    result.ok = !h->checker.failed;
    memcpy(result.text, h->checker.text, sizeof result.text);
    result.nodes = h->nodes;
    result.second_max = h->most;
    result.simulated_ms = world_now(h->world);
    result.steps = world_steps(h->world);
    world_free(h->world);
    checker_fini(&h->checker);
    free(h);
    return result;
}
