/*
 * live_settings.c - the options that act at run time, and what each of them moves.
 *
 * Options not named here are read where they are used, or only at the start (immutable), or have no effect here.
 */
#include "server/live_settings.h"


#include "base/log.h"
#include "base/spool.h"
#include "base/spool_block.h"
#include "base/spool_medium.h"
#include "engine/set/cache/maxdata.h"
#include "engine/set/set.h"
#include "engine/store/store.h"
#include "persistence/wal.h"
#include "server/client/clients.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/files.h"
#include "server/group/group_settings.h"
#include "server/lifecycle.h"
#include "server/memory_split.h"
#include "server/memory_watch.h"
#include "server/net/tls.h"
#include "server/net/tls_settings.h"
#include "server/node/node_priv.h"
#include "server/pubsub/pubsub.h"
#include "server/pubsub/tracking.h"
#include "server/run/oversize.h"
#include "server/run/slot_usage.h"
#include "server/script/script.h"
#include "server/start_settings.h"
#include "server/stat/memory.h"

enum { MEMORY_LEAST = 1 << 20 }; /* bytes that the server takes without any data, at the very least */

static enum err logging(void *context, struct config *c)
{
    (void)context;
    options_log(c);
    return OK;
}

/* All zeros unless maxclients has been raised. */
static struct files_split files_for(struct node *n, const struct client_limits *l)
{
    bool is_raised = l->maxclients > clients_limits(node_clients(n)).maxclients;

    return is_raised ? files_split_here(node_config(n), l->maxclients) : (struct files_split){0};
}

static enum err enough_files(void *context, struct config *c)
{
    struct client_limits l = options_limits(c);
    struct files_split files = files_for(context, &l);

    if (files.clients < l.maxclients && files.limit != 0)
        return err_set(ERR_INVALID, "The operating system is not able to handle the specified number of clients, try with %llu",
                       (unsigned long long)files.clients);
    return OK;
}

static enum err limits(void *context, struct config *c)
{
    struct client_limits l = options_limits(c);
    struct files_split files = files_for(context, &l);

    l.files_last = files.limit != 0 ? files.last : clients_limits(node_clients(context)).files_last;
    clients_limits_set(node_clients(context), &l);
    set_string_max(node_set(context), l.bulk_bytes_max);
    (void)clients_evict(node_clients(context));
    return OK;
}

static enum err retention(void *context, struct config *c)
{
    wal_retention_set(node_wal(context), options_retention(c), config_int(c, "wal-retention-seconds") * 1000);
    return OK;
}

static enum err free_space(void *context, struct config *c)
{
    wal_space_reserve_set(node_wal(context), (uint64_t)config_int(c, "disk-free-min"));
    spool_set_reserve((uint64_t)config_int(c, "disk-free-min"));
    return OK;
}

static void note_memory(struct node *n, struct config *c)
{
    int64_t most = config_int(c, "maxmemory");

    node_set_memory_short(n, most > 0 && most < MEMORY_LEAST);
}

static enum err memory(void *context, struct config *c)
{
    struct memory_split m = memory_split_here((uint64_t)config_int(c, "maxmemory"));

    store_cache_resize(node_store(context), m.cache);
    spool_set_budget(m.clients);
    spool_medium_set_budget(m.medium);
    spool_block_set_limit(memory_split_anonymous_max(m.total));
    memory_keep_free_pages(memory_split_keeps_free_pages(m.total));
    atomic_store(&((struct node *)context)->memory_total, m.total);
    oversize_limit_spool(context);
    node_set_objects_share(context, m.set);
    memory_watch_budget(context);
    note_memory(context, c);
    return OK;
}

/* The two policies of Redis 8.6 that follow noeviction in the directive's words go by the last write, which keys do not record here. */
static enum set_policy policy_of(struct config *c)
{
    int64_t word = config_int(c, "maxmemory-policy");

    if (word <= SET_NOEVICTION)
        return (enum set_policy)word;
    log_event(LOG_WARNING,
              "maxmemory-policy: volatile-lrm and allkeys-lrm behave like volatile-lru and allkeys-lru, so reads also count as use");
    return word == SET_NOEVICTION + 1 ? SET_VOLATILE_LRU : SET_ALLKEYS_LRU;
}

static enum err data(void *context, struct config *c)
{
    const int64_t samples_max = 64;
    int64_t samples = config_int(c, "maxmemory-samples"), bytes = config_int(c, "maxdata");
    const struct set_maxdata bound = {.bytes = (uint64_t)bytes,
                                      .policy = policy_of(c),
                                      .samples = (unsigned)(samples < samples_max ? samples : samples_max),
                                      .pace.log_factor = (unsigned)config_int(c, "lfu-log-factor"),
                                      .pace.decay_minutes = (unsigned)config_int(c, "lfu-decay-time")};

    if (bound.policy != SET_NOEVICTION && bytes == 0)
        log_event(LOG_WARNING, "maxmemory-policy evicts nothing without maxdata. maxmemory limits only the memory, and keys that do not "
                               "fit stay on disk. Set maxdata to limit the data set");
    set_maxdata(node_set(context), &bound);
    return OK;
}

static enum err scripts(void *context, struct config *c)
{
    struct node *n = context;

    (void)c;
    if (n->is_recovered)
        scripts_configure(n);
    return OK;
}

static enum err streams(void *context, struct config *c)
{
    node_set_stream_node_entries(context, (uint64_t)config_int(c, "stream-node-max-entries"));
    return OK;
}

static enum err slot_stats(void *context, struct config *c)
{
    slot_usage_switch(node_slot_usage(context), config_bool(c, "cluster-slot-stats-enabled"));
    return OK;
}

/* The log always runs: saying no to it would promise something else. */
static enum err append_only(void *context, struct config *c)
{
    (void)context;
    return config_bool(c, "appendonly") ? OK : err_set(ERR_INVALID, "the write-ahead log cannot be turned off");
}

/* Unlike node_cluster, this returns the service as soon as it has read its settings. */
static struct cluster_service *cluster_of(const struct node *n)
{
    return n->is_recovered ? n->cluster_service : NULL;
}

static enum err cluster(void *context, struct config *c)
{
    struct cluster_config config;

    if (cluster_of(context) == NULL)
        return OK;
    options_cluster(c, &config);
    cluster_service_configure(cluster_of(context), &config, (uint64_t)config_int(c, "cluster-link-sendbuf-limit"));
    return OK;
}

struct region_change {
    const char *name, *refusal;
};

static void judge_region(void *context, struct cluster *core)
{
    struct region_change *change = context;

    change->refusal = region_refuses_name(core, change->name);
}

static enum err region(void *context, struct config *c)
{
    struct buf text = {0};
    struct region_change change = {.name = config_string(c, "region", &text)};

    if (cluster_of(context) != NULL)
        cluster_service_read(cluster_of(context), judge_region, &change);
    buf_free(&text);
    return change.refusal != NULL ? err_set(ERR_INVALID, "%s", change.refusal) : OK;
}

static enum err source(void *context, struct config *c)
{
    struct buf text = {0};

    if (cluster_of(context) != NULL)
        cluster_service_set_source(cluster_of(context), config_string(c, "bind-source-addr", &text));
    buf_free(&text);
    return OK;
}

static enum err fsync_policy(void *context, struct config *c)
{
    wal_fsync_policy_set(node_wal(context), options_fsync(c));
    return cluster(context, c);
}

/* The bus keeps its port, and it must go on accepting the peers that have not changed yet. */
static enum err tls_cluster(void *context, struct config *c)
{
    if (!node_has_bus(context) || !config_differs(c, "tls-cluster"))
        return OK;
    if (!config_bool(c, "tls-cluster-optional") || config_int(c, "cluster-port") == 0 || config_int(c, "port") == 0)
        return err_set(ERR_INVALID, "without a restart, this change needs port, tls-port, cluster-port and tls-cluster-optional. "
                                    "Use cairn-cluster tls");
    return OK;
}

/* A bus that was opened without TLS has no certificates yet. */
static enum err tls_optional(void *context, struct config *c)
{
    struct tls_context *loaded;

    if (cluster_of(context) == NULL || !config_bool(c, "tls-cluster-optional"))
        return OK;
    TRY(tls_settings_load(node_tls(context), &loaded));
    cluster_service_set_tls(cluster_of(context), loaded);
    return OK;
}

static enum err bus_policy(void *context, struct config *c)
{
    (void)c;
    if (cluster_of(context) != NULL)
        cluster_service_update_bus_policy(cluster_of(context));
    return OK;
}

/* Certificates are read again; connections that exist keep theirs. */
static enum err tls(void *context, struct config *c)
{
    struct cluster_service *s = cluster_of(context);
    bool has_port = node_tls_port(context) != 0, connects = config_bool(c, "tls-replication") || config_bool(c, "tls-cluster");
    bool of_bus = s != NULL && (config_bool(c, "tls-cluster") || config_bool(c, "tls-cluster-optional"));
    struct tls_context *loaded = NULL, *for_bus = NULL;
    enum err e;

    if (!has_port && !(connects && tls_settings_were_loaded(node_tls(context)))) /* the files may be named one by one */
        return OK;
    e = has_port ? tls_settings_load_for_port(node_tls(context), &loaded) : tls_settings_load(node_tls(context), &loaded);
    /* The bus needs a context of its own. Otherwise a client could resume its session there, without a certificate. */
    if (e != OK || (of_bus && tls_settings_load(node_tls(context), &for_bus) != OK)) {
        tls_context_free(loaded);
        log_event(LOG_WARNING, "TLS settings refused: error=\"%s\"", err_text());
        return err_set(ERR_INVALID, "Unable to update TLS configuration. Check server logs.");
    }
    if (has_port)
        tls_settings_use_for_ports(node_tls(context), loaded);
    else
        tls_context_free(loaded);
    if (of_bus)
        cluster_service_set_tls(s, for_bus);
    return OK;
}

static enum err notifications(void *context, struct config *c)
{
    pubsub_notify(node_pubsub(context), (unsigned)config_int(c, "notify-keyspace-events"));
    return OK;
}

static enum err tracking_keys(void *context, struct config *c)
{
    tracking_keys_max(node_pubsub(context), (size_t)config_int(c, "tracking-table-max-keys"));
    return OK;
}

static void memory_tick(void *context, msec_t now_ms)
{
    (void)now_ms;
    (void)clients_evict(node_clients(context));
    memory_watch_budget(context);
}

void settings_watch(struct node *n, struct config *c)
{
    static const struct {
        const char *name;
        enum config_stage stage;
        config_changed *fn;
    } table[] = {
        {"loglevel", CONFIG_APPLY, logging},
        {"log-format", CONFIG_APPLY, logging},
        {"log-timestamp-format", CONFIG_APPLY, logging},
        {"notify-keyspace-events", CONFIG_APPLY, notifications},
        {"tracking-table-max-keys", CONFIG_APPLY, tracking_keys},
        {"maxclients", CONFIG_CHECK, enough_files},
        {"maxclients", CONFIG_APPLY, limits},
        {"client-query-buffer-limit", CONFIG_APPLY, limits},
        {"proto-max-bulk-len", CONFIG_APPLY, limits},
        {"maxmemory-clients", CONFIG_APPLY, limits},
        {"maxmemory", CONFIG_APPLY, limits},
        {"timeout", CONFIG_APPLY, limits},
        {"tcp-keepalive", CONFIG_APPLY, limits},
        {"protected-mode", CONFIG_APPLY, limits},
        {"client-output-buffer-limit", CONFIG_APPLY, limits},
        {"appendfsync", CONFIG_APPLY, fsync_policy},
        {"appendonly", CONFIG_CHECK, append_only},
        {"wal-retention-bytes", CONFIG_APPLY, retention},
        {"wal-retention-seconds", CONFIG_APPLY, retention},
        {"repl-backlog-size", CONFIG_APPLY, retention},
        {"disk-free-min", CONFIG_APPLY, free_space},
        {"maxmemory", CONFIG_APPLY, memory},
        {"maxmemory", CONFIG_APPLY, scripts},
        {"lua-time-limit", CONFIG_APPLY, scripts},
        {"cluster-slot-stats-enabled", CONFIG_APPLY, slot_stats},
        {"maxdata", CONFIG_APPLY, data},
        {"maxmemory-policy", CONFIG_APPLY, data},
        {"maxmemory-samples", CONFIG_APPLY, data},
        {"lfu-log-factor", CONFIG_APPLY, data},
        {"lfu-decay-time", CONFIG_APPLY, data},
        {"stream-node-max-entries", CONFIG_APPLY, streams},
        {"tls-cluster", CONFIG_CHECK, tls_cluster},
        {"tls-cluster", CONFIG_APPLY, cluster},
        {"tls-cluster", CONFIG_APPLY, bus_policy},
        {"tls-cluster-optional", CONFIG_TRY, tls_optional},
        {"tls-cluster-optional", CONFIG_APPLY, bus_policy},
        {"cluster-secret", CONFIG_APPLY, bus_policy},
        {"cluster-secret-accept", CONFIG_APPLY, bus_policy},
        {"tls-replication", CONFIG_APPLY, cluster},
        {"tls-cert-file", CONFIG_TRY, tls},
        {"tls-key-file", CONFIG_TRY, tls},
        {"tls-key-file-pass", CONFIG_TRY, tls},
        {"tls-client-cert-file", CONFIG_TRY, tls},
        {"tls-client-key-file", CONFIG_TRY, tls},
        {"tls-client-key-file-pass", CONFIG_TRY, tls},
        {"tls-ca-cert-file", CONFIG_TRY, tls},
        {"tls-ca-cert-dir", CONFIG_TRY, tls},
        {"tls-auth-clients", CONFIG_TRY, tls},
        {"tls-protocols", CONFIG_TRY, tls},
        {"tls-ciphers", CONFIG_TRY, tls},
        {"tls-ciphersuites", CONFIG_TRY, tls},
        {"tls-prefer-server-ciphers", CONFIG_TRY, tls},
        {"tls-session-caching", CONFIG_TRY, tls},
        {"tls-session-cache-size", CONFIG_TRY, tls},
        {"tls-session-cache-timeout", CONFIG_TRY, tls},
        {"bind-source-addr", CONFIG_APPLY, source},
        {"repl-ping-replica-period", CONFIG_APPLY, cluster},
        {"health-timeout", CONFIG_APPLY, cluster},
        {"cluster-node-timeout", CONFIG_APPLY, cluster},
        {"cluster-announce-ip", CONFIG_APPLY, cluster},
        {"cluster-announce-port", CONFIG_APPLY, cluster},
        {"cluster-announce-tls-port", CONFIG_APPLY, cluster},
        {"cluster-announce-bus-port", CONFIG_APPLY, cluster},
        {"cluster-announce-hostname", CONFIG_APPLY, cluster},
        {"cluster-announce-human-nodename", CONFIG_APPLY, cluster},
        {"cluster-announce-client-ipv4", CONFIG_APPLY, cluster},
        {"cluster-announce-client-ipv6", CONFIG_APPLY, cluster},
        {"cluster-announce-client-port", CONFIG_APPLY, cluster},
        {"cluster-announce-client-tls-port", CONFIG_APPLY, cluster},
        {"availability-zone", CONFIG_APPLY, cluster},
        {"region", CONFIG_CHECK, region},
        {"region", CONFIG_APPLY, cluster},
        {"cluster-preferred-endpoint-type", CONFIG_APPLY, cluster},
        {"cluster-replica-validity-factor", CONFIG_APPLY, cluster},
        {"cluster-migration-barrier", CONFIG_APPLY, cluster},
        {"cluster-allow-replica-migration", CONFIG_APPLY, cluster},
        {"cluster-repair", CONFIG_APPLY, cluster},
        {"cluster-spread-masters", CONFIG_APPLY, cluster},
        {"cluster-spread-pause", CONFIG_APPLY, cluster},
        {"cluster-require-full-coverage", CONFIG_APPLY, cluster},
        {"cluster-replica-no-failover", CONFIG_APPLY, cluster},
        {"cluster-allow-reads-when-down", CONFIG_APPLY, cluster},
        {"cluster-allow-pubsubshard-when-down", CONFIG_APPLY, cluster},
        {"cluster-link-sendbuf-limit", CONFIG_APPLY, cluster},
        {"sync-replication", CONFIG_APPLY, cluster},
        {"sync-min-copies", CONFIG_APPLY, cluster},
    };

    set_string_max(node_set(n), (uint64_t)config_int(c, "proto-max-bulk-len"));
    oversize_limit_spool(n);
    (void)data(n, c);
    (void)slot_stats(n, c);
    (void)streams(n, c);
    node_add_tick(n, memory_tick, n);
    for (size_t i = 0; i < sizeof table / sizeof *table; i++)
        config_on_change(c, table[i].name, table[i].stage, table[i].fn, n);
    group_settings_watch(c, cluster, n);
}
