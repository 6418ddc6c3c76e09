/*
 * cluster_service.c - steps the core and obeys it.
 *
 * (1) Actions are obeyed in order, under the lock. A PERSIST with sync is durable before the next action; if it cannot
 *     be made durable the process ends: peers must never hear of what this node may forget.
 * (2) A PERSIST without sync is noted (it survives this process, see state_file.h) and saved at the next tick: only the last
 *     one counts.
 * (3) A write is let in only before writes_until_ms, whatever this file's threads are doing: a process that was stopped,
 *     or whose bus thread waits for a slow disk, must not write where a replica may have been promoted meanwhile.
 * (4) Time starts at the wall clock and moves with the monotonic one.
 * (5) The owner of the lock may wait for slots, so EXEC and scripts, which hold slots, must not wait for it. They read the core under
 *     core_lock, which is held only while the core computes, and leave new settings for the next tick.
 */
#include "server/cluster/cluster_service.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/rng.h"
#include "cluster/ledger_rules.h"
#include "cluster/report.h"
#include "cluster/sync.h"
#include "engine/set/journal.h"
#include "engine/set/set.h"
#include "engine/set/txn.h"
#include "persistence/copy_id.h"
#include "persistence/state_file.h"
#include "persistence/vfs.h"
#include "persistence/wal.h"
#include "server/client/clients.h"
#include "server/cluster/bus.h"
#include "server/cluster/cluster_sync.h"
#include "server/cluster/map_board.h"
#include "server/cluster/route.h"
#include "server/cluster/slot_drop.h"
#include "server/cluster/slot_ranges.h"
#include "server/cluster/write_hold.h"
#include "server/net/tls_settings.h"
#include "server/node/commit_gate.h"
#include "server/node/node.h"
#include "server/pubsub/pubsub.h"
#include "server/pubsub/tracking.h"
#include "server/replication/repl.h"
#include "server/replication/repl_ledger.h"
#include "server/replication/repl_sync.h"
#include "server/run/waiting.h"
#include "server/snapshot/origin.h"
#include "server/snapshot/slot_record.h"
#include "server/snapshot/snapshots.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <unistd.h>

enum { NODES_CONF_BYTES_MAX = 64 << 20 };

struct cluster_service {
    /* Set once */
    struct node *node;
    struct bus *bus;
    struct map_board *board;
    struct slot_drop *drop;
    struct write_hold *hold;
    struct cluster_migration migration;
    struct repl *repl; /* NULL: this node cannot replicate */
    char *dir, *config_file;
    struct state_file *file; /* nodes.conf */
    int lock_fd;
    bool speaks_tls; /* the bus */
    msec_t wall_start_ms, monotonic_start_ms;

    _Atomic msec_t writes_until_ms; /* monotonic; see cluster_writes_until */
    _Atomic enum sync_state sync_state;
    atomic_bool started;
    atomic_bool look_again;         /* the map has changed since the last tick */

    pthread_mutex_t lock;    /* recursive: EXEC holds it around its commands */
    pthread_mutex_t core_lock; /* taken after lock and slots */
    struct cluster *core;    /* Changed under both locks, read under either */
    struct cluster_config *put_off; /* Under core_lock: settings for the next tick; NULL: none */
    bool stepping;           /* Under lock: core_lock is held too */
    lsn_t reported;          /* Under lock: the log's end as the core knows it */
    struct buf unsaved;      /* Under lock: nodes.conf that may wait; empty: nothing waits */
    bool saves_next;         /* Under lock: this step ends with a save, a note is not needed */
    bool hides;              /* Under lock: a bit of hidden is set */
    uint8_t hidden[SLOTS / 8]; /* Under lock: slots whose keys are not listed, as another shard's */
    bool held;               /* Under lock: the hold on writes is complete, the log's end is final */
    bool leaving;            /* Under lock: cluster_service_step_down */
    uint64_t promise;        /* Under lock: of the last view of synchronous replication */
    bool promise_rose;       /* Under lock: since the last report; a candidate waits for the next one */
};

static msec_t now_of(const struct cluster_service *s)
{
    return s->wall_start_ms + clock_ms(CLOCK_MONOTONIC) - s->monotonic_start_ms;
}

/* ---- Obeying ---- */

static void save(struct cluster_service *s, struct slice text)
{
    if (state_file_save(s->file, text) != OK) {
        log_event(LOG_WARNING, "cluster: cannot save %s: %s. Stopping, because other nodes must not learn of a state that is not on disk.",
                  s->config_file, err_text());
        abort();
    }
    buf_clear(&s->unsaved);
}

static void note(struct cluster_service *s, struct slice text)
{
    if (!s->saves_next && state_file_note(s->file, text) != OK) {
        log_event(LOG_WARNING, "cluster: cannot write %s: %s", s->config_file, err_text());
        save(s, text);
    } else {
        buf_clear(&s->unsaved);
        buf_append_slice(&s->unsaved, text);
    }
}

/* Keys that arrive or are being dropped are the other side's in DBSIZE, KEYS, SCAN and RANDOMKEY. */
static void hide(struct cluster_service *s)
{
    uint8_t bits[SLOTS / 8];
    bool any = cluster_slots_in_between(s->core, bits);

    if (!any && !s->hides)
        return;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if ((bits[slot / 8] ^ s->hidden[slot / 8]) >> slot % 8 & 1)
            set_hide(node_set(s->node), (slot_t)slot, bits[slot / 8] >> slot % 8 & 1);
    memcpy(s->hidden, bits, sizeof bits);
    s->hides = any;
}

static bool is_elsewhere(void *map_of_now, slot_t slot)
{
    const struct cluster_map *map = map_of_now;
    uint16_t owner = map->owner[slot];

    return owner != map->myself && map->importing[slot] == ROUTING_NOBODY && !(map->replica && owner == map->my_master);
}

/* Subscribers of shard channels, and those who keep keys, that are served elsewhere now. */
static void shard_channels_look(struct cluster_service *s)
{
    struct pubsub *p = node_pubsub(s->node);

    struct cluster_map *map;

    if (p == NULL || (!pubsub_has_listeners(p, CHANNEL_SHARD) && !tracking_has_keys(p)))
        return;
    map = (struct cluster_map *)map_enter(s->board);
    pubsub_slots_gone(p, is_elsewhere, map);
    tracking_slots_gone(p, is_elsewhere, map);
    map_leave(s->board);
}

/* A restore needs to know which slots this node had at any moment. */
static void record_slots(struct cluster_service *s, const struct cluster_map *map)
{
    uint64_t epoch = 0;
    unsigned slot = 0;

    if (node_snapshots(s->node) == NULL)
        return;
    while (slot < SLOTS && map->owner[slot] != map->myself)
        slot++;
    if (slot < SLOTS)
        (void)cluster_slot_owner(s->core, (slot_t)slot, &epoch);
    slot_record_map(snapshots_slot_record(node_snapshots(s->node)), map, epoch);
}

static void publish(struct cluster_service *s)
{
    struct cluster_map *map = malloc(sizeof *map);

    check(map != NULL);
    cluster_map(s->core, map);
    if (s->repl != NULL)
        repl_set_data_lost(s->repl, cluster_data_lost(s->core));
    record_slots(s, map);
    hide(s);
    map_publish(s->board, map);
    shard_channels_look(s);
    atomic_store(&s->look_again, true);
}

static void flush_data(struct cluster_service *s)
{
    lsn_t end;

    if (set_flush_db(node_set(s->node), 0, &end) != OK)
        log_event(LOG_WARNING, "cluster: cannot delete the data: %s", err_text());
    tracking_flushed(node_pubsub(s->node));
}

/* The old history must not go on in another cluster: a backup repository would take the two clusters for one. */
static void history_end(struct cluster_service *s)
{
    if (s->repl == NULL)
        return;
    if (origin_reset(s->node) != OK) {
        log_event(LOG_WARNING, "cluster: cannot create a new replication ID after CLUSTER RESET: %s. Stopping.", err_text());
        abort();
    }
    repl_drop_replicas(s->repl);
}

/* A message of this replica's master waits for the data that was written before it, as long as the stream flows. */
static void deliver(struct cluster_service *s, const struct cluster_action *a)
{
    struct cluster_replication r = {0};

    if (a->offset != 0 && s->repl != NULL)
        repl_report(s->repl, &r);
    if (node_pubsub(s->node) != NULL)
        pubsub_receive(node_pubsub(s->node), a->sharded ? CHANNEL_SHARD : CHANNEL_PLAIN, a->channel, a->bytes, r.link_up ? a->offset : 0);
}

static void obey(struct cluster_service *s, const struct cluster_action *a)
{
    switch (a->type) {
    case CLUSTER_CONNECT:
    case CLUSTER_CLOSE:
    case CLUSTER_SEND:
        bus_obey(s->bus, a);
        break;
    case CLUSTER_PERSIST:
        if (a->sync)
            save(s, a->bytes);
        else
            note(s, a->bytes);
        hide(s);
        break;
    case CLUSTER_STATE:
    case CLUSTER_MAP:
        publish(s);
        break;
    case CLUSTER_SLOT_LOST:
        slot_drop_add(s->drop, a->slot);
        break;
    case CLUSTER_FLUSH_DATA:
        flush_data(s);
        break;
    case CLUSTER_LEFT:
        history_end(s);
        break;
    case CLUSTER_PAUSE:
        s->held = false;
        if (a->until_ms != 0)
            write_hold_begin(s->hold, a->until_ms);
        else
            write_hold_end(s->hold);
        break;
    case CLUSTER_LOG:
        log_event((enum log_level)a->level, "cluster: %s", a->text);
        break;
    case CLUSTER_DELIVER:
        deliver(s, a);
        break;
    case CLUSTER_REPLICATE:
        repl_follow(s->repl, a->node, a->text, a->port);
        break;
    case CLUSTER_PROMOTE:
        repl_promote(s->repl);
        break;
    case CLUSTER_OFFSET_WANTED:
        repl_want_offset(s->repl, a->offset);
        break;
    case CLUSTER_SYNC:
        s->promise_rose = s->promise_rose || a->view->promise > s->promise;
        s->promise = a->view->promise;
        repl_sync_apply(s->repl, a->view);
        break;
    }
}

/* Before any action: once a message has left or a slot is being dropped, keys of the old owner may disappear. */
static void record_step(struct cluster_service *s, const struct cluster_actions *todo)
{
    struct cluster_map *map;
    size_t i = 0;

    while (i < todo->count && todo->list[i].type != CLUSTER_MAP)
        i++;
    if (i == todo->count)
        return;
    map = malloc(sizeof *map);
    check(map != NULL);
    cluster_map(s->core, map);
    record_slots(s, map);
    cluster_map_free(map);
    free(map);
}

/* Under core_lock, before a step: the ledger that this replica's master has sent since the last one. */
static void load_ledger(struct cluster_service *s)
{
    struct buf text = {0};

    if (s->repl != NULL && repl_ledger_take(s->repl, &text))
        check(ledger_load(s->core, buf_slice(&text))); /* it was parsed before it was saved */
    buf_free(&text);
}

/* Before any action, so that the ledger is never older than nodes.conf. While writes are paused, the end of the log must stay. */
static void save_ledger(struct cluster_service *s, const struct cluster_actions *todo)
{
    struct buf text = {0};
    bool unsaved;

    for (size_t i = 0; i < todo->count; i++)
        if (todo->list[i].type == CLUSTER_SYNC)
            atomic_store(&s->sync_state, todo->list[i].view->state);
    if (s->repl == NULL)
        return;
    repl_ledger_set_shard(s->repl, report_my_shard_id(s->core));
    if (ledger_versions(s->core).latest == ledger_versions(s->core).saved || node_is_replica(s->node) ||
        clients_paused(node_clients(s->node)) != CLIENT_PAUSE_NONE)
        return;
    pthread_mutex_lock(&s->core_lock);
    unsaved = ledger_unsaved(s->core, &text);
    pthread_mutex_unlock(&s->core_lock);
    if (unsaved)
        repl_ledger_write(s->repl, buf_slice(&text));
    buf_free(&text);
}

static struct cluster_actions step_core(struct cluster_service *s, const struct cluster_event *event)
{
    struct cluster_actions todo;

    pthread_mutex_lock(&s->core_lock);
    load_ledger(s);
    s->stepping = true;
    todo = cluster_step(s->core, event, now_of(s));
    s->stepping = false;
    pthread_mutex_unlock(&s->core_lock);
    save_ledger(s, &todo);
    record_step(s, &todo);
    for (size_t i = 0; i < todo.count; i++)
        obey(s, &todo.list[i]);
    return todo;
}

/* Under lock, on a replica: what its primary says of slots that arrive there, before this node may be promoted. */
static void report_arriving(struct cluster_service *s)
{
    uint8_t bits[SLOTS / 8] = {0};
    struct buf text = {0};
    slot_t *slots;
    size_t count;
    bool news = repl_take_mark(s->repl, REPL_MARK_ARRIVING, &text) && slot_ranges_parse(buf_slice(&text), bits);

    buf_free(&text);
    if (!news)
        return;
    slots = malloc(SLOTS * sizeof *slots);
    check(slots != NULL);
    for (int on = 0; on < 2; on++) {
        count = 0;
        for (unsigned slot = 0; slot < SLOTS; slot++)
            if ((bits[slot / 8] >> slot % 8 & 1) == on && cluster_slot_arriving(s->core, (slot_t)slot) != on)
                slots[count++] = (slot_t)slot;
        if (count > 0)
            (void)step_core(s, &(struct cluster_event){.type = on ? CLUSTER_EVENT_ARRIVING : CLUSTER_EVENT_ABANDONED,
                                                       .slots = slots, .slot_count = count});
    }
    free(slots);
}

/* Likewise of slots that SETSLOT opened there. */
static void report_open(struct cluster_service *s)
{
    struct buf text = {0};

    if (repl_take_mark(s->repl, REPL_MARK_OPEN, &text))
        (void)step_core(s, &(struct cluster_event){.type = CLUSTER_EVENT_INHERIT, .bytes = buf_slice(&text)});
    buf_free(&text);
}

/*
 * Under lock: tells the core where this node's data stands. On a replica before everything else that happens, so that
 * the core decides on what is true now: a vote that comes while a full copy begins must not elect this node.
 */
static void report(struct cluster_service *s)
{
    struct cluster_replication r;

    if (node_is_replica(s->node)) {
        report_arriving(s);
        report_open(s);
    }
    do {
        repl_report(s->repl, &r);
        s->promise_rose = false;
        r.paused = r.master == NULL && s->held && write_hold_active(s->hold) && repl_sync_is_settled(s->repl);
        r.leaving = s->leaving;
        s->reported = r.offset;
        (void)step_core(s, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
    } while (s->promise_rose);
}

/* Under lock. */
static void note_lease(struct cluster_service *s)
{
    msec_t until = cluster_writes_until(s->core);

    atomic_store(&s->writes_until_ms, until == INT64_MAX ? until : until - s->wall_start_ms + s->monotonic_start_ms);
}

/* Under lock: applies the settings that a transaction has left, unless newer ones follow anyway. */
static void take_put_off(struct cluster_service *s, bool outdated)
{
    struct cluster_config *config;

    pthread_mutex_lock(&s->core_lock);
    config = s->put_off;
    s->put_off = NULL;
    pthread_mutex_unlock(&s->core_lock);
    if (config != NULL && !outdated)
        (void)step_core(s, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = config});
    free(config);
}

/* The header of a published message tells replicas which data it must not overtake. */
static bool needs_report(const struct cluster_service *s, const struct cluster_event *event)
{
    if (s->repl == NULL || event->type == CLUSTER_EVENT_START)
        return false;
    return event->type == CLUSTER_EVENT_TICK || node_is_replica(s->node) ||
           (event->type == CLUSTER_EVENT_PUBLISH && s->reported != wal_tail(node_wal(s->node)));
}

void cluster_service_step(struct cluster_service *s, const struct cluster_event *event, struct cluster_reply *reply,
                          struct buf *text)
{
    struct cluster_actions todo;

    pthread_mutex_lock(&s->lock);
    if (event->type == CLUSTER_EVENT_TICK || event->type == CLUSTER_EVENT_CONFIG)
        take_put_off(s, event->type == CLUSTER_EVENT_CONFIG);
    if (needs_report(s, event))
        report(s);
    s->saves_next = event->type == CLUSTER_EVENT_TICK;
    todo = step_core(s, event);
    if (event->type == CLUSTER_EVENT_TICK)
        note_lease(s);
    if (s->saves_next && s->unsaved.size > 0)
        save(s, buf_slice(&s->unsaved));
    if (reply != NULL) {
        *reply = todo.reply;
        buf_clear(text);
        buf_append_str(text, todo.reply.text != NULL ? todo.reply.text : "");
        buf_append_byte(text, 0);
        reply->text = (const char *)text->data;
    }
    if (s->promise_rose)
        report(s);
    pthread_mutex_unlock(&s->lock);
}

bool cluster_service_step_if(struct cluster_service *s, cluster_service_guard *guard, void *context,
                             const struct cluster_event *event)
{
    bool may;

    pthread_mutex_lock(&s->lock);
    if (s->repl != NULL && node_is_replica(s->node))
        report(s);
    if ((may = guard(context, s->core)))
        (void)step_core(s, event);
    pthread_mutex_unlock(&s->lock);
    return may;
}

bool cluster_service_may_write(const struct cluster_service *s)
{
    return clock_ms(CLOCK_MONOTONIC_COARSE) <= atomic_load_explicit(&s->writes_until_ms, memory_order_relaxed);
}

/* A blocked client's request would not be served here any more. */
static bool is_gone(void *map_of_now, slot_t slot)
{
    return !((const struct cluster_map *)map_of_now)->ok || is_elsewhere(map_of_now, slot);
}

/* Looked for ten times a second: so it does not matter which of a change and the beginning of a wait comes first. */
static void redirect_blocked(struct cluster_service *s)
{
    struct waiting *w = node_waiting(s->node);
    struct cluster_map *map;

    if (!waiting_any(w))
        return;
    map = (struct cluster_map *)map_enter(s->board);
    waiting_reroute(w, is_gone, map);
    map_leave(s->board);
}

static void on_event(void *context, const struct cluster_event *event)
{
    cluster_service_step(context, event, NULL, NULL);
    if (event->type != CLUSTER_EVENT_TICK)
        return;
    redirect_blocked(context);
    if (atomic_exchange(&((struct cluster_service *)context)->look_again, false)) /* who subscribed by the map before */
        shard_channels_look(context);
}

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
    cluster_service_step(context, &(struct cluster_event){.type = CLUSTER_EVENT_DROPPED, .slots = &slot, .slot_count = 1},
                         NULL, NULL);
}

static bool is_replica(void *context)
{
    return node_is_replica(((struct cluster_service *)context)->node);
}

static void on_held(void *context)
{
    struct cluster_service *s = context;

    if (!repl_sync_is_settled(s->repl)) /* if this takes longer, a later report says it */
        (void)!commit_gate_await(node_commit_gate(s->node), wal_tail(node_wal(s->node)), clock_steady_ms() + CLUSTER_TICK_MS);
    pthread_mutex_lock(&s->lock);
    s->held = true;
    report(s);
    pthread_mutex_unlock(&s->lock);
}

/* ---- Life ---- */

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
        return err_set(ERR_IO, "%s is already used by a different Cairn Cluster node. Please make sure that different "
                               "nodes use different cluster configuration files.", s->config_file);
    return OK;
}

/* It waits for the slot, whose owner may want to read the core meanwhile. */
static uint64_t count_keys(void *context, slot_t slot)
{
    struct cluster_service *s = context;
    uint64_t keys;

    if (s->stepping)
        pthread_mutex_unlock(&s->core_lock);
    keys = set_slot_keys(node_set(s->node), 0, slot);
    if (s->stepping)
        pthread_mutex_lock(&s->core_lock);
    return keys;
}

static enum err copy_id_open(struct cluster_service *s, struct cluster_options *core)
{
    char log_dir[VFS_PATH_MAX];
    uint64_t random;

    check(getrandom(&random, sizeof random, 0) == sizeof random);
    vfs_path(log_dir, node_dir(s->node), "log");
    core->no_history = wal_tail(node_wal(s->node)) == 0 && set_keys(node_set(s->node), 0) == 0; /* an import is not logged */
    return copy_id_get(vfs_posix(), log_dir, random, &core->copy_id);
}

static enum err core_open(struct cluster_service *s, const struct cluster_service_options *options)
{
    struct cluster_options core = {.config = options->config,
                                   .keys = {count_keys, s},
                                   .replication = s->repl != NULL};
    struct buf conf = {0};
    bool noted = false;
    enum err e;

    TRY(copy_id_open(s, &core));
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
    }
    buf_free(&conf);
    return e;
}

static void init_lock(struct cluster_service *s)
{
    pthread_mutexattr_t recursive;

    pthread_mutexattr_init(&recursive);
    pthread_mutexattr_settype(&recursive, PTHREAD_MUTEX_RECURSIVE);
    pthread_mutex_init(&s->lock, &recursive);
    pthread_mutex_init(&s->core_lock, NULL);
    pthread_mutexattr_destroy(&recursive);
}

static enum err bus_make(struct cluster_service *s, const struct cluster_service_options *options)
{
    struct bus_options bus = {.addresses = options->addresses,
                              .address_count = options->address_count,
                              .port = cluster_bus_port(&options->config),
                              .send_buffer_max = options->send_buffer_max,
                              .event = on_event,
                              .context = s};

    s->speaks_tls = options->config.tls_cluster;
    if (s->speaks_tls && options->config.tls_port == 0)
        return err_set(ERR_INVALID, "tls-cluster needs a tls-port, from which the bus port is derived");
    if (s->speaks_tls)
        TRY(tls_context_from_settings(node_config(s->node), &bus.take_tls));
    return bus_open(&bus, &s->bus);
}

enum err cluster_service_open(const struct cluster_service_options *options, struct cluster_service **out)
{
    struct cluster_service *s = calloc(1, sizeof *s);
    enum err e = OK;

    check(s != NULL);
    s->node = options->node;
    s->repl = node_replication(options->node);
    place_file(s, options);
    s->lock_fd = -1;
    s->wall_start_ms = clock_steady_ms();
    s->monotonic_start_ms = clock_ms(CLOCK_MONOTONIC);
    atomic_init(&s->writes_until_ms, INT64_MAX);
    s->board = map_board_new();
    init_lock(s);
    for (unsigned db = 1; db < node_databases(s->node) && e == OK; db++)
        if (set_keys(node_set(s->node), db) > 0)
            e = err_set(ERR_INVALID, "database %u holds keys, but a cluster node has only database 0. Start with cluster-enabled no, "
                                     "and move the keys to database 0 or flush that database.", db);
    if (e != OK || (e = lock_files(s)) != OK || (e = core_open(s, options)) != OK || (e = bus_make(s, options)) != OK) {
        cluster_service_close(s);
        return e;
    }
    s->drop = slot_drop_new(&(struct slot_drop_options){.set = node_set(s->node),
                                                        .journal = node_journal(s->node),
                                                        .dropped = on_dropped,
                                                        .forbidden = is_replica,
                                                        .context = s});
    s->hold = write_hold_new(s->node, on_held, s);
    if (cluster_data_lost(s->core))
        log_event(LOG_WARNING, "data_lost: the data in %s does not match the cluster configuration in %s. This master serves no keys "
                               "until a replica has taken over. To serve the remaining data instead, send it CLUSTER FAILOVER TAKEOVER",
                  node_dir(s->node), s->config_file);
    publish(s);
    node_set_route(s->node, route_gate, s);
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
    atomic_store(&s->started, true);
}

void cluster_service_close(struct cluster_service *s)
{
    if (s == NULL)
        return;
    slot_drop_stop(s->drop); /* they step the core, which speaks to the bus */
    write_hold_stop(s->hold);
    bus_close(s->bus);
    if (s->unsaved.size > 0)
        save(s, buf_slice(&s->unsaved));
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
    free(s->put_off);
    free(s->dir);
    free(s->config_file);
    free(s);
}

/* ---- Reading, configuring ---- */

void cluster_service_read(struct cluster_service *s, cluster_service_reader *read, void *context)
{
    pthread_mutex_t *lock = txn_open_in_this_thread() ? &s->core_lock : &s->lock;

    pthread_mutex_lock(lock);
    read(context, s->core);
    pthread_mutex_unlock(lock);
}

void cluster_service_set_migration(struct cluster_service *s, const struct cluster_migration *migration)
{
    s->migration = *migration;
}

const struct cluster_migration *cluster_service_migration(const struct cluster_service *s)
{
    return &s->migration;
}

struct slot_drop *cluster_service_drop(struct cluster_service *s)
{
    return s->drop;
}

bool cluster_service_started(const struct cluster_service *s)
{
    return atomic_load(&s->started);
}

enum sync_state cluster_service_sync_state(const struct cluster_service *s)
{
    return atomic_load(&s->sync_state);
}

bool cluster_service_writes_held(const struct cluster_service *s)
{
    return write_hold_active(s->hold);
}

void cluster_service_step_down(struct cluster_service *s, bool on)
{
    pthread_mutex_lock(&s->lock);
    s->leaving = on;
    if (on)
        report(s);
    pthread_mutex_unlock(&s->lock);
}

bool cluster_service_can_step_down(struct cluster_service *s)
{
    bool can;

    pthread_mutex_lock(&s->lock);
    can = cluster_can_step_down(s->core);
    pthread_mutex_unlock(&s->lock);
    return can;
}

const struct cluster_map *cluster_service_map(struct cluster_service *s)
{
    return map_enter(s->board);
}

void cluster_service_map_done(struct cluster_service *s)
{
    map_leave(s->board);
}

void cluster_service_set_source(struct cluster_service *s, const char *address)
{
    bus_set_source(s->bus, address);
}

void cluster_service_configure(struct cluster_service *s, const struct cluster_config *config, uint64_t send_buffer_max)
{
    bus_set_send_buffer_max(s->bus, send_buffer_max);
    if (!txn_open_in_this_thread()) {
        cluster_service_step(s, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = config}, NULL, NULL);
        return;
    }
    pthread_mutex_lock(&s->core_lock);
    if (s->put_off == NULL)
        s->put_off = malloc(sizeof *config);
    check(s->put_off != NULL);
    *s->put_off = *config;
    pthread_mutex_unlock(&s->core_lock);
}

bool cluster_service_speaks_tls(const struct cluster_service *s)
{
    return s->speaks_tls;
}

void cluster_service_set_tls(struct cluster_service *s, struct tls_context *take_tls)
{
    bus_set_tls(s->bus, take_tls);
}

void cluster_service_publish(struct cluster_service *s, struct slice channel, struct slice text, bool sharded)
{
    if (!bus_publish(s->bus, channel, text, sharded))
        log_event(LOG_WARNING, "cluster: a published message was not forwarded to other nodes because the queue is full");
}

void cluster_service_link_buffers(struct cluster_service *s, link_t link, uint64_t *used, uint64_t *allocated)
{
    bus_link_buffers(s->bus, link, used, allocated);
}
