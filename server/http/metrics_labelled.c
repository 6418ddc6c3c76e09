/*
 * metrics_labelled.c - Cairn's metrics with labels: by command, database, replica, node, move.
 */
#include <stdio.h>
#include <sys/statvfs.h>

#include "base/num.h"
#include "cluster/routing.h"
#include "engine/set/set.h"
#include "engine/store/store.h"
#include "persistence/wal.h"
#include "server/cluster/cluster_service.h"
#include "server/http/metric.h"
#include "server/migration/move.h"
#include "server/node/node.h"
#include "server/run/stats.h"

/* ---- The node ---- */

static void info_label(struct scrape *s, const char *name, const char *field)
{
    struct slice value = {0};

    (void)fields_find(&s->info, field, &value);
    sample_label(s, name, value);
}

static void node_info(struct scrape *s)
{
    sample_begin(s, "");
    info_label(s, "version", "cairn_version");
    info_label(s, "redis_version", "redis_version");
    info_label(s, "mode", "redis_mode");
    info_label(s, "role", "role");
    info_label(s, "fsync", "wal_fsync");
    sample_end_count(s, 1);
}

static void sync_state(struct scrape *s)
{
    static const char *const states[] = {"off", "starting", "on", "stopping", "stalled"};
    struct slice value;

    if (!fields_find(&s->info, "sync_state", &value))
        return;
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        sample_begin(s, "");
        sample_label(s, "state", slice_str(states[i]));
        sample_end_count(s, slice_is(value, states[i]));
    }
}

static void certificate_lifetimes(struct scrape *s)
{
    static const struct {
        const char *label, *serial, *seconds;
    } certificates[] = {
        {"server", "tls_server_cert_serial", "tls_server_cert_expires_in_seconds"},
        {"client", "tls_client_cert_serial", "tls_client_cert_expires_in_seconds"},
        {"ca", "tls_ca_cert_serial", "tls_ca_cert_expires_in_seconds"},
    };

    for (size_t i = 0; i < sizeof certificates / sizeof certificates[0]; i++) {
        struct slice serial, text;
        double seconds;

        if (!fields_find(&s->info, certificates[i].serial, &serial) || slice_is(serial, "none") ||
            !fields_find(&s->info, certificates[i].seconds, &text) || !field_number(text, &seconds))
            continue;
        sample_begin(s, "");
        sample_label(s, "certificate", slice_str(certificates[i].label));
        sample_end(s, seconds);
    }
}

/* The disk that the data are on. */
static void disk_size(struct scrape *s, bool free_only)
{
    struct statvfs v;

    if (statvfs(node_dir(s->node), &v) != 0)
        return;
    sample_begin(s, "");
    sample_end_count(s, (uint64_t)(free_only ? v.f_bavail : v.f_blocks) * v.f_frsize);
}

static void disk_free(struct scrape *s)
{
    disk_size(s, true);
}

static void disk_whole(struct scrape *s)
{
    disk_size(s, false);
}

/* ---- Commands ---- */

/* Bounds of histograms are powers of two, in ns: 1 us, 2 us .. 8.6 s. The buckets that are counted end there, too. */
enum { BOUND_FIRST = 10, BOUND_LAST = 33 };

static void command_duration(struct scrape *s)
{
    for (size_t i = 0; i < s->command_count; i++) {
        const struct stats_command *c = &s->commands[i].stats;
        struct slice name = slice_str(s->commands[i].name);
        uint64_t sum = 0;
        size_t bucket = 0;

        for (int power = BOUND_FIRST; power <= BOUND_LAST; power++) {
            char text[NUM_TEXT_MAX];

            while (bucket < STATS_BUCKETS && stats_bucket_ns(bucket) < UINT64_C(1) << power)
                sum += c->buckets[bucket++];
            sample_begin(s, "_bucket");
            sample_label(s, "command", name);
            sample_label(s, "le", slice_of(text, num_format_double(text, (double)(UINT64_C(1) << power) / 1e9)));
            sample_end_count(s, sum);
        }
        while (bucket < STATS_BUCKETS)
            sum += c->buckets[bucket++];
        sample_begin(s, "_bucket");
        sample_label(s, "command", name);
        sample_label(s, "le", SLICE_LITERAL("+Inf"));
        sample_end_count(s, sum);
        sample_begin(s, "_sum");
        sample_label(s, "command", name);
        sample_end(s, (double)c->duration_ns / 1e9);
        sample_begin(s, "_count");
        sample_label(s, "command", name);
        sample_end_count(s, sum);
    }
}

static void command_failures(struct scrape *s)
{
    for (size_t i = 0; i < s->command_count; i++) {
        const struct command_figures *c = &s->commands[i];
        const uint64_t counts[] = {c->stats.failed, c->stats.rejected};
        static const char *const reasons[] = {"failed", "rejected"};

        for (size_t k = 0; k < 2; k++) {
            if (counts[k] == 0)
                continue;
            sample_begin(s, "");
            sample_label(s, "command", slice_str(c->name));
            sample_label(s, "reason", slice_str(reasons[k]));
            sample_end_count(s, counts[k]);
        }
    }
}

static void error_sample(void *context, struct slice code, uint64_t count)
{
    struct scrape *s = context;

    sample_begin(s, "");
    sample_label(s, "code", code);
    sample_end_count(s, count);
}

static void errors(struct scrape *s)
{
    stats_each(node_stats(s->node), error_sample, s);
}

/* ---- The log ---- */

static void log_sync(struct scrape *s)
{
    enum { BOUND_FIRST_US = 6, BOUND_LAST_US = WAL_SYNC_BUCKETS - 2 }; /* powers of two: 64 us .. 4.2 s */
    struct wal_figures f;
    uint64_t sum = 0;

    wal_figures(node_wal(s->node), &f);
    for (int i = 0; i <= BOUND_LAST_US; i++) {
        char text[NUM_TEXT_MAX];

        sum += f.sync_buckets[i];
        if (i < BOUND_FIRST_US)
            continue;
        sample_begin(s, "_bucket");
        sample_label(s, "le", slice_of(text, num_format_double(text, (double)(1u << i) / 1e6)));
        sample_end_count(s, sum);
    }
    sum += f.sync_buckets[WAL_SYNC_BUCKETS - 1];
    sample_begin(s, "_bucket");
    sample_label(s, "le", SLICE_LITERAL("+Inf"));
    sample_end_count(s, sum);
    sample_begin(s, "_sum");
    sample_end(s, (double)f.sync_us / 1e6);
    sample_begin(s, "_count");
    sample_end_count(s, sum);
}

/* ---- Databases ---- */

static void by_database(struct scrape *s, uint64_t (*figure)(struct set *set, unsigned db))
{
    for (unsigned db = 0; db < node_databases(s->node); db++) {
        char text[NUM_TEXT_MAX];

        if (db > 0 && set_keys_shown(node_set(s->node), db) == 0)
            continue;
        sample_begin(s, "");
        sample_label(s, "db", slice_of(text, num_format_u64(text, db)));
        sample_end_count(s, figure(node_set(s->node), db));
    }
}

static void keys(struct scrape *s)
{
    by_database(s, set_keys_shown);
}

static void keys_expiring(struct scrape *s)
{
    by_database(s, set_expires_shown);
}

/* ---- Replicas: INFO's lines slave0, slave1 ... ---- */

static bool replica_begin(struct scrape *s, unsigned number, struct slice *line)
{
    char field[32], address[128];
    struct slice ip, port;

    snprintf(field, sizeof field, "slave%u", number);
    if (!fields_find(&s->info, field, line))
        return false;
    ip = field_part(*line, "ip");
    port = field_part(*line, "port");
    snprintf(address, sizeof address, "%.*s:%.*s", (int)ip.size, (const char *)ip.data, (int)port.size, (const char *)port.data);
    sample_begin(s, "");
    sample_label(s, "replica", slice_str(address));
    return true;
}

static void replica_online(struct scrape *s)
{
    struct slice line;

    for (unsigned i = 0; replica_begin(s, i, &line); i++)
        sample_end_count(s, slice_is(field_part(line, "state"), "online"));
}

static void replica_lag_bytes(struct scrape *s)
{
    struct slice line, end = {0};
    uint64_t tail = 0, offset;

    if (fields_find(&s->info, "master_repl_offset", &end))
        (void)num_parse_u64(end, &tail);
    for (unsigned i = 0; replica_begin(s, i, &line); i++) {
        offset = tail;
        (void)num_parse_u64(field_part(line, "offset"), &offset);
        sample_end_count(s, tail > offset ? tail - offset : 0);
    }
}

static void replica_silence(struct scrape *s)
{
    struct slice line;

    for (unsigned i = 0; replica_begin(s, i, &line); i++) {
        double lag = 0;

        (void)field_number(field_part(line, "lag"), &lag);
        sample_end(s, lag);
    }
}

/* ---- The cluster as this node sees it ---- */

static void each_node(struct scrape *s, uint64_t (*figure)(const struct cluster_map *map, size_t node))
{
    struct cluster_service *service = node_cluster(s->node);
    const struct cluster_map *map;

    if (service == NULL)
        return;
    map = cluster_service_map(service);
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        const struct routing_node *n = &map->nodes[i];
        char address[CLUSTER_IP_SIZE + 8];

        snprintf(address, sizeof address, strchr(n->ip, ':') != NULL ? "[%s]:%u" : "%s:%u", n->ip,
                 n->port != 0 ? n->port : n->tls_port);
        sample_begin(s, "");
        sample_label(s, "node", slice_str(n->id));
        sample_label(s, "address", slice_str(address));
        sample_label(s, "role", slice_str(n->replica ? "slave" : "master"));
        sample_end_count(s, figure(map, i));
    }
    cluster_service_map_done(service);
}

static uint64_t is_up(const struct cluster_map *map, size_t node)
{
    return !map->nodes[node].failed;
}

static uint64_t slots_of(const struct cluster_map *map, size_t node)
{
    uint64_t count = 0;

    for (unsigned slot = 0; slot < SLOTS; slot++)
        count += map->owner[slot] == node;
    return count;
}

static void cluster_node_up(struct scrape *s)
{
    each_node(s, is_up);
}

static void cluster_node_slots(struct scrape *s)
{
    each_node(s, slots_of);
}

/* ---- Slots on their way, by CLUSTER MIGRATESLOTS ---- */

static void each_direction(struct scrape *s, size_t figure)
{
    static const char *const directions[] = {"out", "in"};
    struct moves_figures f;

    for (unsigned in = 0; in < 2 && node_moves(s->node) != NULL; in++) {
        moves_figures(node_moves(s->node), in == 1, &f);
        sample_begin(s, "");
        sample_label(s, "direction", slice_str(directions[in]));
        sample_end_count(s, ((const uint64_t[]){f.running, f.keys, f.keys_expected, f.bytes})[figure]);
    }
}

static void moves_running(struct scrape *s)
{
    each_direction(s, 0);
}

static void moves_keys(struct scrape *s)
{
    each_direction(s, 1);
}

static void moves_keys_expected(struct scrape *s)
{
    each_direction(s, 2);
}

static void moves_bytes(struct scrape *s)
{
    each_direction(s, 3);
}

/* ---- RocksDB's levels ---- */

static void each_level(struct scrape *s, bool bytes)
{
    struct store_level levels[STORE_LEVELS];

    store_levels(node_store(s->node), levels);
    for (unsigned i = 0; i < STORE_LEVELS; i++) {
        char text[NUM_TEXT_MAX];

        sample_begin(s, "");
        sample_label(s, "level", slice_of(text, num_format_u64(text, i)));
        sample_end_count(s, bytes ? levels[i].bytes : levels[i].files);
    }
}

static void level_files(struct scrape *s)
{
    each_level(s, false);
}

static void level_bytes(struct scrape *s)
{
    each_level(s, true);
}

#define W(name, type, write, help) {"cairn_" name, type, NULL, 1, write, help}

const struct metric metrics_labelled[] = {
    W("node_info", METRIC_GAUGE, node_info, "Always 1. The labels describe the node."),
    W("sync_state", METRIC_GAUGE, sync_state, "1 for the current state of synchronous replication, and 0 for the other states."),
    W("certificate_expires_in_seconds", METRIC_GAUGE, certificate_lifetimes, "Time until a loaded TLS certificate expires, or 0 after it."),
    W("disk_free_bytes", METRIC_GAUGE, disk_free, "Free space on the disk of the data directory."),
    W("disk_bytes", METRIC_GAUGE, disk_whole, "Size of the disk of the data directory."),
    W("command_duration_seconds", METRIC_HISTOGRAM, command_duration, "Execution time of commands."),
    W("command_failures_total", METRIC_COUNTER, command_failures,
      "Commands that returned an error (failed) or were refused before they ran (rejected)."),
    W("log_sync_duration_seconds", METRIC_HISTOGRAM, log_sync, "Duration of log syncs."),
    W("errors_total", METRIC_COUNTER, errors, "Error replies by error prefix."),
    W("keys", METRIC_GAUGE, keys, "Keys in each database."),
    W("keys_expiring", METRIC_GAUGE, keys_expiring, "Keys with an expiry time in each database."),
    W("replica_online", METRIC_GAUGE, replica_online, "1 if the replica is online, and 0 while it waits for or receives a full sync."),
    W("replica_lag_bytes", METRIC_GAUGE, replica_lag_bytes, "Bytes of the replication stream that the replica has not acknowledged."),
    W("replica_silence_seconds", METRIC_GAUGE, replica_silence, "Time since the replica's last acknowledgement."),
    W("cluster_node_up", METRIC_GAUGE, cluster_node_up, "For each known node: 0 if the cluster has marked it as failed, otherwise 1."),
    W("cluster_node_slots", METRIC_GAUGE, cluster_node_slots, "For each known node: the slots that it owns."),
    W("slot_moves_running", METRIC_GAUGE, moves_running, "Running atomic slot migrations, outgoing and incoming."),
    W("slot_moves_keys", METRIC_GAUGE, moves_keys, "Keys moved so far by the running slot migrations."),
    W("slot_moves_keys_expected", METRIC_GAUGE, moves_keys_expected, "Total keys that the running slot migrations have to move."),
    W("slot_moves_bytes", METRIC_GAUGE, moves_bytes, "Bytes moved so far by the running slot migrations."),
    W("store_level_files", METRIC_GAUGE, level_files, "Number of RocksDB files by level."),
    W("store_level_bytes", METRIC_GAUGE, level_bytes, "Size of the RocksDB files by level."),
};
const size_t metrics_labelled_count = sizeof metrics_labelled / sizeof metrics_labelled[0];
