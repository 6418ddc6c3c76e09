/*
 * metrics.c - /metrics: the page, and the table of Cairn's own metrics that are one number each.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/num.h"
#include "base/text.h"
#include "cluster/report.h"
#include "server/cluster/cluster_service.h"
#include "server/http/answer.h"
#include "server/http/metric.h"
#include "server/node/health.h"
#include "server/node/node.h"
#include "server/run/registry.h"
#include "server/stat/info.h"

#define G(name, field, unit, help) {"cairn_" name, METRIC_GAUGE, field, unit, NULL, help}
#define C(name, field, unit, help) {"cairn_" name "_total", METRIC_COUNTER, field, unit, NULL, help}

#define US 1e-6 /* microseconds in seconds */
#define MS 1e-3

/* In INFO's order: so each is found at once. */
const struct metric metrics_own[] = {
    /* Server, clients */
    G("uptime_seconds", "uptime_in_seconds", 1, "Time since the server started."),
    G("clients_connected", "connected_clients", 1, "Client connections, without replicas."),
    G("clients_max", "maxclients", 1, "The value of maxclients."),
    G("clients_blocked", "blocked_clients", 1, "Clients that are blocked in a command such as BLPOP."),
    G("clients_tracking", "tracking_clients", 1, "Clients that have enabled CLIENT TRACKING."),
    G("clients_pubsub", "pubsub_clients", 1, "Clients with at least one Pub/Sub subscription."),
    /* Memory */
    G("memory_used_bytes", "used_memory", 1, "Memory that the server has allocated."),
    G("memory_resident_bytes", "used_memory_rss", 1, "Resident set size of the process."),
    G("memory_peak_bytes", "used_memory_peak", 1, "Peak of the allocated memory since the server started."),
    G("memory_system_bytes", "total_system_memory", 1, "Total memory of the machine, or the limit of the container."),
    G("memory_limit_bytes", "maxmemory", 1,
      "The value of maxmemory, the budget for keys, caches and buffers. 0 means half of the machine's memory."),
    G("memory_clients_bytes", "mem_clients_normal", 1, "Memory used by client buffers."),
    G("memory_replicas_bytes", "mem_clients_slaves", 1, "Memory used by replica buffers."),
    /* Persistence */
    G("loading", "loading", 1, "1 while the server replays its log at startup or loads a full sync."),
    G("loading_bytes", "loading_total_bytes", 1, "Amount of log to replay at this startup."),
    G("loading_done_bytes", "loading_loaded_bytes", 1, "Amount of log replayed so far at this startup."),
    G("save_running", "rdb_bgsave_in_progress", 1, "1 while SAVE or BGSAVE writes."),
    G("save_last_timestamp_seconds", "rdb_last_save_time", 1, "Unix time of the last successful SAVE or BGSAVE."),
    G("save_last_ok", "rdb_last_bgsave_status", 1, "1 if the last SAVE or BGSAVE succeeded."),
    /* Traffic */
    C("connections_accepted", "total_connections_received", 1, "Client connections accepted since the server started."),
    C("commands", "total_commands_processed", 1, "Commands executed."),
    C("received_bytes", "total_net_input_bytes", 1, "Bytes received from clients."),
    C("sent_bytes", "total_net_output_bytes", 1, "Bytes sent to clients."),
    C("replication_received_bytes", "total_net_repl_input_bytes", 1, "Bytes received from the master."),
    C("replication_sent_bytes", "total_net_repl_output_bytes", 1, "Bytes sent to replicas."),
    C("connections_rejected", "rejected_connections", 1, "Connections refused because of maxclients or protected-mode."),
    C("full_syncs", "sync_full", 1, "Full syncs with replicas."),
    C("partial_syncs", "sync_partial_ok", 1, "Accepted requests for a partial resynchronization."),
    C("partial_syncs_refused", "sync_partial_err", 1, "Rejected requests for a partial resynchronization."),
    C("keys_expired", "expired_keys", 1, "Keys deleted because they expired."),
    C("keyspace_hits", "keyspace_hits", 1, "Key lookups that found the key."),
    C("keyspace_misses", "keyspace_misses", 1, "Key lookups that did not find the key."),
    C("clients_evicted", "evicted_clients", 1, "Clients closed because of maxmemory-clients."),
    G("pubsub_channels", "pubsub_channels", 1, "Channels with subscribers."),
    G("pubsub_patterns", "pubsub_patterns", 1, "Patterns with subscribers."),
    G("pubsub_shard_channels", "pubsubshard_channels", 1, "Shard channels with subscribers."),
    G("tracking_keys", "tracking_total_keys", 1, "Keys tracked for client-side caching."),
    C("error_replies", "total_error_replies", 1, "Error replies."),
    C("clients_closed_query", "client_query_buffer_limit_disconnections", 1, "Clients closed because of client-query-buffer-limit."),
    C("clients_closed_output", "client_output_buffer_limit_disconnections", 1,
      "Clients closed because of client-output-buffer-limit."),
    C("turns", "eventloop_cycles", 1, "Iterations of the workers' event loops, not counting idle ones."),
    C("turns_seconds", "eventloop_duration_sum", US, "Time spent in the iterations of the workers' event loops."),
    /* Replication */
    G("master_link_up", "master_link_status", 1, "On a replica: 1 while the link to the master is up."),
    G("master_link_silence_seconds", "master_last_io_seconds_ago", 1,
      "On a replica: time since data was last received from the master, or -1 if the link is down."),
    G("master_sync_running", "master_sync_in_progress", 1, "On a replica: 1 during a full sync."),
    G("master_sync_bytes", "master_sync_total_bytes", 1, "Size of the full sync that is being received."),
    G("master_sync_done_bytes", "master_sync_read_bytes", 1, "Bytes of the current full sync that have been received."),
    C("commands_not_applied", "slave_commands_not_applied", 1, "Commands of a Redis master that this replica could not execute."),
    G("replicas_connected", "connected_slaves", 1, "Replicas of this node."),
    G("full_syncs_running", "copies_running", 1, "Full syncs that are being sent to replicas."),
    G("full_syncs_waiting", "copies_waiting", 1, "Replicas that are waiting for a full sync to start."),
    G("data_loss_detected", "data_loss_detected", 1, "1 if this master, or the master of this replica, came back without its data."),
    G("replication_position_bytes", "master_repl_offset", 1, "Replication offset. On a replica, the offset that it has applied."),
    G("replication_backlog_bytes", "repl_backlog_histlen", 1, "Amount of log available for partial resynchronization."),
    G("replication_backlog_seconds", "repl_backlog_seconds", 1, "Minimum time span of the log available for partial resynchronization."),
    G("lost_writes", "lost_writes", 1, "Writes that were lost in failovers and are saved in files."),
    C("rewinds", "rewinds", 1, "Times that this node has undone its lost writes without a full sync."),
    C("rewind_keys", "rewind_keys", 1, "Keys that this node has fetched in rewinds."),
    C("rewind_fallbacks", "rewind_fallbacks", 1, "Full syncs that this node has taken because a rewind was not possible."),
    /* Synchronous replication */
    G("sync_term", "sync_term", 1, "Term of the shard, which rises with each failover and each start of its master."),
    G("sync_members", "sync_members", 1, "Nodes in the in-sync set of this node's shard, including the master."),
    G("sync_is_member", "sync_is_member", 1, "1 if this node is in the in-sync set of its shard."),
    G("sync_witnesses", "sync_witnesses", 1, "Nodes of which a majority must agree to a failover or to a change of the in-sync set."),
    G("sync_witnesses_reachable", "sync_witnesses_reachable", 1, "Witnesses that this node can reach."),
    G("sync_commit_position_bytes", "sync_commit_offset", 1, "Replication offset up to which every member has synced the log."),
    G("sync_held_clients", "sync_held_clients", 1, "Clients whose replies are waiting for a commit."),
    G("sync_commit_seconds", "sync_commit_usec", US, "Moving average of the time that a reply waits for its commit."),
    C("sync_members_dropped", "sync_members_dropped", 1, "Replicas that this master has dropped from the in-sync set."),
    C("sync_unknown_outcomes", "sync_unknown_outcomes", 1, "Connections that were closed because the outcome of a command was unknown."),
    G("sync_replicas_kept_out", "sync_replicas_kept_out", 1, "Replicas that may not join yet, because they were dropped repeatedly."),
    /* Processor */
    C("cpu_system_seconds", "used_cpu_sys", 1, "System CPU time."),
    C("cpu_user_seconds", "used_cpu_user", 1, "User CPU time."),
    /* Slots whose keys go */
    C("slots_dropped", "slots_dropped", 1, "Slots whose keys were deleted after a migration to another node."),
    C("slots_dropped_keys", "slots_dropped_keys", 1, "Keys deleted after their slots were migrated to another node."),
    /* Backups */
    G("proxy_listening", "proxy_listening", 1, "1 if the proxy port accepts connections."),
    G("proxy_served_clients", "proxy_served_clients", 1, "Clients of all proxy ports that this node serves as the master."),
    G("proxy_forwarded_clients", "proxy_forwarded_clients", 1, "Clients that this node forwards to the master."),
    G("proxy_waiting_clients", "proxy_waiting_clients", 1, "Clients of the proxy port that have not reached the master yet."),
    G("proxy_buffer_bytes", "proxy_buffer_bytes", 1, "Memory for forwarded bytes that wait for a full socket."),
    C("proxy_connections_received", "proxy_connections_received", 1, "Connections accepted on the proxy port."),
    C("proxy_connections_failed", "proxy_connections_failed", 1, "Connections to the proxy port that could not be forwarded."),
    C("proxy_request_bytes", "proxy_request_bytes", 1, "Bytes forwarded to the master."),
    C("proxy_reply_bytes", "proxy_reply_bytes", 1, "Bytes forwarded to clients."),
    G("archive_enabled", "archive_enabled", 1, "1 if archive-repository is set."),
    G("archive_lag_seconds", "archive_lag_seconds", 1, "Time by which the log archive lags behind, or -1 if this node does not archive."),
    G("archive_lag_bytes", "archive_lag_bytes", 1, "Amount of log that has not been archived yet."),
    C("archive_gaps", "archive_gaps", 1, "Gaps in the log archive."),
    G("archive_restorable", "archive_restorable", 1, "1 if the latest archived writes can be restored, 0 if not, and -1 if not known."),
    G("backup_saved_timestamp_seconds", "backup_saved_time", 1,
      "Unix time of the newest backup, or 0 if none was reported."),
    G("backup_verified_timestamp_seconds", "backup_verified_time", 1,
      "Unix time of the newest verified backup, or 0 if none was reported."),
    /* Damaged files, the scrub */
    G("damaged", "damaged", 1, "1 while a file of the database or of the log is known to be damaged."),
    G("damaged_store_files", "damaged_store_files", 1, "Files of the database that are damaged now."),
    C("damaged_files_found", "damaged_files_found", 1, "Files of the database and the log that were found damaged since the start."),
    C("damage_failed_reads", "damage_failed_reads", 1, "Reads and compactions that failed because a file is damaged."),
    G("scrub_running", "scrub_in_progress", 1, "1 while the scrub reads the files."),
    G("scrub_done_bytes", "scrub_done_bytes", 1, "Bytes read by the current or last scrub."),
    G("scrub_bytes", "scrub_total_bytes", 1, "Total bytes that the current or last scrub has to read."),
    G("scrub_last_timestamp_seconds", "scrub_last_time", 1, "Unix time at which the last complete scrub finished, or 0 if none has."),
    /* Objects in memory */
    G("workers", "workers", 1, "Threads that execute commands."),
    G("readers", "reader_threads", 1, "Pool threads, which run commands that have to wait for the disk."),
    G("reader_jobs_queued", "reader_jobs_queued", 1, "Commands that are waiting for a pool thread."),
    G("reader_jobs_running", "reader_jobs_running", 1, "Commands that are running on a pool thread."),
    C("reader_jobs", "reader_jobs_done", 1, "Commands executed by pool threads."),
    G("set_bytes", "set_bytes", 1, "Memory used by keys and their values."),
    G("set_budget_bytes", "set_budget_bytes", 1, "Memory budget for keys and their values."),
    G("set_dirty_bytes", "set_dirty_bytes", 1, "Changes that are in the log but have not been flushed to the database yet."),
    G("set_objects", "set_objects", 1, "Keys in memory."),
    C("set_loads", "set_loads", 1, "Keys loaded from the database into memory."),
    C("set_evictions", "set_evictions", 1, "Keys removed from memory. They remain in the database."),
    C("set_drains", "set_drains", 1, "Flushes of changed keys to the database."),
    C("set_drained_objects", "set_drained_objects", 1, "Changed keys flushed to the database."),
    C("write_stalls_seconds", "set_stalls", MS, "Time for which writes were stalled because the disk could not keep up."),
    G("write_delay_seconds", "set_write_delay_usec", US, "Current delay of a small write because compaction is behind."),
    C("delayed_writes", "set_delayed_writes", 1, "Writes that were delayed because compaction was behind."),
    C("permit_waits", "set_permit_waits", 1, "Large commands that were queued for their turn."),
    G("spool_file_bytes", "spool_file_bytes", 1, "Size of the temporary files that hold what does not fit into memory."),
    C("spooled_buffers", "spooled_buffers", 1, "Requests, replies and results that were moved to a temporary file."),
    C("spooled_blocks", "spooled_blocks", 1, "Copies of long elements that RocksDB has kept in a temporary file."),
    /* The log */
    G("log_first_position_bytes", "wal_first", 1, "Position of the log's oldest byte."),
    G("log_floor_position_bytes", "wal_floor", 1, "Log position from which a restart would replay."),
    G("log_durable_position_bytes", "wal_durable", 1, "Position up to which the log is synced to disk."),
    G("log_end_position_bytes", "wal_tail", 1, "Position of the end of the log."),
    G("log_segments", "wal_segments", 1, "Number of log segment files."),
    G("log_bytes", "wal_bytes", 1, "Size of the log segment files."),
    C("log_frames", "wal_frames", 1, "Log records written. Each is one atomic change."),
    C("log_writes", "wal_writes", 1, "Write calls to the log. Each can contain the changes of many clients."),
    C("log_written_bytes", "wal_write_bytes", 1, "Bytes written to the log."),
    C("log_writes_seconds", "wal_write_usec", US, "Time spent writing to the log."),
    G("log_sync_longest_seconds", "wal_sync_usec_max", US, "Duration of the longest log sync since the server started."),
    G("disk_space_low", "wal_space_low", 1, "1 if less than disk-free-min is free, so that writes are refused."),
    /* RocksDB */
    G("store_cache_bytes", "store_cache_bytes", 1, "Memory used by the RocksDB block cache."),
    C("store_cache_hits", "store_cache_hits", 1, "Block cache hits."),
    C("store_cache_misses", "store_cache_misses", 1, "Block cache misses. A block that is then read from disk counts twice."),
    C("store_flushed_bytes", "store_flushed_bytes", 1, "Bytes written by RocksDB flushes."),
    C("store_compaction_read_bytes", "store_compaction_read_bytes", 1, "Bytes read by compactions."),
    C("store_compaction_written_bytes", "store_compaction_written_bytes", 1, "Bytes written by compactions."),
    G("store_memtable_bytes", "store_memtable_bytes", 1, "Memory used by the RocksDB memtables."),
    G("store_file_bytes", "store_sst_bytes", 1, "Size of the database files."),
    G("store_rows", "store_estimated_rows", 1, "Estimated number of rows in the database."),
    G("store_compaction_pending_bytes", "store_pending_compaction_bytes", 1, "Estimated bytes that compaction has to rewrite."),
    G("store_compactions_running", "store_running_compactions", 1, "Running compactions."),
    G("store_flushes_running", "store_running_flushes", 1, "Running RocksDB flushes."),
    G("store_writes_stopped", "store_writes_stopped", 1, "1 while RocksDB has stopped accepting writes."),
    G("store_background_errors", "store_background_errors", 1, "Background errors of RocksDB. After the first one it writes nothing more."),
    G("store_table_readers_bytes", "store_table_readers_bytes", 1, "Memory used by indexes and filters outside the block cache."),
    /* CLUSTER INFO, and what scrape_cluster adds to it */
    G("cluster_state", "cluster_state", 1, "1 if this node reports the cluster state ok, otherwise 0."),
    G("cluster_slots_assigned", "cluster_slots_assigned", 1, "Slots that have an owner."),
    G("cluster_slots_ok", "cluster_slots_ok", 1, "Slots whose owner is reachable."),
    G("cluster_slots_pfail", "cluster_slots_pfail", 1, "Slots whose owner is unreachable from this node (PFAIL)."),
    G("cluster_slots_fail", "cluster_slots_fail", 1, "Slots whose owner has failed."),
    G("cluster_known_nodes", "cluster_known_nodes", 1, "Nodes that this node knows, including itself."),
    G("cluster_size", "cluster_size", 1, "Masters that have slots."),
    G("cluster_epoch", "cluster_current_epoch", 1, "Current epoch of the cluster."),
    C("cluster_messages_sent", "cluster_stats_messages_sent", 1, "Messages sent over the cluster bus."),
    C("cluster_messages_received", "cluster_stats_messages_received", 1, "Messages received over the cluster bus."),
    G("cluster_slots_migrating", "slots_migrating", 1, "Slots that CLUSTER SETSLOT has marked as migrating."),
    G("cluster_slots_importing", "slots_importing", 1, "Slots that CLUSTER SETSLOT has marked as importing."),
    C("cluster_failovers", "failovers", 1, "Failovers in which this node became the master, since the server started."),
    G("single_point_of_failure", "single_point_of_failure", 1, "1 if the loss of one node, machine or zone would stop this node's shard."),
};
const size_t metrics_own_count = sizeof metrics_own / sizeof metrics_own[0];

/* ---- Samples ---- */

void sample_begin(struct scrape *s, const char *suffix)
{
    buf_append_str(s->out, s->metric->name);
    buf_append_str(s->out, suffix);
}

void sample_label(struct scrape *s, const char *name, struct slice value)
{
    bool first = s->out->data[s->out->size - 1] != '"'; /* a label's value ends with one, a name does not */

    buf_append_byte(s->out, first ? '{' : ',');
    buf_append_str(s->out, name);
    buf_append_byte(s->out, '=');
    text_label(s->out, value);
}

static void close_labels(struct scrape *s)
{
    if (s->out->data[s->out->size - 1] == '"')
        buf_append_byte(s->out, '}');
    buf_append_byte(s->out, ' ');
}

void sample_end(struct scrape *s, double value)
{
    char text[NUM_TEXT_MAX];

    close_labels(s);
    buf_append(s->out, text, num_format_double(text, value));
    buf_append_byte(s->out, '\n');
}

void sample_end_count(struct scrape *s, uint64_t value)
{
    char text[NUM_TEXT_MAX];

    close_labels(s);
    buf_append(s->out, text, num_format_u64(text, value));
    buf_append_byte(s->out, '\n');
}

static void write_field(struct scrape *s, struct slice value)
{
    uint64_t exact;
    double number;

    if (s->metric->unit == 1 && num_parse_u64(value, &exact)) {
        sample_begin(s, "");
        sample_end_count(s, exact);
    } else if (field_number(value, &number)) {
        sample_begin(s, "");
        sample_end(s, number * s->metric->unit);
    }
}

/* A metric without a sample now (of another role, or while data are loaded) is left out. */
static void write_metrics(struct scrape *s, const struct metric *list, size_t count)
{
    static const char *const types[] = {"gauge", "counter", "histogram"};

    for (size_t i = 0; i < count; i++) {
        size_t before = s->out->size, head;
        struct slice value;

        s->metric = &list[i];
        buf_append_format(s->out, "# HELP %s %s\n# TYPE %s %s\n", list[i].name, list[i].help, list[i].name, types[list[i].type]);
        head = s->out->size;
        if (list[i].write != NULL)
            list[i].write(s);
        else if (fields_find(&s->info, list[i].field, &value))
            write_field(s, value);
        if (s->out->size == head)
            s->out->size = before;
    }
}

/* ---- What a scrape looks at ---- */

static void report(void *context, struct cluster *core)
{
    struct buf *text = context;
    struct report_counts n;

    report_counts(core, &n);
    report_info(core, text);
    buf_append_format(text, "slots_migrating:%u\r\nslots_importing:%u\r\nfailovers:%llu\r\n", n.slots_migrating, n.slots_importing,
                      (unsigned long long)n.failovers);
}

static void scrape_info(struct scrape *s)
{
    struct cluster_service *cluster = node_cluster(s->node);
    struct buf text = {0};

    info_text(s->node, (struct slice[]){SLICE_LITERAL("default"), SLICE_LITERAL("tls")}, 2, &text);
    if (cluster != NULL)
        cluster_service_read(cluster, report, &text);
    else if (node_is_cluster(s->node))
        buf_append_str(&text, "cluster_state:fail\r\n"); /* it loads, and takes no part yet */
    fields_parse(&s->info, &text);
}

static void scrape_commands(struct scrape *s)
{
    const struct registry *r = node_registry(s->node);

    s->commands = xmalloc(registry_count(r) * sizeof *s->commands);
    for (size_t i = 0; i < registry_count(r); i++) {
        struct command_figures *c = &s->commands[s->command_count];

        stats_command(node_stats(s->node), i, &c->stats);
        c->name = registry_at(r, i)->name;
        if (c->stats.calls + c->stats.rejected + c->stats.failed > 0)
            s->command_count++;
    }
}

static void write_health(struct scrape *s)
{
    const struct slice section = SLICE_LITERAL("health");
    struct buf text = {0};

    info_text(s->node, &section, 1, &text);
    fields_parse(&s->info, &text);
    write_metrics(s, metrics_health, metrics_health_count);
    fields_free(&s->info);
}

void http_metrics(const struct http_request *r, struct http_answer *a)
{
    struct scrape s = {.node = r->node, .out = &a->body};

    a->type = HTTP_METRICS;
    write_health(&s);
    if (node_health_is_stalled(r->node)) /* the other figures need locks and the disk */
        return;
    scrape_info(&s);
    scrape_commands(&s);
    write_metrics(&s, metrics_own, metrics_own_count);
    write_metrics(&s, metrics_labelled, metrics_labelled_count);
    write_metrics(&s, metrics_group, metrics_group_count);
    write_metrics(&s, metrics_region, metrics_region_count);
    write_metrics(&s, metrics_repair, metrics_repair_count);
    write_metrics(&s, metrics_redis, metrics_redis_count);
    free(s.commands);
    fields_free(&s.info);
}
