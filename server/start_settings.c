/*
 * start_settings.c - from the table of settings to what the start needs.
 */
#include "server/start_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "base/log_line.h"
#include "cluster/model/announce.h"
#include "server/cmd/tables.h"
#include "server/conf/config.h"
#include "server/conf/group_directives.h"
#include "server/group/group_settings.h"
#include "server/memory_split.h"
#include "server/run/registry.h"

/* A text that the options own. */
static const char *keep(struct options *o, char *text)
{
    check(text != NULL && o->owned_count < OPTIONS_TEXTS_MAX);
    return o->owned[o->owned_count++] = text;
}

static const char *text(struct options *o, const char *name)
{
    struct buf b = {0};

    (void)config_string(o->config, name, &b);
    return keep(o, (char *)b.data);
}

static void output_limits(struct config *c, struct client_limits *limits)
{
    static const char *const classes[] = {"normal", "slave", "pubsub"};
    char **words = NULL;
    size_t count = config_words(c, "client-output-buffer-limit", &words);

    for (size_t i = 0; i + 3 < count; i += 4)
        for (size_t k = 0; k < 3; k++)
            if (strcmp(words[i], classes[k]) == 0)
                limits->output[k] = (struct client_output_limit){.hard_bytes = strtoull(words[i + 1], NULL, 10),
                                                                 .soft_bytes = strtoull(words[i + 2], NULL, 10),
                                                                 .soft_s = strtoll(words[i + 3], NULL, 10)};
    config_words_free(words, count);
}

/* maxmemory-clients: bytes, or minus the percent of the memory that maxmemory stands for. */
static uint64_t clients_memory(struct config *c)
{
    int64_t limit = config_int(c, "maxmemory-clients");

    if (limit >= 0)
        return (uint64_t)limit;
    if (config_int(c, "maxmemory") > 0)
        return (uint64_t)config_int(c, "maxmemory") / 100 * (uint64_t)-limit;
    return memory_split_here(0).total / 100 * (uint64_t)-limit;
}

struct client_limits options_limits(struct config *c)
{
    struct client_limits limits = client_limits_default();
    uint64_t memory = memory_split_here((uint64_t)config_int(c, "maxmemory")).total;

    limits.maxclients = (uint64_t)config_int(c, "maxclients");
    limits.query_bytes_max = (uint64_t)config_int(c, "client-query-buffer-limit");
    limits.bulk_bytes_max = (uint64_t)config_int(c, "proto-max-bulk-len");
    limits.memory_bytes_max = clients_memory(c);
    limits.reuse_bytes_max = memory / 32;
    limits.unread_bytes_max = memory / 2;
    if (limits.memory_bytes_max != 0 && limits.memory_bytes_max / 2 < limits.unread_bytes_max)
        limits.unread_bytes_max = limits.memory_bytes_max / 2; /* the others are not to be closed for it */
    limits.timeout_s = config_int(c, "timeout");
    limits.keepalive_s = config_int(c, "tcp-keepalive");
    limits.protected_mode = config_bool(c, "protected-mode");
    output_limits(c, &limits);
    return limits;
}

static void copy_text(struct config *c, const char *name, char *out, size_t size)
{
    struct buf b = {0};

    snprintf(out, size, "%s", config_string(c, name, &b));
    buf_free(&b);
}

/* The address field of the bus is too short for many Kubernetes names. Such a name travels as the host name instead. */
static void announce_names(struct config *c, struct cluster_config *out)
{
    char address[CLUSTER_NAME_SIZE];
    size_t size;

    copy_text(c, "cluster-announce-hostname", out->announce_hostname, sizeof out->announce_hostname);
    copy_text(c, "cluster-announce-ip", address, sizeof address);
    size = strlen(address) + 1;
    if (size <= sizeof out->announce_ip) {
        memcpy(out->announce_ip, address, size);
        return;
    }
    log_event(LOG_WARNING, "cluster-announce-ip has more than %d characters, so peers use the address that they see. The name is %s",
              CLUSTER_IP_SIZE - 1,
              out->announce_hostname[0] == '\0' ? "announced as this node's host name." : "ignored: cluster-announce-hostname is set.");
    if (out->announce_hostname[0] == '\0')
        memcpy(out->announce_hostname, address, size);
}

static void announce_for_clients(struct config *c, struct cluster_announce *out)
{
    struct buf zone = {0};

    copy_text(c, "cluster-announce-client-ipv4", out->address.ipv4, sizeof out->address.ipv4);
    copy_text(c, "cluster-announce-client-ipv6", out->address.ipv6, sizeof out->address.ipv6);
    out->address.port = (uint16_t)config_int(c, "cluster-announce-client-port");
    out->address.tls_port = (uint16_t)config_int(c, "cluster-announce-client-tls-port");
    if (announce_zone_valid(config_string(c, "availability-zone", &zone)))
        copy_text(c, "availability-zone", out->zone, sizeof out->zone);
    else
        log_event(LOG_WARNING, "availability-zone is not announced in the cluster. Use at most %d printable ASCII characters, without "
                               "spaces, commas, quotes, backslashes or equals signs.", CLUSTER_NAME_SIZE - 1);
    buf_free(&zone);
}

void options_log(struct config *c)
{
    log_level_set((enum log_level)config_int(c, "loglevel"));
    log_format_set((enum log_format)config_int(c, "log-format"), (enum log_timestamp)config_int(c, "log-timestamp-format"));
}

void options_cluster(struct config *c, struct cluster_config *out)
{
    cluster_config_default(out);
    out->port = (uint16_t)config_int(c, "port");
    out->tls_port = (uint16_t)config_int(c, "tls-port");
    out->bus_port = (uint16_t)config_int(c, "cluster-port");
    out->tls_cluster = config_bool(c, "tls-cluster");
    out->tls_replication = config_bool(c, "tls-replication");
    out->announce_port = (uint16_t)config_int(c, "cluster-announce-port");
    out->announce_tls_port = (uint16_t)config_int(c, "cluster-announce-tls-port");
    out->announce_bus_port = (uint16_t)config_int(c, "cluster-announce-bus-port");
    announce_names(c, out);
    announce_for_clients(c, &out->announce_client);
    copy_text(c, "cluster-announce-human-nodename", out->announce_human_nodename, sizeof out->announce_human_nodename);
    out->preferred_endpoint = (enum cluster_endpoint)config_int(c, "cluster-preferred-endpoint-type");
    out->health_timeout_ms = config_int(c, "health-timeout");
    out->node_timeout_ms = config_int(c, "cluster-node-timeout");
    out->repl_ping_period_ms = (msec_t)config_int(c, "repl-ping-replica-period") * 1000;
    out->replica_validity_factor = (int)config_int(c, "cluster-replica-validity-factor");
    out->migration_barrier = (int)config_int(c, "cluster-migration-barrier");
    out->allow_replica_migration = config_bool(c, "cluster-allow-replica-migration");
    out->repair = config_bool(c, "cluster-repair");
    out->spread_masters = config_bool(c, "cluster-spread-masters");
    out->spread_pause_ms = config_int(c, "cluster-spread-pause") * 1000;
    out->require_full_coverage = config_bool(c, "cluster-require-full-coverage");
    out->sync_replication = config_bool(c, "sync-replication");
    out->sync_min_copies = (int)config_int(c, "sync-min-copies");
    out->replica_no_failover = config_bool(c, "cluster-replica-no-failover");
    out->allow_reads_when_down = config_bool(c, "cluster-allow-reads-when-down");
    out->allow_pubsubshard_when_down = config_bool(c, "cluster-allow-pubsubshard-when-down");
    group_settings_read(c, &out->group);
    copy_text(c, "region", out->region, sizeof out->region);
    out->lazy_setslot = options_fsync(c) != WAL_FSYNC_ALWAYS;
}

enum wal_fsync options_fsync(struct config *c)
{
    static const enum wal_fsync policies[] = {WAL_FSYNC_EVERYSEC, WAL_FSYNC_ALWAYS, WAL_FSYNC_NO}; /* as in the table */

    return policies[config_int(c, "appendfsync")];
}

uint64_t options_retention(struct config *c)
{
    const uint64_t backlog_default = 1 << 20;
    uint64_t own = (uint64_t)config_int(c, "wal-retention-bytes"), backlog = (uint64_t)config_int(c, "repl-backlog-size");

    return backlog > backlog_default && backlog > own ? backlog : own;
}

/* rename-command NAME NEW-NAME: pairs of words. */
static enum err rename_commands(struct config *c, struct registry *registry)
{
    char **words = NULL;
    size_t count = config_words(c, "rename-command", &words);
    enum err e = OK;

    for (size_t i = 0; i + 1 < count && e == OK; i += 2) {
        e = registry_rename(registry, slice_str(words[i]), slice_str(words[i + 1]));
        if (e == ERR_NOT_FOUND)
            e = err_set(ERR_INVALID, "rename-command: no such command '%s'", words[i]);
        else if (e == ERR_EXISTS)
            e = err_set(ERR_INVALID, "rename-command: target command name already exists: '%s'", words[i + 1]);
    }
    config_words_free(words, count);
    return e;
}

enum err options_registry(struct config *c, struct registry **out)
{
    struct registry *registry;
    enum err e;

    TRY(registry_new(command_tables, command_tables_count, &registry));
    if ((e = rename_commands(c, registry)) == OK)
        *out = registry;
    else
        registry_free(registry);
    return e;
}

void options_from(struct options *o, struct config *c)
{
    char **words = NULL;
    size_t count = config_words(c, "bind", &words);

    *o = (struct options){.config = c};
    o->config_file = config_file(c);
    o->dir = text(o, "dir");
    o->port = (int)config_int(c, "port");
    o->tls_port = (int)config_int(c, "tls-port");
    o->backlog = (int)config_int(c, "tcp-backlog");
    o->unix_path = text(o, "unixsocket");
    o->unix_group = text(o, "unixsocketgroup");
    o->unix_permissions = (unsigned)config_int(c, "unixsocketperm");
    o->databases = (unsigned)config_int(c, "databases");
    o->workers = (size_t)config_int(c, "workers");
    o->pool_threads = (size_t)config_int(c, "reader-threads");
    o->maxmemory = (uint64_t)config_int(c, "maxmemory");
    o->allocator = (struct allocator_wishes){.huge_pages = !config_bool(c, "disable-thp"),
                                             .background = config_bool(c, "jemalloc-bg-thread"),
                                             .memory = memory_split_here(o->maxmemory).total};
    o->dirty_bytes_max = (uint64_t)config_int(c, "set-dirty-bytes-max");
    o->log_bytes_max = (uint64_t)config_int(c, "wal-floor-bytes-max");
    o->segment_bytes = (uint64_t)config_int(c, "wal-segment-bytes");
    o->retain_bytes = options_retention(c);
    o->retain_ms = config_int(c, "wal-retention-seconds") * 1000;
    o->disk_free_min = (uint64_t)config_int(c, "disk-free-min");
    o->fsync = options_fsync(c);
    o->limits = options_limits(c);
    o->daemonize = config_bool(c, "daemonize");
    o->pid_file = text(o, "pidfile");
    o->log_file = text(o, "logfile");
    o->cluster = config_bool(c, "cluster-enabled");
    o->group_name = group_directives_enabled(c) ? text(o, "group-name") : NULL;
    o->cluster_config_file = text(o, "cluster-config-file");
    for (size_t i = 0; i < count && o->bind_count < OPTIONS_BIND_MAX; i++)
        o->bind[o->bind_count++] = keep(o, strdup(words[i]));
    config_words_free(words, count);
}

void options_fini(struct options *o)
{
    for (size_t i = 0; i < o->owned_count; i++)
        free(o->owned[i]);
    o->owned_count = 0;
}
