/*
 * cmd_hotkeys.c - HOTKEYS, with the arguments, errors and replies of Redis 8.6. server/run/hot_keys.c counts.
 */
#include "cluster/routing.h"
#include "server/cluster/cluster_service.h"
#include "server/cmd/common/args.h"
#include "server/cmd/common/help.h"
#include "server/node/node.h"
#include "server/run/command.h"
#include "server/run/hot_keys.h"

enum { COUNT_DEFAULT = 10, DURATION_S_MAX = 1000000 };

static const struct metric {
    const char *name;
    uint64_t unit; /* of the reply */
    const char *sampled, *selected, *all, *keys;
} metrics[HOT_METRICS] = {
    [HOT_CPU_NS] = {"CPU", 1000, "sampled-commands-selected-slots-us", "all-commands-selected-slots-us", "all-commands-all-slots-us",
                    "by-cpu-time-us"},
    [HOT_NET_BYTES] = {"NET", 1, "net-bytes-sampled-commands-selected-slots", "net-bytes-all-commands-selected-slots",
                       "net-bytes-all-commands-all-slots", "by-net-bytes"},
};

/* The slots of this node's shard; all without a cluster. */
static void own_slots(struct call *c, bool out[SLOTS])
{
    struct cluster_service *service = node_cluster(c->node);
    const struct cluster_map *map = service != NULL ? cluster_service_map(service) : NULL;

    for (unsigned slot = 0; slot < SLOTS; slot++)
        out[slot] = map == NULL || routing_in_my_shard(map, (slot_t)slot);
    if (map != NULL)
        cluster_service_map_done(service);
}

/* ---- START: each parser moves *at past its words ---- */

static enum err parse_number(struct call *c, size_t *at, int64_t most, const char *error, int64_t *out)
{
    TRY(arg_at_least(c, (*at)++, 1, error, out));
    return *out <= most ? OK : reply_error(c, "ERR %s", error);
}

static enum err parse_metrics(struct call *c, size_t *at, struct hot_options *o)
{
    int64_t count;

    if (*at + 1 >= c->argc || !slice_is(c->argv[(*at)++], "METRICS"))
        return reply_error(c, "ERR METRICS parameter is required");
    TRY(parse_number(c, at, HOT_METRICS, "METRICS count must be > 0 and <= 2", &count));
    if ((size_t)count > c->argc - *at)
        return reply_error(c, "ERR METRICS count does not match number of metric types provided");
    for (; count > 0; count--, ++*at)
        for (size_t m = 0; m < HOT_METRICS; m++) {
            if (!slice_is(c->argv[*at], metrics[m].name))
                continue;
            if (o->metrics[m])
                return reply_error(c, "ERR METRICS %s defined more than once!", metrics[m].name);
            o->metrics[m] = true;
        }
    if (!o->metrics[HOT_CPU_NS] && !o->metrics[HOT_NET_BYTES])
        return reply_error(c, "ERR METRICS no valid metrics passed. Supported: CPU|NET");
    return OK;
}

static enum err parse_slots(struct call *c, size_t *at, struct hot_options *o)
{
    bool own[SLOTS];
    int64_t count;

    if (node_cluster(c->node) == NULL)
        return reply_error(c, "ERR SLOTS parameter cannot be used in non-cluster mode");
    if (o->some_slots)
        return reply_error(c, "ERR SLOTS parameter already specified");
    o->some_slots = true;
    TRY(parse_number(c, at, SLOTS, "SLOTS count must be between 1 and 16384", &count));
    if ((size_t)count > c->argc - *at)
        return reply_error(c, "ERR not enough slot numbers provided");
    own_slots(c, own);
    for (; count > 0; count--, ++*at) {
        int64_t slot;

        TRY(arg_slot(c, *at, &slot));
        if (!own[slot])
            return reply_error(c, "ERR slot %d not handled by this node", (int)slot);
        if (o->slots[slot])
            return reply_error(c, "ERR duplicate slot number");
        o->slots[slot] = true;
    }
    return OK;
}

static enum err start(struct call *c)
{
    struct hot_options o = {.count = 0};
    int64_t count = COUNT_DEFAULT, seconds = 0, sample = 1;
    size_t at = 2;

    TRY(parse_metrics(c, &at, &o));
    while (at < c->argc) {
        struct slice option = c->argv[at++];

        if (at == c->argc)
            return reply_syntax(c);
        if (slice_is(option, "COUNT"))
            TRY(parse_number(c, &at, HOT_KEYS_MAX, "COUNT must be between 1 and 64", &count));
        else if (slice_is(option, "DURATION"))
            TRY(parse_number(c, &at, DURATION_S_MAX, "DURATION must be between 1 and 1000000", &seconds));
        else if (slice_is(option, "SAMPLE"))
            TRY(parse_number(c, &at, INT32_MAX, "SAMPLE ratio must be positive", &sample));
        else if (slice_is(option, "SLOTS"))
            TRY(parse_slots(c, &at, &o));
        else
            return reply_syntax(c);
    }
    o.count = (size_t)count;
    o.duration_ms = seconds * 1000;
    o.sample = (uint64_t)sample;
    return hot_keys_start(node_hot_keys(c->node), &o) ? reply_ok(c) : reply_error(c, "ERR hotkey tracking session already in progress");
}

/* ---- GET: each part returns how many fields it has written ---- */

static size_t field(struct call *c, const char *name, uint64_t value)
{
    (void)reply_bulk_str(c, name);
    (void)reply_int(c, (int64_t)value);
    return 1;
}

static size_t slots_field(struct call *c, const bool slots[SLOTS])
{
    size_t ranges = 0, mark;

    (void)reply_bulk_str(c, "selected-slots");
    mark = reply_defer(c);
    for (int64_t last = 0; last < SLOTS; last++) {
        int64_t first = last;

        if (!slots[first])
            continue;
        while (last + 1 < SLOTS && slots[last + 1])
            last++;
        (void)reply_array(c, first < last ? 2 : 1);
        (void)reply_int(c, first);
        if (first < last)
            (void)reply_int(c, last);
        ranges++;
    }
    reply_defer_array(c, mark, ranges);
    return 1;
}

static size_t sum_fields(struct call *c, const struct hot_report *r)
{
    size_t count = 0;

    for (size_t m = 0; m < HOT_METRICS; m++) {
        if (r->options.some_slots && r->options.sample > 1)
            count += field(c, metrics[m].sampled, r->by[m].sampled / metrics[m].unit);
        if (r->options.some_slots)
            count += field(c, metrics[m].selected, r->by[m].selected / metrics[m].unit);
        count += field(c, metrics[m].all, r->by[m].all / metrics[m].unit);
    }
    count += field(c, "collection-start-time-unix-ms", (uint64_t)r->began_ms);
    count += field(c, "collection-duration-ms", (uint64_t)r->duration_ms);
    if (r->options.metrics[HOT_CPU_NS]) {
        count += field(c, "total-cpu-time-user-ms", (uint64_t)r->user_ms);
        count += field(c, "total-cpu-time-sys-ms", (uint64_t)r->system_ms);
    }
    if (r->options.metrics[HOT_NET_BYTES])
        count += field(c, "total-net-bytes", r->by[HOT_NET_BYTES].sampled);
    return count;
}

static size_t keys_field(struct call *c, const struct metric *metric, const struct hot_ranking *ranking)
{
    (void)reply_bulk_str(c, metric->keys);
    (void)reply_array(c, 2 * ranking->count);
    for (size_t i = 0; i < ranking->count; i++) {
        (void)reply_bulk(c, buf_slice(&ranking->keys[i].name));
        (void)reply_int(c, (int64_t)(ranking->keys[i].cost / metric->unit));
    }
    return 1;
}

static enum err get(struct call *c)
{
    struct hot_report *r = hot_report_new(node_hot_keys(c->node));
    size_t count, mark;

    if (r == NULL)
        return reply_null(c);
    if (!r->options.some_slots)
        own_slots(c, r->options.slots);
    (void)reply_array(c, 1);
    mark = reply_defer(c);
    count = field(c, "tracking-active", r->active);
    count += field(c, "sample-ratio", r->options.sample);
    count += slots_field(c, r->options.slots);
    count += sum_fields(c, r);
    for (size_t m = 0; m < HOT_METRICS; m++)
        if (r->options.metrics[m])
            count += keys_field(c, &metrics[m], &r->by[m]);
    reply_defer_map(c, mark, count);
    hot_report_free(r);
    return OK;
}

/* ---- The others ---- */

static enum err stop(struct call *c)
{
    return hot_keys_stop(node_hot_keys(c->node)) ? reply_ok(c) : reply_null(c);
}

static enum err reset(struct call *c)
{
    if (!hot_keys_reset(node_hot_keys(c->node)))
        return reply_error(c, "ERR hotkey tracking session in progress, stop tracking first");
    return reply_ok(c);
}

static enum err help(struct call *c)
{
    static const char *const lines[] = {
        "START METRICS <count> [CPU] [NET] [COUNT <keys>] [DURATION <seconds>] [SAMPLE <ratio>] [SLOTS <count> <slot> ...]",
        "    Record which keys cost most processor time or traffic. By default: 10 keys, until STOP, every command, all slots.",
        "STOP",
        "    End the recording and keep its result.",
        "GET",
        "    Return the result so far.",
        "RESET",
        "    Forget the result of a recording that has ended.",
        NULL,
    };

    return reply_help(c, lines);
}

enum { QUICK = COMMAND_NO_TXN | COMMAND_ALONE };

static const struct command_binding rows[] = {
    {"hotkeys|get", get, QUICK},
    {"hotkeys|help", help, QUICK},
    {"hotkeys|reset", reset, QUICK},
    {"hotkeys|start", start, QUICK},
    {"hotkeys|stop", stop, QUICK},
};

const struct command_table cmd_hotkeys_table = COMMAND_TABLE(rows);
