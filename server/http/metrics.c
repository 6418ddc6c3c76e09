/*
 * metrics.c - /metrics: the page, and the table of Cairn's own metrics that are one number each.
 */
#include <stdlib.h>

#include "base/check.h"
#include "base/num.h"
#include "cluster/report.h"
#include "server/cluster/cluster_service.h"
#include "server/http/answer.h"
#include "server/http/metric.h"
#include "server/http/text.h"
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
    G("uptime_seconds", "uptime_in_seconds", 1, "Time since the start."),
    G("clients_connected", "connected_clients", 1, "Client connections, without replicas."),
    G("clients_max", "maxclients", 1, "The setting maxclients."),
    G("clients_blocked", "blocked_clients", 1, "Clients that wait in a blocking command."),
    G("clients_tracking", "tracking_clients", 1, "Clients with CLIENT TRACKING."),
    G("clients_pubsub", "pubsub_clients", 1, "Clients that are subscribed."),
    /* Memory */
    G("memory_used_bytes", "used_memory", 1, "Memory that was allocated."),
    G("memory_resident_bytes", "used_memory_rss", 1, "Memory of the process, as the system sees it."),
    G("memory_peak_bytes", "used_memory_peak", 1, "The most memory that was allocated since the start."),
    G("memory_system_bytes", "total_system_memory", 1, "Memory of the machine or the container."),
    G("memory_limit_bytes", "maxmemory", 1, "The setting maxmemory: a budget of objects, caches and buffers; 0: half of the machine."),
    G("memory_clients_bytes", "mem_clients_normal", 1, "Buffers of clients."),
    G("memory_replicas_bytes", "mem_clients_slaves", 1, "Buffers of replicas."),
    /* Persistence */
    G("loading", "loading", 1, "1 while the log is replayed at the start, or a full sync is loaded."),
    G("loading_bytes", "loading_total_bytes", 1, "Log that this start replays."),
    G("loading_done_bytes", "loading_loaded_bytes", 1, "Log that it has replayed."),
    G("save_running", "rdb_bgsave_in_progress", 1, "1 while SAVE or BGSAVE writes."),
    G("save_last_timestamp_seconds", "rdb_last_save_time", 1, "When SAVE or BGSAVE last succeeded, Unix time."),
    G("save_last_ok", "rdb_last_bgsave_status", 1, "1 if the last SAVE or BGSAVE succeeded."),
    /* Traffic */
    C("connections_accepted", "total_connections_received", 1, "Client connections since the start."),
    C("commands", "total_commands_processed", 1, "Commands that were executed."),
    C("received_bytes", "total_net_input_bytes", 1, "Bytes that clients sent."),
    C("sent_bytes", "total_net_output_bytes", 1, "Bytes that were sent to clients."),
    C("replication_received_bytes", "total_net_repl_input_bytes", 1, "Bytes that the master sent."),
    C("replication_sent_bytes", "total_net_repl_output_bytes", 1, "Bytes that were sent to replicas."),
    C("connections_rejected", "rejected_connections", 1, "Connections refused because of maxclients or protected-mode."),
    C("full_syncs", "sync_full", 1, "Replicas that got a whole copy."),
    C("partial_syncs", "sync_partial_ok", 1, "Replicas that continued from the log."),
    C("partial_syncs_refused", "sync_partial_err", 1, "Replicas that wanted to continue and could not."),
    C("keys_expired", "expired_keys", 1, "Keys removed because their time had come."),
    C("keyspace_hits", "keyspace_hits", 1, "Look-ups of keys that exist."),
    C("keyspace_misses", "keyspace_misses", 1, "Look-ups of keys that do not."),
    C("clients_evicted", "evicted_clients", 1, "Clients closed because of maxmemory-clients."),
    G("pubsub_channels", "pubsub_channels", 1, "Channels with subscribers."),
    G("pubsub_patterns", "pubsub_patterns", 1, "Patterns with subscribers."),
    G("pubsub_shard_channels", "pubsubshard_channels", 1, "Shard channels with subscribers."),
    G("tracking_keys", "tracking_total_keys", 1, "Keys remembered for client side caching."),
    C("error_replies", "total_error_replies", 1, "Error replies."),
    C("clients_closed_query", "client_query_buffer_limit_disconnections", 1, "Clients closed because of client-query-buffer-limit."),
    C("clients_closed_output", "client_output_buffer_limit_disconnections", 1,
      "Clients closed because of client-output-buffer-limit."),
    C("turns", "eventloop_cycles", 1, "Turns of the workers' event loops that had something to do."),
    C("turns_seconds", "eventloop_duration_sum", US, "Time that these turns took."),
    /* Replication */
    G("master_link_up", "master_link_status", 1, "On a replica: 1 while it gets its master's stream."),
    G("master_link_silence_seconds", "master_last_io_seconds_ago", 1, "On a replica: time since the master's last byte; -1: no link."),
    G("master_sync_running", "master_sync_in_progress", 1, "On a replica: 1 during a full sync."),
    G("master_sync_bytes", "master_sync_total_bytes", 1, "Size of the full sync that is being received."),
    G("master_sync_done_bytes", "master_sync_read_bytes", 1, "What has come of it."),
    C("commands_not_applied", "slave_commands_not_applied", 1, "Commands of a Redis master that this replica could not execute."),
    G("replicas_connected", "connected_slaves", 1, "Replicas of this node."),
    G("full_syncs_running", "copies_running", 1, "Whole copies being sent to replicas."),
    G("full_syncs_waiting", "copies_waiting", 1, "Replicas that wait for their turn to get one."),
    G("data_loss_detected", "data_loss_detected", 1, "1 if this master, or the master of this replica, came back without its data."),
    G("replication_position_bytes", "master_repl_offset", 1, "End of the replication stream; a replica's is what it has applied."),
    G("replication_backlog_bytes", "repl_backlog_histlen", 1, "How far back the log reaches for replicas that return."),
    G("replication_backlog_seconds", "repl_backlog_seconds", 1, "The same in time, at least."),
    G("lost_writes", "lost_writes", 1, "Writes that failovers lost, in the files that keep them."),
    /* Processor */
    C("cpu_system_seconds", "used_cpu_sys", 1, "Processor time in the kernel."),
    C("cpu_user_seconds", "used_cpu_user", 1, "Processor time in the program."),
    /* Slots whose keys go */
    C("slots_dropped", "slots_dropped", 1, "Slots whose keys were deleted after they moved away."),
    C("slots_dropped_keys", "slots_dropped_keys", 1, "Keys deleted with them."),
    /* Backups */
    G("archive_lag_seconds", "archive_lag_seconds", 1, "Age of the newest write that the archived log lacks; -1: no archive here."),
    G("archive_lag_bytes", "archive_lag_bytes", 1, "Log that is not archived yet."),
    C("archive_gaps", "archive_gaps", 1, "How often the log went on without the repository."),
    G("backup_saved_timestamp_seconds", "backup_saved_time", 1,
      "When the newest backup was taken, Unix time; 0: not heard since the start."),
    G("backup_verified_timestamp_seconds", "backup_verified_time", 1,
      "When the newest backup was taken that has been read again and is whole, Unix time; 0: not heard since the start."),
    /* Damaged files, the scrub */
    G("damaged", "damaged", 1, "1 while a file of the database or of the log is known to be damaged."),
    G("damaged_store_files", "damaged_store_files", 1, "Files of the database that are damaged now."),
    C("damaged_files_found", "damaged_files_found", 1, "Files of the database and the log that were found damaged since the start."),
    C("damage_failed_reads", "damage_failed_reads", 1, "Reads and compactions that failed on the bytes of a file."),
    G("scrub_running", "scrub_in_progress", 1, "1 while the scrub reads the files."),
    G("scrub_done_bytes", "scrub_done_bytes", 1, "Bytes that the present or last scrub has read."),
    G("scrub_bytes", "scrub_total_bytes", 1, "Bytes that it has to read."),
    G("scrub_last_timestamp_seconds", "scrub_last_time", 1, "When a scrub last read everything, Unix time; 0: never."),
    /* Objects in memory */
    G("workers", "workers", 1, "Threads that execute commands."),
    G("readers", "reader_threads", 1, "Threads for commands that wait."),
    G("reader_jobs_queued", "reader_jobs_queued", 1, "Commands that wait for such a thread."),
    G("reader_jobs_running", "reader_jobs_running", 1, "Commands that such a thread executes."),
    C("reader_jobs", "reader_jobs_done", 1, "Commands that such a thread has executed."),
    G("set_bytes", "set_bytes", 1, "Objects in memory."),
    G("set_budget_bytes", "set_budget_bytes", 1, "Memory they may take."),
    G("set_dirty_bytes", "set_dirty_bytes", 1, "Changed objects that are not in the database yet; the log has them."),
    G("set_objects", "set_objects", 1, "Keys in memory."),
    C("set_loads", "set_loads", 1, "Keys read from the database."),
    C("set_evictions", "set_evictions", 1, "Objects that left memory; they stay in the database."),
    C("set_drains", "set_drains", 1, "Passes that wrote changed objects to the database."),
    C("set_drained_objects", "set_drained_objects", 1, "Objects that they wrote."),
    C("write_stalls_seconds", "set_stalls", MS, "Time that writes waited because the disk could not follow."),
    G("write_delay_seconds", "set_write_delay_usec", US, "What each write waits at present because compaction is late."),
    C("delayed_writes", "set_delayed_writes", 1, "Writes that waited for that."),
    /* The log */
    G("log_first_position_bytes", "wal_first", 1, "Position of the log's oldest byte."),
    G("log_floor_position_bytes", "wal_floor", 1, "Position from which a restart replays."),
    G("log_durable_position_bytes", "wal_durable", 1, "Position through which the log is synced."),
    G("log_end_position_bytes", "wal_tail", 1, "Position of its end."),
    G("log_segments", "wal_segments", 1, "Files of the log."),
    G("log_bytes", "wal_bytes", 1, "Their size."),
    C("log_frames", "wal_frames", 1, "Atomic changes."),
    C("log_writes", "wal_writes", 1, "Writes of the log; each has the changes of many clients."),
    C("log_written_bytes", "wal_write_bytes", 1, "Bytes that they wrote."),
    C("log_writes_seconds", "wal_write_usec", US, "Time that they took."),
    G("log_sync_longest_seconds", "wal_sync_usec_max", US, "The longest sync since the start."),
    G("disk_space_low", "wal_space_low", 1, "1: less than disk-free-min is free, and writes are refused."),
    /* RocksDB */
    G("store_cache_bytes", "store_cache_bytes", 1, "Block cache."),
    C("store_cache_hits", "store_cache_hits", 1, "Blocks found in the block cache."),
    C("store_cache_misses", "store_cache_misses", 1, "Blocks not found there; one that is then read from disk counts twice."),
    C("store_flushed_bytes", "store_flushed_bytes", 1, "Bytes that flushes wrote."),
    C("store_compaction_read_bytes", "store_compaction_read_bytes", 1, "Bytes that compactions read."),
    C("store_compaction_written_bytes", "store_compaction_written_bytes", 1, "Bytes that compactions wrote."),
    G("store_memtable_bytes", "store_memtable_bytes", 1, "Memtables."),
    G("store_file_bytes", "store_sst_bytes", 1, "Files of the database."),
    G("store_rows", "store_estimated_rows", 1, "Rows in the database, an estimate."),
    G("store_compaction_pending_bytes", "store_pending_compaction_bytes", 1, "What compaction has to rewrite, an estimate."),
    G("store_compactions_running", "store_running_compactions", 1, "Compactions under way."),
    G("store_flushes_running", "store_running_flushes", 1, "Flushes under way."),
    G("store_writes_stopped", "store_writes_stopped", 1, "1: RocksDB takes no writes."),
    G("store_background_errors", "store_background_errors", 1, "Failures of RocksDB; above 0 it writes nothing more."),
    G("store_table_readers_bytes", "store_table_readers_bytes", 1, "Indexes and filters outside of the block cache."),
    /* CLUSTER INFO, and what scrape_cluster adds to it */
    G("cluster_state", "cluster_state", 1, "1: the cluster is ok for this node; 0: it is not."),
    G("cluster_slots_assigned", "cluster_slots_assigned", 1, "Slots that have an owner."),
    G("cluster_slots_ok", "cluster_slots_ok", 1, "Slots whose owner is reached."),
    G("cluster_slots_pfail", "cluster_slots_pfail", 1, "Slots whose owner this node does not reach."),
    G("cluster_slots_fail", "cluster_slots_fail", 1, "Slots whose owner has failed."),
    G("cluster_known_nodes", "cluster_known_nodes", 1, "Nodes that this one knows, itself too."),
    G("cluster_size", "cluster_size", 1, "Masters that have slots."),
    G("cluster_epoch", "cluster_current_epoch", 1, "Present epoch of the cluster."),
    C("cluster_messages_sent", "cluster_stats_messages_sent", 1, "Messages to other nodes."),
    C("cluster_messages_received", "cluster_stats_messages_received", 1, "Messages of other nodes."),
    G("cluster_slots_migrating", "slots_migrating", 1, "Slots that CLUSTER SETSLOT has opened to leave this node."),
    G("cluster_slots_importing", "slots_importing", 1, "Slots that CLUSTER SETSLOT has opened to come here."),
    C("cluster_failovers", "failovers", 1, "How often this node has taken its master's place since the start."),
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

    info_text(s->node, NULL, 0, &text);
    if (cluster != NULL)
        cluster_service_read(cluster, report, &text);
    else if (node_is_cluster(s->node))
        buf_append_str(&text, "cluster_state:fail\r\n"); /* it loads, and takes no part yet */
    fields_parse(&s->info, &text);
}

static void scrape_commands(struct scrape *s)
{
    const struct registry *r = node_registry(s->node);

    s->commands = malloc(registry_count(r) * sizeof *s->commands);
    check(s->commands != NULL);
    for (size_t i = 0; i < registry_count(r); i++) {
        struct command_figures *c = &s->commands[s->command_count];

        stats_command(node_stats(s->node), i, &c->stats);
        c->name = registry_at(r, i)->name;
        if (c->stats.calls + c->stats.rejected + c->stats.failed > 0)
            s->command_count++;
    }
}

void http_metrics(const struct http_request *r, struct http_answer *a)
{
    struct scrape s = {.node = r->node, .out = &a->body};

    a->type = HTTP_METRICS;
    scrape_info(&s);
    scrape_commands(&s);
    write_metrics(&s, metrics_own, metrics_own_count);
    write_metrics(&s, metrics_labelled, metrics_labelled_count);
    write_metrics(&s, metrics_redis, metrics_redis_count);
    free(s.commands);
    fields_free(&s.info);
}
