/*
 * node_open.c - the server is composed and taken apart, in order.
 *
 *   open:  directory lock -> log -> store -> set -> pool -> workers -> listener, and with the port open, on a thread of its
 *          own (node_run.c): recovery (import) -> set_start -> cluster; then commands that need data are served
 *   close: listener -> workers -> pool -> cluster -> drain -> set -> log -> store
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <unistd.h>
#include <uv.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/folder.h"
#include "base/log.h"
#include "base/machine.h"
#include "base/rng.h"
#include "base/spool.h"
#include "base/spool_block.h"
#include "base/spool_medium.h"
#include "engine/set/maintain/hint_filter.h"
#include "engine/set/set.h"
#include "engine/store/files.h"
#include "engine/store/store.h"
#include "engine/type/hash/hash_timed.h"
#include "persistence/recovery.h"
#include "persistence/vfs.h"
#include "persistence/vfs_watched.h"
#include "persistence/wal.h"
#include "server/acl/acl.h"
#include "server/acl/acl_group.h"
#include "server/cluster/cluster_info.h"
#include "server/cluster/cluster_service.h"
#include "server/cluster/isolation.h"
#include "server/conf/config.h"
#include "server/group/group_folder.h"
#include "server/group/group_gate.h"
#include "server/group/group_info.h"
#include "server/group/group_service.h"
#include "server/import/import.h"
#include "server/integrity/integrity.h"
#include "server/lifecycle.h"
#include "server/live_settings.h"
#include "server/memory_split.h"
#include "server/migration/move.h"
#include "server/net/loop.h"
#include "server/net/remote.h"
#include "server/net/tls_settings.h"
#include "server/node/group_view.h"
#include "server/node/node_priv.h"
#include "server/node/rehearsal.h"
#include "server/pubsub/pubsub.h"
#include "server/replication/repl.h"
#include "server/run/busy.h"
#include "server/run/hot_keys.h"
#include "server/run/pool.h"
#include "server/run/registry.h"
#include "server/run/replay.h"
#include "server/run/slot_usage.h"
#include "server/run/stats.h"
#include "server/run/waiting.h"
#include "server/script/library.h"
#include "server/script/script.h"
#include "server/snapshot/archiver.h"
#include "server/snapshot/origin.h"
#include "server/snapshot/snapshots.h"
#include "server/space.h"
#include "server/start_settings.h"
#include "server/stat/memory.h"
#include "server/stat/watch.h"

/* ---- Opening ---- */

enum { LOCK_TRIES = 100, LOCK_PAUSE_US = 50000 };

/* This lock still holds when somebody has deleted cairn.lock, taking it for a leftover. */
static enum err lock_log(struct node *n)
{
    enum err e;

    for (int tries = 0; (e = folder_try_lock(n->log_dir, &n->log_lock_fd)) == ERR_AGAIN && tries < LOCK_TRIES; tries++)
        usleep(LOCK_PAUSE_US);
    return e;
}

static enum err lock_directory(struct node *n)
{
    char path[VFS_PATH_MAX];
    bool unfinished;

    TRY(folder_make(n->dir, 0755));
    /* Before the lock file is made, because that restore needs an empty folder (tools/snapshot/restore/place.c). */
    TRY(folder_has(n->dir, "restore.unfinished", &unfinished));
    if (unfinished)
        return err_set(ERR_INVALID, "a restore to %s was interrupted: run cairn-snapshot restore again", n->dir);
    vfs_path(path, n->dir, "cairn.lock");
    n->lock_fd = open(path, O_CREAT | O_RDWR | O_CLOEXEC, 0644);
    if (n->lock_fd < 0)
        return err_set(ERR_IO, "cannot open %s: %s", path, strerror(errno));
    /* A process killed a moment ago still holds it while the kernel takes its memory apart. */
    for (int tries = 0; flock(n->lock_fd, LOCK_EX | LOCK_NB) != 0; tries++) {
        if (tries == LOCK_TRIES)
            return err_set(ERR_IO, "another process uses the directory %s", n->dir);
        usleep(LOCK_PAUSE_US);
    }
    return lock_log(n) == ERR_AGAIN ? ERR_AGAIN : OK; /* open_data creates a missing folder, and reports other errors */
}

/* Until replication knows whether there is a standby region, and what it needs (repl_region.h). */
static void keep_log_for_standby(struct node *n)
{
    struct buf region = {0};

    if (n->config != NULL && config_string(n->config, "region", &region)[0] != '\0')
        wal_standby_retention_set(n->wal, 0, (uint64_t)config_int(n->config, "region-log-retention-bytes"));
    buf_free(&region);
}

static enum err open_data(struct node *n, const struct options *o)
{
    char store_dir[VFS_PATH_MAX];
    struct wal_options wal = wal_options_default();
    struct wal_found found = {0};
    struct history history;
    struct store_options store = {.path = store_dir, .max_open_files = o->store_files, .filter = &hint_filter};
    struct set_options set = {.journal = &n->journal, .databases = n->databases, .log_bytes_max = o->log_bytes_max};
    struct memory_split memory = memory_split_here(o->maxmemory);

    vfs_path(store_dir, n->dir, "store");
    TRY(vfs_posix()->make_dir(vfs_posix()->context, n->log_dir));
    if (n->log_lock_fd < 0)
        TRY(lock_log(n));
    TRY(spool_open(n->dir));
    n->spools = true;
    spool_set_budget(memory.clients);
    spool_medium_set_budget(memory.medium);
    spool_block_set_limit(memory_split_anonymous_max(memory.total));
    memory_keep_free_pages(memory_split_keeps_free_pages(memory.total));
    spool_set_reserve(o->disk_free_min);
    wal.fsync = o->fsync;
    wal.segment_bytes = o->segment_bytes;
    wal.retain_bytes = o->retain_bytes;
    wal.retain_ms = o->retain_ms;
    wal.space_reserve = o->disk_free_min;
    wal.accept_lost_start = true;
    TRY(folder_has(n->dir, "store/" STORE_CURRENT_FILE, &wal.must_exist));
    check(getrandom(&wal.seed, sizeof wal.seed, 0) == sizeof wal.seed);
    TRY(wal_open(vfs_watched(), n->log_dir, &wal, &found, &n->wal));
    keep_log_for_standby(n);
    if (found.torn_bytes > 0)
        log_event(LOG_WARNING, "log: torn tail cut: position=%llu bytes=%llu", (unsigned long long)found.torn_position,
                  (unsigned long long)found.torn_bytes);
    n->log_lossless = found.lossless;
    n->journal = wal_journal(n->wal);
    n->commit_gate = commit_gate_new(n->wal);
    store.block_cache_bytes = memory.cache;
    store.machine_bytes = machine_here().memory_bytes;
    store.write_buffer_bytes = memory.buffers;
    set.dirty_bytes_max = memory.dirty < o->dirty_bytes_max ? memory.dirty : o->dirty_bytes_max;
    store.burst_bytes = set.dirty_bytes_max;
    store.memory_bytes = memory.total;
    TRY(store_open(&store, &n->store));
    TRY(repl_load_resume(n->wal, n->store));
    wal_history(n->wal, &history);
    set.log_first = history.first;
    set.store = n->store;
    set.budget_bytes = memory.set;
    node_set_objects_share(n, memory.set);
    atomic_store(&n->memory_total, memory.total);
    return set_open(&set, &n->set);
}

/* *found_end: the end of the log before this process adds to it. Keys expire from set_start on. */
static enum err recover(struct node *n, lsn_t *found_end)
{
    struct recovery_figures figures = {0};
    msec_t began = clock_steady_ms();
    enum err e = replay_run(n, &figures);

    if (e != OK)
        return err_context(e, "recovery");
    log_event(LOG_NOTICE, "recovery done: from=%llu to=%llu effects=%llu applied=%llu ms=%lld",
              (unsigned long long)figures.from, (unsigned long long)figures.to, (unsigned long long)figures.effects,
              (unsigned long long)figures.applied, (long long)(clock_steady_ms() - began));
    TRY(import_base(n->import, n));
    set_importing(n->set, n->import != NULL);
    *found_end = wal_tail(n->wal);
    TRY(set_start(n->set));
    TRY(import_rest(n->import, n));
    import_figures(n->import, &n->imported_keys, &n->imported_expired);
    set_importing(n->set, false);
    return OK;
}

static enum err open_cluster(struct node *n, const struct options *o, lsn_t found_end)
{
    struct cluster_service_options cluster = {
        .node = n, .dir = n->dir, .config_file = o->cluster_config_file, .addresses = o->bind, .address_count = o->bind_count,
        .send_buffer_max = (uint64_t)config_int(n->config, "cluster-link-sendbuf-limit"), .found_end = found_end};
    struct buf source = {0};

    options_cluster(n->config, &cluster.config);
    if (node_is_group(n))
        n->group = group_service_new(n, &cluster);
    TRY(cluster_service_open(&cluster, &n->cluster_service));
    cluster_service_set_source(n->cluster_service, config_string(n->config, "bind-source-addr", &source));
    buf_free(&source);
    if (node_is_group(n))
        return group_folder_enter(n);
    n->moves = moves_new(n, n->cluster_service);
    return OK;
}

enum err node_recover(struct node *n, const struct options *o)
{
    lsn_t found_end = 0;
    enum err e;

    n->is_first_start = false;
    TRY(recover(n, &found_end));
    config_hold(n->config); /* CONFIG SET works during loading: an earlier one is read here, and a later one finds these parts */
    scripts_configure(n);
    e = node_has_bus(n) ? open_cluster(n, o, found_end) : OK;
    n->is_recovered = e == OK;
    config_release(n->config);
    return e;
}

enum err node_open(const struct options *o, struct node **out)
{
    struct node *n;
    enum err e;

    TRY(node_prepare(o, &n));
    if ((e = node_recover(n, o)) != OK) {
        node_close(n, false);
        return e;
    }
    atomic_store(&n->loading, false);
    *out = n;
    return OK;
}

/* A core is left to the writer, to compaction and to what the kernel does for the sockets. */
static size_t workers_by_cores(size_t cores)
{
    return cores > 1 ? cores - 1 : 1;
}

static uint64_t remotes_gauge(void *context)
{
    return remotes_kept(context);
}

static void remotes_on_tick(void *context, msec_t now_ms)
{
    (void)now_ms;
    remotes_tick(context);
}

static enum err prepare_group(struct node *n)
{
    if (!node_is_group(n))
        return group_folder_leave(n);
    node_add_admit(n, group_gate_admit, n);
    watch_section_add(n->watch, "group", group_info_write, n);
    return OK;
}

enum err node_prepare(const struct options *o, struct node **out)
{
    struct node *n = xcalloc(1, sizeof *n);
    char text[512];
    struct rng rng;
    uint64_t seed;
    enum err e;

    check(getrandom(&seed, sizeof seed, 0) == sizeof seed);
    rng_seed(&rng, seed);
    rng_hex(&rng, n->run_id, 40);
    n->lock_fd = n->log_lock_fd = -1;
    n->dir = strdup(o->dir);
    check(asprintf(&n->log_dir, "%s/log", o->dir) >= 0);
    n->config = o->config;
    n->rehearsal = o->rehearsal;
    n->config_file = strdup(o->config_file);
    n->databases = o->databases;
    n->cluster = o->cluster;
    n->group_board = o->group_name != NULL ? group_board_new(o->group_name) : NULL;
    n->port = o->port;
    n->tls_port = o->tls_port;
    n->started_ms = clock_steady_ms();
    n->workers = o->workers != 0 ? o->workers : workers_by_cores(machine_here().cores);
    atomic_init(&n->observe_from_us, -1);
    atomic_init(&n->observe_from_bytes, -1);
    n->slot_usage = slot_usage_new();
    n->hot_keys = hot_keys_new();
    node_add_tick(n, hot_keys_tick, n->hot_keys);
    atomic_init(&n->loading, true);
    atomic_init(&n->loading_since_ms, n->started_ms);
    n->clients = clients_new(&o->limits);
    n->busy = xcalloc(1, sizeof *n->busy);
    busy_init(n->busy);
    n->tls = tls_settings_new(n->config);
    n->remotes = remotes_new(n);
    node_add_tick(n, remotes_on_tick, n->remotes);
    n->waiting = waiting_new(n, workers_deliver);
    n->scripts = scripts_new(n);
    if ((e = options_registry(n->config, &n->registry)) != OK)
        goto fail;
    n->stats = stats_new(registry_count(n->registry));
    if ((e = lock_directory(n)) != OK || (e = group_folder_check(n->config, n->dir)) != OK ||
        (e = import_prepare(n, &n->import)) != OK || (e = open_data(n, o)) != OK ||
        (e = pool_new(n, o->pool_threads, &n->pool)) != OK)
        goto fail;
    if ((e = libraries_open(n)) != OK)
        goto fail;
    node_add_tick(n, scripts_tick, n);
    set_client_threads(n->set, (unsigned)o->pool_threads);
    set_on_fields(n->set, hash_expire_due);
    settings_watch(n, o->config);
    if (rehearsal_is_on(n))
        node_add_admit(n, isolation_gate, n);
    node_add_admit(n, space_gate, n);
    n->watch = watch_new(n);
    scripts_report(n);
    if ((e = acl_open(n, &n->acl)) != OK)
        goto fail;
    if (origin_is_restored(n))
        acl_group_note_restore(n->acl);
    n->replay_mark = acl_group_replay;
    n->pubsub = pubsub_new(n);
    watch_gauge_add(n->watch, "migrate_cached_sockets", remotes_gauge, n->remotes);
    cluster_info_add(n->watch, n);
    if ((e = prepare_group(n)) != OK || (e = repl_open(n, n->log_lossless, &n->repl)) != OK || (e = origin_check(n)) != OK)
        goto fail;
    n->integrity = integrity_new(n);
    n->snapshots = snapshots_new(n);
    if (n->config != NULL && !rehearsal_is_on(n))
        n->archiver = archiver_new(n);
    *out = n;
    return OK;
fail:
    snprintf(text, sizeof text, "%s", err_text());
    node_close(n, false);
    return err_set(e, "%s", text);
}

bool node_close(struct node *n, bool drain)
{
    bool is_whole = true;

    if (n == NULL)
        return true;
    pool_free(n->pool);
    watch_free(n->watch);
    moves_stop(n->moves);
    cluster_service_close(n->cluster_service);
    group_service_free(n->group);
    moves_free(n->moves);
    integrity_free(n->integrity);
    archiver_free(n->archiver);
    snapshots_free(n->snapshots);
    repl_close(n->repl);
    if (n->set != NULL && drain && !node_loading(n, NULL) && set_drain(n->set) != OK)
        log_event(LOG_WARNING, "drain failed; no data is lost, and the next start replays the log: error=\"%s\"", err_text());
    if (n->set != NULL && !node_loading(n, NULL) && integrity_before_close(n) != OK) {
        log_event(LOG_WARNING, "files_lost_at_stop error=\"%s\": the next start may fail", err_text());
        is_whole = false;
    }
    if (n->set != NULL)
        set_close(n->set);
    pubsub_free(n->pubsub); /* the set reports what expires up to its end */
    commit_gate_free(n->commit_gate);
    wal_close(n->wal);
    if (n->store != NULL)
        store_close(n->store);
    if (n->is_first_start && n->set != NULL)
        import_undo_first_start(n);
    import_free(n->import);
    if (n->busy != NULL)
        busy_fini(n->busy);
    free(n->busy);
    remotes_free(n->remotes);
    tls_settings_free(n->tls);
    waiting_free(n->waiting);
    scripts_free(n->scripts);
    acl_free(n->acl);
    clients_free(n->clients);
    stats_free(n->stats);
    slot_usage_free(n->slot_usage);
    hot_keys_free(n->hot_keys);
    registry_free(n->registry);
    group_board_free(n->group_board);
    if (n->spools)
        spool_close();
    if (n->log_lock_fd >= 0)
        close(n->log_lock_fd);
    if (n->lock_fd >= 0)
        close(n->lock_fd);
    free(n->dir);
    free(n->log_dir);
    free(n->config_file);
    free(n);
    return is_whole;
}
