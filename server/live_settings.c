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
#include "engine/set/maxdata.h"
#include "engine/set/set.h"
#include "engine/store/store.h"
#include "persistence/wal.h"
#include "server/client/clients.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/files.h"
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
#include "server/start_settings.h"
#include "server/stat/memory.h"

enum { MEMORY_LEAST = 1 << 20 }; /* bytes that the server takes without any data, at the very least */

static enum err logging(void *context, struct config *c)
{
    (void)context;
    options_log(c);
    return OK;
}

static enum err limits(void *context, struct config *c)
{
    struct client_limits l = options_limits(c), before = clients_limits(node_clients(context));
    struct files_split files = l.maxclients > before.maxclients ? files_split_here(l.maxclients) : (struct files_split){0};

    if (files.clients < l.maxclients && files.limit != 0)
        return err_set(ERR_INVALID, "The operating system is not able to handle the specified number of clients, try with %llu",
                       (unsigned long long)files.clients);
    l.files_last = files.limit != 0 ? files.last : before.files_last;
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

static enum err cluster(void *context, struct config *c)
{
    struct cluster_config config;

    if (node_cluster(context) == NULL)
        return OK;
    options_cluster(c, &config);
    cluster_service_configure(node_cluster(context), &config, (uint64_t)config_int(c, "cluster-link-sendbuf-limit"));
    return OK;
}

static enum err source(void *context, struct config *c)
{
    struct buf text = {0};

    if (node_cluster(context) != NULL)
        cluster_service_set_source(node_cluster(context), config_string(c, "bind-source-addr", &text));
    buf_free(&text);
    return OK;
}

static enum err fsync_policy(void *context, struct config *c)
{
    wal_fsync_policy_set(node_wal(context), options_fsync(c));
    return cluster(context, c);
}

/* The bus has its port and its links; the others reach it as they did. */
static enum err tls_cluster(void *context, struct config *c)
{
    struct cluster_service *s = node_cluster(context);

    if (s != NULL && cluster_service_speaks_tls(s) != config_bool(c, "tls-cluster"))
        return err_set(ERR_INVALID, "a cluster node must be restarted to change this directive");
    return OK;
}

/* Certificates are read again; connections that exist keep theirs. */
static enum err tls(void *context, struct config *c)
{
    struct cluster_service *s = node_cluster(context);
    bool of_bus = s != NULL && cluster_service_speaks_tls(s);
    struct tls_context *tls_new = NULL, *tls_bus = NULL;
    enum err e;

    if (node_tls_port(context) == 0)
        return OK;
    e = tls_context_from_settings(c, &tls_new);
    if (e == OK && of_bus)
        e = tls_context_from_settings(c, &tls_bus);
    if (e != OK) {
        tls_context_free(tls_new);
        log_event(LOG_WARNING, "TLS settings refused: error=\"%s\"", err_text());
        return err_set(ERR_INVALID, "Unable to update TLS configuration. Check server logs.");
    }
    node_tls_replace(context, tls_new);
    if (of_bus)
        cluster_service_set_tls(s, tls_bus);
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
        config_changed *fn;
    } table[] = {
        {"loglevel", logging},
        {"log-format", logging},
        {"log-timestamp-format", logging},
        {"notify-keyspace-events", notifications},
        {"tracking-table-max-keys", tracking_keys},
        {"maxclients", limits},
        {"client-query-buffer-limit", limits},
        {"proto-max-bulk-len", limits},
        {"maxmemory-clients", limits},
        {"maxmemory", limits},
        {"timeout", limits},
        {"tcp-keepalive", limits},
        {"protected-mode", limits},
        {"client-output-buffer-limit", limits},
        {"appendfsync", fsync_policy},
        {"appendonly", append_only},
        {"wal-retention-bytes", retention},
        {"wal-retention-seconds", retention},
        {"repl-backlog-size", retention},
        {"disk-free-min", free_space},
        {"maxmemory", memory},
        {"cluster-slot-stats-enabled", slot_stats},
        {"maxdata", data},
        {"maxmemory-policy", data},
        {"maxmemory-samples", data},
        {"lfu-log-factor", data},
        {"lfu-decay-time", data},
        {"stream-node-max-entries", streams},
        {"tls-cluster", tls_cluster},
        {"tls-replication", cluster},
        {"tls-cert-file", tls},
        {"tls-key-file", tls},
        {"tls-key-file-pass", tls},
        {"tls-client-cert-file", tls},
        {"tls-client-key-file", tls},
        {"tls-client-key-file-pass", tls},
        {"tls-ca-cert-file", tls},
        {"tls-ca-cert-dir", tls},
        {"tls-auth-clients", tls},
        {"tls-protocols", tls},
        {"tls-ciphers", tls},
        {"tls-ciphersuites", tls},
        {"tls-prefer-server-ciphers", tls},
        {"tls-session-caching", tls},
        {"tls-session-cache-size", tls},
        {"tls-session-cache-timeout", tls},
        {"bind-source-addr", source},
        {"cluster-node-timeout", cluster},
        {"cluster-announce-ip", cluster},
        {"cluster-announce-port", cluster},
        {"cluster-announce-tls-port", cluster},
        {"cluster-announce-bus-port", cluster},
        {"cluster-announce-hostname", cluster},
        {"cluster-announce-human-nodename", cluster},
        {"cluster-announce-client-ipv4", cluster},
        {"cluster-announce-client-ipv6", cluster},
        {"cluster-announce-client-port", cluster},
        {"cluster-announce-client-tls-port", cluster},
        {"availability-zone", cluster},
        {"cluster-preferred-endpoint-type", cluster},
        {"cluster-replica-validity-factor", cluster},
        {"cluster-migration-barrier", cluster},
        {"cluster-allow-replica-migration", cluster},
        {"cluster-require-full-coverage", cluster},
        {"cluster-replica-no-failover", cluster},
        {"cluster-allow-reads-when-down", cluster},
        {"cluster-allow-pubsubshard-when-down", cluster},
        {"cluster-link-sendbuf-limit", cluster},
        {"sync-replication", cluster},
        {"sync-min-copies", cluster},
    };

    set_string_max(node_set(n), (uint64_t)config_int(c, "proto-max-bulk-len"));
    oversize_limit_spool(n);
    (void)data(n, c);
    (void)slot_stats(n, c);
    (void)streams(n, c);
    node_add_tick(n, memory_tick, n);
    for (size_t i = 0; i < sizeof table / sizeof *table; i++)
        config_on_change(c, table[i].name, table[i].fn, n);
}
