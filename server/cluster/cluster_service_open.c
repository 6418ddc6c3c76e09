/*
 * cluster_service_open.c - opens the service with its files, its core and its bus, starts it, and closes it.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "cluster/identity/identity.h"
#include "engine/set/set.h"
#include "engine/set/slot/journal.h"
#include "persistence/atomic_file.h"
#include "persistence/control.h"
#include "persistence/state_file.h"
#include "persistence/vfs.h"
#include "persistence/wal.h"
#include "server/cluster/bus_settings.h"
#include "server/cluster/claim_log.h"
#include "server/cluster/cluster_service_priv.h"
#include "server/cluster/cluster_sync.h"
#include "server/cluster/map_board.h"
#include "server/cluster/peer_watermarks.h"
#include "server/cluster/route.h"
#include "server/cluster/slot_drop.h"
#include "server/cluster/write_hold.h"
#include "server/net/tls_settings.h"
#include "server/node/node.h"
#include "server/replication/state/repl_ledger.h"
#include "server/snapshot/origin.h"

enum { NODES_CONF_BYTES_MAX = 64 << 20 };

static void guard_exec(void *context, bool begin)
{
    struct cluster_service *s = context;

    if (begin)
        pthread_mutex_lock(&s->lock);
    else
        pthread_mutex_unlock(&s->lock);
}

static void on_dropped(void *context, slot_t slot)
{
    cluster_service_step(context, &(struct cluster_event){.type = CLUSTER_EVENT_DROPPED, .slots = &slot, .slot_count = 1}, NULL, NULL);
}

static bool is_replica(void *context)
{
    return node_is_replica(((struct cluster_service *)context)->node);
}

/* cluster-config-file may be a path: from the data folder, or from the root. */
static void place_file(struct cluster_service *s, const struct cluster_service_options *options)
{
    const char *slash = strrchr(options->config_file, '/');
    struct buf dir = {0};

    if (slash == NULL || options->config_file[0] != '/')
        buf_append_str(&dir, options->dir);
    if (slash != NULL) {
        if (dir.size > 0)
            buf_append_byte(&dir, '/');
        buf_append(&dir, options->config_file, (size_t)(slash - options->config_file));
    }
    if (dir.size == 0)
        buf_append_byte(&dir, '/');
    buf_append_byte(&dir, 0);
    s->dir = (char *)dir.data;
    s->config_file = strdup(slash != NULL ? slash + 1 : options->config_file);
}

static enum err lock_files(struct cluster_service *s)
{
    char path[VFS_PATH_MAX];
    struct buf name = {0};

    TRY(vfs_posix()->make_dir(vfs_posix()->context, s->dir));
    buf_append_format(&name, "%s.lock", s->config_file);
    buf_append_byte(&name, 0);
    vfs_path(path, s->dir, (const char *)name.data);
    buf_free(&name);
    s->lock_fd = open(path, O_CREAT | O_RDWR | O_CLOEXEC, 0644);
    if (s->lock_fd < 0)
        return err_set(ERR_IO, "cannot open %s: %s", path, strerror(errno));
    if (flock(s->lock_fd, LOCK_EX | LOCK_NB) != 0)
        return err_set(ERR_IO,
                       "%s is already used by a different Cairn Cluster node. Please make sure that different "
                       "nodes use different cluster configuration files.",
                       s->config_file);
    return OK;
}

/*
 * The bus is silent meanwhile, so this does not wait for a long command on a slot that has keys. It does wait for an empty slot, which
 * may be about to get its first key. The slot's owner may want to read the core during that wait.
 */
static uint64_t count_keys(void *context, slot_t slot)
{
    struct cluster_service *s = context;
    struct set_slot_figures now;
    uint64_t keys;

    set_slot_figures(node_set(s->node), 0, slot, &now);
    if (now.keys > 0)
        return now.keys;
    if (s->stepping)
        pthread_mutex_unlock(&s->core_lock);
    keys = set_slot_keys(node_set(s->node), 0, slot);
    if (s->stepping)
        pthread_mutex_lock(&s->core_lock);
    return keys;
}

static_assert((int)CLUSTER_HISTORIES_MAX == HISTORY_ANCESTORS_MAX + 1, "the core is told of a log's history and of all its ancestors");

/* A start after a power cut begins a new history, so a replica that is ahead may still have the replication ID of an ancestor. */
static struct cluster_found_log found_log(struct wal *wal, lsn_t end)
{
    struct cluster_found_log log = {.end = end};
    struct history h;

    wal_history(wal, &h);
    log.generation = h.generation;
    log.histories[0] = history_number(h.replid);
    for (unsigned i = 0; i < h.ancestors_count; i++) {
        log.histories[i + 1] = history_number(h.ancestors[i].replid);
        log.ends[i + 1] = h.ancestors[i].end;
    }
    return log;
}

static enum err core_open(struct cluster_service *s, const struct cluster_service_options *options)
{
    struct cluster_options core = {.config = options->config, .has_data = options->has_data, .replication = s->repl != NULL};
    struct buf conf = {0};
    bool noted = false;
    enum err e;

    if (node_is_cluster(s->node)) /* the slots of a group never move */
        core.keys = (struct cluster_keys){count_keys, s};
    core.copy_id = control_get(wal_control(node_wal(s->node))).copy_id;
    core.log = found_log(node_wal(s->node), options->found_end);
    /* An import is not logged. */
    core.no_history = wal_tail(node_wal(s->node)) == 0 && set_keys(node_set(s->node), 0) == 0 && !options->has_data;
    if (s->repl != NULL)
        TRY(repl_ledger_read(s->repl));
    s->file = state_file_new(vfs_posix(), s->dir, s->config_file);
    e = state_file_read(s->file, NODES_CONF_BYTES_MAX, &conf, &noted);
    if (e == OK && noted) /* durable before anything is said of it */
        e = state_file_save(s->file, buf_slice(&conf));

    if (e == OK || e == ERR_NOT_FOUND) {
        core.nodes_conf = buf_slice(&conf);
        check(getrandom(&core.seed, sizeof core.seed, 0) == sizeof core.seed);
        if ((e = cluster_new(&core, &s->core)) != OK)
            (void)err_context(e, "%s/%s", s->dir, s->config_file);
        else
            s->region = region_status(s->core);
    }
    buf_free(&conf);
    return e == OK && cluster_found_other_copy(s->core) ? origin_note_loss(s->node) : e; /* before nodes.conf forgets the old copy */
}

enum err cluster_service_check_file(const struct cluster_config *config, const char *path)
{
    struct cluster *core = NULL;
    struct buf conf = {0};
    enum err e = atomic_file_read(vfs_posix(), path[0] == '/' ? "/" : ".", path, NODES_CONF_BYTES_MAX, &conf);

    if (e == OK)
        e = cluster_new(&(struct cluster_options){.config = *config, .nodes_conf = buf_slice(&conf), .replication = true}, &core);
    cluster_free(core);
    buf_free(&conf);
    return e == OK || e == ERR_NOT_FOUND ? OK : err_context(e, "%s", path);
}

static void init_lock(struct cluster_service *s)
{
    pthread_mutexattr_t recursive;

    pthread_mutexattr_init(&recursive);
    pthread_mutexattr_settype(&recursive, PTHREAD_MUTEX_RECURSIVE);
    pthread_mutex_init(&s->lock, &recursive);
    pthread_mutex_init(&s->core_lock, NULL);
    pthread_mutex_init(&s->region_lock, NULL);
    pthread_mutexattr_destroy(&recursive);
}

static enum err bus_make(struct cluster_service *s, const struct cluster_service_options *options)
{
    struct bus_options bus = {.addresses = options->addresses,
                              .address_count = options->address_count,
                              .port = cluster_bus_port(&options->config),
                              .send_buffer_max = options->send_buffer_max,
                              .event = cluster_service_on_event,
                              .message = cluster_service_on_message,
                              .context = s};

    bus_settings_read(node_config(s->node), &bus.policy);
    s->tls_first = options->config.tls_cluster;
    if (bus.policy.tls && options->config.tls_port == 0)
        return err_set(ERR_INVALID, "tls-cluster needs a tls-port, from which the bus port is derived");
    if (bus.policy.tls || bus.policy.tls_is_optional)
        TRY(tls_settings_load(node_tls(s->node), &bus.take_tls));
    return bus_open(&bus, &s->bus);
}

enum err cluster_service_open(const struct cluster_service_options *options, struct cluster_service **out)
{
    struct cluster_service *s = xcalloc(1, sizeof *s);
    enum err e = OK;

    s->node = options->node;
    s->repl = node_replication(options->node);
    s->observer = options->observer;
    s->observer_context = options->observer_context;
    place_file(s, options);
    s->lock_fd = -1;
    s->wall_start_ms = clock_steady_ms();
    s->monotonic_start_ms = clock_ms(CLOCK_MONOTONIC);
    atomic_init(&s->writes_until_ms, INT64_MAX);
    s->board = map_board_new();
    init_lock(s);
    cluster_holdings_open(s);
    for (unsigned db = 1; db < node_databases(s->node) && node_is_cluster(s->node) && e == OK; db++)
        if (set_keys(node_set(s->node), db) > 0)
            e = err_set(ERR_INVALID,
                        "database %u holds keys, but a cluster node has only database 0. Start with cluster-enabled no, "
                        "and move the keys to database 0 or flush that database.",
                        db);
    if (e != OK || (e = lock_files(s)) != OK || (e = core_open(s, options)) != OK || (e = bus_make(s, options)) != OK) {
        cluster_service_close(s);
        return e;
    }
    peer_watermarks_load(s);
    s->found_end = identity_found_end(s->core);
    s->is_unproven = s->is_unconfirmed = identity_status(s->core) != IDENTITY_STATUS_OK;
    s->drop = slot_drop_new(&(struct slot_drop_options){.set = node_set(s->node),
                                                        .journal = node_journal(s->node),
                                                        .dropped = on_dropped,
                                                        .forbidden = is_replica,
                                                        .announce = claim_log_announce_drop,
                                                        .context = s});
    s->hold = write_hold_new(s->node, cluster_service_on_held, s);
    /* In a group and in a copy, the core says what it waits for. */
    if (cluster_data_lost(s->core) && node_is_cluster(s->node) && identity_status(s->core) != IDENTITY_STATUS_COPY)
        log_event(LOG_WARNING,
                  "data_lost: the data in %s does not match the cluster configuration in %s. This master serves no keys "
                  "until a replica has taken over. To serve the remaining data instead, send it CLUSTER FAILOVER TAKEOVER",
                  node_dir(s->node), s->config_file);
    cluster_obey_publish(s);
    node_set_route(s->node, options->route != NULL ? options->route : route_gate, s);
    node_set_exec_guard(s->node, guard_exec, s);
    *out = s;
    return OK;
}

void cluster_service_start(struct cluster_service *s)
{
    cluster_service_step(s, &(struct cluster_event){.type = CLUSTER_EVENT_START}, NULL, NULL);
    if (s->repl != NULL)
        cluster_sync_attach(s, s->repl);
    /* Links are begun before the bus thread passes on what clients have published. */
    cluster_service_step(s, &(struct cluster_event){.type = CLUSTER_EVENT_TICK}, NULL, NULL);
    bus_start(s->bus);
    peer_watermarks_start(s);
    atomic_store(&s->started, true);
}

void cluster_service_stop_bus(struct cluster_service *s)
{
    bus_stop(s->bus);
}

/* The core's changes since the last tick are newer than what has been noted. */
static void save_last_changes(struct cluster_service *s)
{
    struct buf text = {0};

    if (cluster_service_started(s))
        cluster_print_unsaved(s->core, &text);
    if (text.size > 0 || s->unsaved.size > 0)
        cluster_obey_save(s, buf_slice(text.size > 0 ? &text : &s->unsaved));
    buf_free(&text);
}

void cluster_service_close(struct cluster_service *s)
{
    if (s == NULL)
        return;
    slot_drop_stop(s->drop); /* they step the core, which speaks to the bus */
    write_hold_stop(s->hold);
    bus_close(s->bus);
    background_stop(&s->watermark_saver);
    save_last_changes(s);
    slot_drop_free(s->drop);
    write_hold_free(s->hold);
    cluster_free(s->core);
    state_file_free(s->file);
    map_board_free(s->board);
    if (s->lock_fd >= 0)
        close(s->lock_fd);
    buf_free(&s->unsaved);
    pthread_mutex_destroy(&s->lock);
    pthread_mutex_destroy(&s->core_lock);
    pthread_mutex_destroy(&s->region_lock);
    free(s->put_off);
    free(s->holdings);
    free(s->dir);
    free(s->config_file);
    free(s);
}
