/*
 * cmd_cluster_slots.c - CLUSTER about slots and the keys in them: what this node's working set holds, whoever owns the slot.
 */
#include <stdlib.h>

#include "base/hash.h"
#include "base/num.h"
#include "cluster/report.h"
#include "engine/set/set.h"
#include "server/cluster/cluster_service.h"
#include "server/cmd/cluster/cmd_cluster_priv.h"
#include "server/cmd/common/args.h"
#include "server/run/command.h"
#include "server/run/execute.h"
#include "server/run/slot_usage.h"

/* ---- One slot ---- */

static enum err cluster_keyslot(struct call *c)
{
    NEEDS_CLUSTER(c);
    return reply_int(c, hash_slot(c->argv[2]));
}

static enum err cluster_countkeysinslot(struct call *c)
{
    uint64_t keys;
    int64_t slot;

    NEEDS_CLUSTER(c);
    if (!num_parse_i64(c->argv[2], &slot))
        return ERR_NOT_INTEGER;
    if (slot < 0 || slot >= SLOTS)
        return reply_error(c, "ERR Invalid slot");
    if (c->executor->may_wait)
        keys = set_slot_keys(node_set(c->node), 0, (slot_t)slot);
    else if (!set_slot_keys_soon(node_set(c->node), 0, (slot_t)slot, &keys))
        return ERR_BUSY;
    return reply_int(c, (int64_t)keys);
}

struct taker {
    struct call *c;
    size_t count;
};

static void take_key(void *context, const struct obj *o)
{
    struct taker *t = context;

    (void)reply_bulk(t->c, obj_key(o));
    t->count++;
}

static enum err cluster_getkeysinslot(struct call *c)
{
    int64_t slot, most;
    struct taker t = {.c = c};
    size_t mark;

    NEEDS_CLUSTER(c);
    if (!num_parse_i64(c->argv[2], &slot) || !num_parse_i64(c->argv[3], &most))
        return ERR_NOT_INTEGER;
    if (slot < 0 || slot >= SLOTS || most < 0)
        return reply_error(c, "ERR Invalid slot or number of keys");
    mark = reply_defer(c);
    TRY(set_slot_some(node_set(c->node), 0, (slot_t)slot, (size_t)most, take_key, &t));
    reply_defer_array(c, mark, t.count);
    return OK;
}

/* ---- CLUSTER SLOT-STATS ---- */

enum metric { METRIC_KEYS, METRIC_CPU, METRIC_IN, METRIC_OUT, METRIC_MEMORY, METRICS };

static const char *const metric_names[METRICS] = {"key-count", "cpu-usec", "network-bytes-in", "network-bytes-out", "memory-bytes"};

struct slot_figures {
    slot_t slot;
    uint64_t values[METRICS];
};

struct stats {
    bool mine[SLOTS];
};

static void read_mine(void *context, struct cluster *core)
{
    struct stats *stats = context;

    for (unsigned slot = 0; slot < SLOTS; slot++)
        stats->mine[slot] = report_slot_is_mine(core, (slot_t)slot);
}

/* Only keys are counted without cluster-slot-stats-enabled. */
static size_t metrics_shown(const struct call *c)
{
    return slot_usage_on(node_slot_usage(c->node)) ? METRICS : METRIC_CPU;
}

static void figures_read(const struct call *c, slot_t slot, struct slot_figures *out)
{
    struct set_slot_figures held;
    struct slot_cost cost;

    set_slot_figures(node_set(c->node), 0, slot, &held);
    slot_usage_get(node_slot_usage(c->node), slot, &cost);
    *out = (struct slot_figures){slot, {held.keys, cost.cpu_ns / 1000, cost.bytes_in, cost.bytes_out}};
}

/* It walks the slots' objects. */
static void memory_read(const struct call *c, struct slot_figures *slots, size_t count)
{
    for (size_t i = 0; i < count && metrics_shown(c) > METRIC_MEMORY; i++)
        slots[i].values[METRIC_MEMORY] = set_slot_memory_bytes(node_set(c->node), 0, slots[i].slot);
}

static enum err stats_reply(struct call *c, const struct slot_figures *slots, size_t count)
{
    size_t metrics = metrics_shown(c);

    (void)reply_array(c, count);
    for (size_t i = 0; i < count; i++) {
        (void)reply_array(c, 2);
        (void)reply_int(c, slots[i].slot);
        (void)reply_map(c, metrics);
        for (size_t k = 0; k < metrics; k++) {
            (void)reply_bulk_str(c, metric_names[k]);
            (void)reply_int(c, (int64_t)slots[i].values[k]);
        }
    }
    return OK;
}

struct stats_request {
    int64_t first, last, limit;
    bool ranged, ascending;
    size_t metric;
};

static int by_metric(const void *a, const void *b, void *request)
{
    const struct slot_figures *x = a, *y = b;
    const struct stats_request *r = request;
    uint64_t of_x = x->values[r->metric], of_y = y->values[r->metric];

    if (of_x != of_y)
        return (of_x < of_y) == r->ascending ? -1 : 1;
    return (int)x->slot - (int)y->slot;
}

/* SLOTSRANGE a b | ORDERBY metric [LIMIT n] [ASC|DESC] */
static enum err stats_parse(struct call *c, struct stats_request *r)
{
    bool limited = false, ordered = false;

    *r = (struct stats_request){.last = SLOTS - 1, .limit = SLOTS};
    if (slice_is(c->argv[2], "slotsrange") && c->argc == 5) {
        r->ranged = true;
        TRY(arg_slot(c, 3, &r->first));
        TRY(arg_slot(c, 4, &r->last));
        if (r->first > r->last)
            return reply_error(c, "ERR Start slot number %d is greater than end slot number %d", (int)r->first, (int)r->last);
        return OK;
    }
    if (!slice_is(c->argv[2], "orderby") || c->argc < 4)
        return reply_syntax(c);
    while (r->metric < metrics_shown(c) && !slice_is(c->argv[3], metric_names[r->metric]))
        r->metric++;
    if (r->metric >= metrics_shown(c))
        return reply_error(c, "ERR Unrecognized sort metric for ORDERBY.");
    for (size_t i = 4; i < c->argc; i++) {
        if (slice_is(c->argv[i], "limit") && i + 1 < c->argc) {
            if (limited)
                return reply_error(c, "ERR Multiple filters of the same type are disallowed.");
            limited = true;
            if (!num_parse_i64(c->argv[++i], &r->limit) || r->limit < 1 || r->limit > SLOTS)
                return reply_error(c, "ERR Limit has to lie in between 1 and 16384 (maximum number of slots).");
        } else if (slice_is(c->argv[i], "asc") || slice_is(c->argv[i], "desc")) {
            if (ordered)
                return reply_error(c, "ERR Multiple filters of the same type are disallowed.");
            ordered = true;
            r->ascending = slice_is(c->argv[i], "asc");
        } else {
            return reply_syntax(c);
        }
    }
    return OK;
}

static enum err cluster_slot_stats(struct call *c)
{
    struct stats_request r;
    struct stats *stats;
    struct slot_figures *slots;
    size_t count = 0;
    enum err e;

    NEEDS_CLUSTER(c);
    TRY(stats_parse(c, &r));
    stats = calloc(1, sizeof *stats);
    slots = calloc(SLOTS, sizeof *slots);
    if (stats == NULL || slots == NULL) {
        free(stats);
        free(slots);
        return ERR_NO_MEMORY;
    }
    cluster_service_read(service(c), read_mine, stats);
    for (int64_t slot = r.first; slot <= r.last; slot++)
        if (stats->mine[slot])
            figures_read(c, (slot_t)slot, &slots[count++]);
    if (r.metric == METRIC_MEMORY)
        memory_read(c, slots, count);
    if (!r.ranged) {
        qsort_r(slots, count, sizeof *slots, by_metric, &r);
        if (count > (size_t)r.limit)
            count = (size_t)r.limit;
    }
    if (r.metric != METRIC_MEMORY)
        memory_read(c, slots, count);
    e = stats_reply(c, slots, count);
    free(stats);
    free(slots);
    return e;
}

static const struct command_binding rows[] = {
    {"cluster|countkeysinslot", cluster_countkeysinslot, COMMAND_NO_TXN | COMMAND_WALKS},
    {"cluster|getkeysinslot", cluster_getkeysinslot, COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_WALKS},
    {"cluster|keyslot", cluster_keyslot, QUICK},
    {"cluster|slot-stats", cluster_slot_stats, WAITS | COMMAND_WALKS},
};

const struct command_table cmd_cluster_slots_table = COMMAND_TABLE(rows);
