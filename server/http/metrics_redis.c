/*
 * metrics_redis.c - the names and labels that dashboards and alerts for redis_exporter ask for.
 *
 * Those whose form `promtool check metrics` objects to are left out, but for none that such a dashboard needs.
 */
#include <stdio.h>

#include "base/num.h"
#include "server/http/metric.h"
#include "server/node/node.h"
#include "server/run/stats.h"
#include "server/stat/slowlog.h"
#include "server/stat/watch.h"

/* ---- With labels ---- */

static void up(struct scrape *s)
{
    sample_begin(s, "");
    sample_end_count(s, !node_loading(s->node, NULL));
}

static void instance_info(struct scrape *s)
{
    static const char *const names[] = {"redis_version", "redis_build_id", "redis_mode", "os", "process_id", "run_id", "tcp_port",
                                        "maxmemory_policy", "role", "master_replid"};

    sample_begin(s, "");
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct slice value = {0};

        (void)fields_find(&s->info, names[i], &value);
        sample_label(s, names[i], value);
    }
    sample_end_count(s, 1);
}

static void start_time(struct scrape *s)
{
    struct slice uptime;
    uint64_t seconds;

    if (!fields_find(&s->info, "uptime_in_seconds", &uptime) || !num_parse_u64(uptime, &seconds))
        return;
    sample_begin(s, "");
    sample_end_count(s, (uint64_t)node_now(s->node) / 1000 - seconds);
}

static void by_command(struct scrape *s, double (*figure)(const struct stats_command *c))
{
    for (size_t i = 0; i < s->command_count; i++) {
        sample_begin(s, "");
        sample_label(s, "cmd", slice_str(s->commands[i].name));
        sample_end(s, figure(&s->commands[i].stats));
    }
}

#define BY_COMMAND(name, value)                                \
    static double name##_of(const struct stats_command *c)     \
    {                                                          \
        return (double)(value);                                \
    }                                                          \
    static void name(struct scrape *s)                         \
    {                                                          \
        by_command(s, name##_of);                              \
    }
BY_COMMAND(calls, c->calls)
BY_COMMAND(seconds, (double)c->duration_ns / 1e9)
BY_COMMAND(failed, c->failed)
BY_COMMAND(rejected, c->rejected)

static void error_sample(void *context, struct slice code, uint64_t count)
{
    struct scrape *s = context;

    sample_begin(s, "");
    sample_label(s, "err", code);
    sample_end_count(s, count);
}

static void errors(struct scrape *s)
{
    stats_each(node_stats(s->node), error_sample, s);
}

static void by_database(struct scrape *s, uint64_t (*figure)(struct set *set, unsigned db))
{
    for (unsigned db = 0; db < node_databases(s->node); db++) {
        char name[16];

        if (db > 0 && set_keys_shown(node_set(s->node), db) == 0)
            continue;
        snprintf(name, sizeof name, "db%u", db);
        sample_begin(s, "");
        sample_label(s, "db", slice_str(name));
        sample_end_count(s, figure(node_set(s->node), db));
    }
}

static void db_keys(struct scrape *s)
{
    by_database(s, set_keys_shown);
}

static void db_keys_expiring(struct scrape *s)
{
    by_database(s, set_expires_shown);
}

static void by_replica(struct scrape *s, const char *part)
{
    struct slice line;
    char field[32];

    for (unsigned i = 0; snprintf(field, sizeof field, "slave%u", i), fields_find(&s->info, field, &line); i++) {
        double value = 0;

        (void)field_number(field_part(line, part), &value);
        sample_begin(s, "");
        sample_label(s, "slave_ip", field_part(line, "ip"));
        sample_label(s, "slave_port", field_part(line, "port"));
        sample_label(s, "slave_state", field_part(line, "state"));
        sample_end(s, value);
    }
}

static void slave_offset(struct scrape *s)
{
    by_replica(s, "offset");
}

static void slave_lag(struct scrape *s)
{
    by_replica(s, "lag");
}

static void of_master(struct scrape *s, const char *field)
{
    struct slice host = {0}, port = {0}, value;
    double number;

    if (!fields_find(&s->info, "master_host", &host) || !fields_find(&s->info, "master_port", &port) ||
        !fields_find(&s->info, field, &value) || !field_number(value, &number))
        return;
    sample_begin(s, "");
    sample_label(s, "master_host", host);
    sample_label(s, "master_port", port);
    sample_end(s, number);
}

static void master_link_up(struct scrape *s)
{
    of_master(s, "master_link_status");
}

static void master_silence(struct scrape *s)
{
    of_master(s, "master_last_io_seconds_ago");
}

static void master_sync(struct scrape *s)
{
    of_master(s, "master_sync_in_progress");
}

static void slowlog_length(struct scrape *s)
{
    sample_begin(s, "");
    sample_end_count(s, slowlog_count(watch_slowlog(node_watch(s->node))));
}

struct newest {
    uint64_t id;
    double seconds;
};

static void take_newest(void *context, const struct slowlog_entry *e)
{
    *(struct newest *)context = (struct newest){e->id, (double)e->cost / 1e6};
}

static void slowlog_last_id(struct scrape *s)
{
    struct newest newest = {0};

    slowlog_list(watch_slowlog(node_watch(s->node)), 1, take_newest, &newest);
    sample_begin(s, "");
    sample_end_count(s, newest.id);
}

static void slowlog_last_duration(struct scrape *s)
{
    struct newest newest = {0};

    slowlog_list(watch_slowlog(node_watch(s->node)), 1, take_newest, &newest);
    sample_begin(s, "");
    sample_end(s, newest.seconds);
}

/* ---- The table ---- */

#define G(name, field, help) {"redis_" name, METRIC_GAUGE, field, 1, NULL, help}
#define C(name, field, help) {"redis_" name, METRIC_COUNTER, field, 1, NULL, help}
#define GW(name, write, help) {"redis_" name, METRIC_GAUGE, NULL, 1, write, help}
#define CW(name, write, help) {"redis_" name, METRIC_COUNTER, NULL, 1, write, help}

const struct metric metrics_redis[] = {
    GW("up", up, "1 if the node is serving its data, and 0 while it is loading."),
    GW("instance_info", instance_info, "Always 1. The labels contain fields of INFO."),
    GW("start_time_seconds", start_time, "Unix time at which the process started."),
    G("uptime_in_seconds", "uptime_in_seconds", "Time since the server started."),
    G("connected_clients", "connected_clients", "Client connections."),
    G("max_clients", "maxclients", "The value of maxclients."),
    G("config_maxclients", "maxclients", "The value of maxclients."),
    G("client_recent_max_input_buffer_bytes", "client_recent_max_input_buffer", "Largest request buffer of a client."),
    G("client_recent_max_output_buffer_bytes", "client_recent_max_output_buffer", "Largest reply buffer of a client."),
    G("blocked_clients", "blocked_clients", "Clients that are blocked in a command such as BLPOP."),
    G("tracking_clients", "tracking_clients", "Clients that have enabled CLIENT TRACKING."),
    G("pubsub_clients", "pubsub_clients", "Clients with at least one Pub/Sub subscription."),
    G("memory_used_bytes", "used_memory", "Memory that the server has allocated."),
    G("memory_used_rss_bytes", "used_memory_rss", "Resident set size of the process."),
    G("memory_used_peak_bytes", "used_memory_peak", "Peak of the allocated memory."),
    G("memory_used_overhead_bytes", "used_memory_overhead", "Memory used for anything other than data."),
    G("memory_used_startup_bytes", "used_memory_startup", "Memory allocated at startup."),
    G("memory_used_dataset_bytes", "used_memory_dataset", "Memory used for data."),
    G("memory_used_lua_bytes", "used_memory_lua", "Memory used by scripts."),
    G("memory_max_bytes", "maxmemory", "The value of maxmemory."),
    G("config_maxmemory", "maxmemory", "The value of maxmemory."),
    G("mem_fragmentation_ratio", "mem_fragmentation_ratio", "Resident set size divided by the allocated memory."),
    G("mem_clients_slaves", "mem_clients_slaves", "Memory used by replica buffers."),
    G("mem_clients_normal", "mem_clients_normal", "Memory used by client buffers."),
    G("loading_dump_file", "loading", "1 while the server is loading its data."),
    G("rdb_changes_since_last_save", "rdb_changes_since_last_save", "Changes since the last SAVE or BGSAVE."),
    G("rdb_bgsave_in_progress", "rdb_bgsave_in_progress", "1 while BGSAVE runs."),
    G("rdb_last_save_timestamp_seconds", "rdb_last_save_time", "Unix time of the last successful SAVE or BGSAVE."),
    G("rdb_last_bgsave_status", "rdb_last_bgsave_status", "1 if the last SAVE or BGSAVE succeeded."),
    G("aof_enabled", "aof_enabled", "Always 1: every change is in the log."),
    G("aof_last_write_status", "aof_last_write_status", "1 if the log can be written."),
    G("aof_current_size_bytes", "aof_current_size", "Size of the log."),
    C("connections_received_total", "total_connections_received", "Client connections accepted since the server started."),
    C("commands_processed_total", "total_commands_processed", "Commands executed."),
    C("net_input_bytes_total", "total_net_input_bytes", "Bytes received from clients."),
    C("net_output_bytes_total", "total_net_output_bytes", "Bytes sent to clients."),
    C("net_repl_input_bytes_total", "total_net_repl_input_bytes", "Bytes received from the master."),
    C("net_repl_output_bytes_total", "total_net_repl_output_bytes", "Bytes sent to replicas."),
    C("rejected_connections_total", "rejected_connections", "Connections that were refused."),
    G("replica_resyncs_full", "sync_full", "Full syncs with replicas."),
    G("replica_partial_resync_accepted", "sync_partial_ok", "Accepted requests for a partial resynchronization."),
    G("replica_partial_resync_denied", "sync_partial_err", "Rejected requests for a partial resynchronization."),
    C("expired_keys_total", "expired_keys", "Keys deleted because they expired."),
    C("evicted_keys_total", "evicted_keys", "Keys evicted from the data set because of maxdata."),
    C("keyspace_hits_total", "keyspace_hits", "Key lookups that found the key."),
    C("keyspace_misses_total", "keyspace_misses", "Key lookups that did not find the key."),
    G("pubsub_channels", "pubsub_channels", "Channels with subscribers."),
    G("pubsub_patterns", "pubsub_patterns", "Patterns with subscribers."),
    G("connected_slaves", "connected_slaves", "Replicas of this node."),
    G("master_repl_offset", "master_repl_offset", "Replication offset."),
    G("replication_backlog_bytes", "repl_backlog_size", "Size of the log, which serves as the replication backlog."),
    G("slave_repl_offset", "slave_repl_offset", "On a replica: the replication offset that it has applied."),
    G("slave_priority", "slave_priority", "On a replica: the value of replica-priority."),
    GW("master_link_up", master_link_up, "On a replica: 1 while the link to the master is up."),
    GW("master_last_io_seconds_ago", master_silence, "On a replica: time since data was last received from the master."),
    GW("master_sync_in_progress", master_sync, "On a replica: 1 during a full sync."),
    GW("connected_slave_offset_bytes", slave_offset, "Replication offset that the replica has acknowledged."),
    GW("connected_slave_lag_seconds", slave_lag, "Time since the replica's last acknowledgement."),
    C("cpu_sys_seconds_total", "used_cpu_sys", "System CPU time."),
    C("cpu_user_seconds_total", "used_cpu_user", "User CPU time."),
    CW("commands_total", calls, "Calls of the command."),
    CW("commands_duration_seconds_total", seconds, "Total execution time of the command."),
    CW("commands_failed_calls_total", failed, "Calls that returned an error."),
    CW("commands_rejected_calls_total", rejected, "Calls that were refused before they ran."),
    CW("errors_total", errors, "Error replies by error prefix."),
    GW("db_keys", db_keys, "Keys in each database."),
    GW("db_keys_expiring", db_keys_expiring, "Keys with an expiry time in each database."),
    GW("slowlog_length", slowlog_length, "Entries of the slow log."),
    GW("slowlog_last_id", slowlog_last_id, "ID of the newest slow log entry."),
    GW("last_slow_execution_duration_seconds", slowlog_last_duration, "Execution time of the newest slow log entry."),
    G("cluster_enabled", "cluster_enabled", "1 for a node of a cluster."),
    G("cluster_state", "cluster_state", "1 if this node reports the cluster state ok, otherwise 0."),
    G("cluster_slots_assigned", "cluster_slots_assigned", "Slots that have an owner."),
    G("cluster_slots_ok", "cluster_slots_ok", "Slots whose owner is reachable."),
    G("cluster_slots_pfail", "cluster_slots_pfail", "Slots whose owner is unreachable from this node (PFAIL)."),
    G("cluster_slots_fail", "cluster_slots_fail", "Slots whose owner has failed."),
    G("cluster_known_nodes", "cluster_known_nodes", "Nodes that this node knows, including itself."),
    G("cluster_size", "cluster_size", "Masters that have slots."),
    G("cluster_current_epoch", "cluster_current_epoch", "Current epoch of the cluster."),
    G("cluster_my_epoch", "cluster_my_epoch", "Configuration epoch of this node."),
    C("cluster_messages_sent_total", "cluster_stats_messages_sent", "Messages sent over the cluster bus."),
    C("cluster_messages_received_total", "cluster_stats_messages_received", "Messages received over the cluster bus."),
};
const size_t metrics_redis_count = sizeof metrics_redis / sizeof metrics_redis[0];
