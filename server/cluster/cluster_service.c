/*
 * cluster_service.c - steps the core under the service's lock, and tells it where this node's data stands.
 *
 * (1) A write is let in only before writes_until_ms, whatever this file's threads are doing: a process that was stopped,
 *     or whose bus thread waits for a slow disk, must not write where a replica may have been promoted meanwhile.
 * (2) Time starts at the wall clock and moves with the monotonic one.
 * (3) The owner of the lock may wait for slots, so EXEC and scripts, which hold slots, must not wait for it. They read the core under
 *     core_lock, which is held only while the core computes, and leave new settings for the next tick.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "cluster/identity/identity.h"
#include "cluster/model/codec.h"
#include "cluster/region/promotion.h"
#include "cluster/report.h"
#include "cluster/sync/ledger_rules.h"
#include "engine/set/txn/recall.h"
#include "engine/set/txn/txn.h"
#include "persistence/wal.h"
#include "persistence/wal_progress.h"
#include "server/client/clients.h"
#include "server/cluster/bus_settings.h"
#include "server/cluster/claim_log.h"
#include "server/cluster/cluster_health.h"
#include "server/cluster/cluster_service_priv.h"
#include "server/cluster/isolation.h"
#include "server/cluster/map_board.h"
#include "server/cluster/slot_ranges.h"
#include "server/cluster/write_hold.h"
#include "server/node/commit_gate.h"
#include "server/node/node.h"
#include "server/replication/repl.h"
#include "server/replication/state/repl_ledger.h"
#include "server/replication/sync/repl_sync.h"
#include "server/run/waiting.h"

static msec_t now_of(const struct cluster_service *s)
{
    return s->wall_start_ms + clock_ms(CLOCK_MONOTONIC) - s->monotonic_start_ms;
}

/* ---- Stepping ---- */

/* Under core_lock, before a step: the ledger that this replica's master has sent since the last one. */
static void load_ledger(struct cluster_service *s)
{
    struct buf text = {0};

    if (s->repl != NULL && repl_ledger_take(s->repl, &text))
        check(ledger_load(s->core, buf_slice(&text))); /* it was parsed before it was saved */
    buf_free(&text);
}

/* Before any action, so that the ledger is never older than nodes.conf. The end of the log must stay in a pause and a check. */
static void save_ledger(struct cluster_service *s, const struct cluster_actions *todo)
{
    struct buf text = {0};
    bool unsaved;

    for (size_t i = 0; i < todo->count; i++)
        if (todo->list[i].type == CLUSTER_SYNC)
            atomic_store(&s->sync_state, todo->list[i].view->state);
    if (s->repl == NULL || !node_is_cluster(s->node))
        return;
    repl_ledger_set_shard(s->repl, report_my_shard_id(s->core), ledger_generation(s->core));
    if (ledger_versions(s->core).latest == ledger_versions(s->core).saved || node_is_replica(s->node) ||
        clients_paused(node_clients(s->node)) != CLIENT_PAUSE_NONE || identity_status(s->core) != IDENTITY_STATUS_OK)
        return;
    pthread_mutex_lock(&s->core_lock);
    unsaved = ledger_unsaved(s->core, &text);
    pthread_mutex_unlock(&s->core_lock);
    if (unsaved)
        repl_ledger_write(s->repl, buf_slice(&text));
    buf_free(&text);
}

/* Under lock. */
static void note_lease(struct cluster_service *s)
{
    msec_t until = cluster_writes_until(s->core);

    atomic_store(&s->writes_until_ms, until == INT64_MAX ? until : until - s->wall_start_ms + s->monotonic_start_ms);
}

/* A switchover ends between two ticks. The writes that it has held must not be judged by the lease of the last tick. */
static void note_lease_on_recovery(struct cluster_service *s, const struct cluster_actions *todo)
{
    for (size_t i = 0; i < todo->count; i++)
        if (todo->list[i].type == CLUSTER_STATE && todo->list[i].ok)
            note_lease(s);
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
    if (event->type == CLUSTER_EVENT_CONFIG)
        s->tls_first = event->config->tls_cluster;
    save_ledger(s, &todo);
    cluster_holdings_mark(s);
    claim_log_review(s);
    note_lease_on_recovery(s, &todo);
    cluster_obey(s, &todo);
    cluster_holdings_answer(s);
    if (s->observer != NULL)
        s->observer(s->observer_context, s->core);
    return todo;
}

static void step_with_slots(struct cluster_service *s, struct cluster_event event, const uint8_t bits[SLOTS / 8])
{
    slot_t *slots = xmalloc(SLOTS * sizeof *slots);

    for (unsigned slot = 0; slot < SLOTS; slot++)
        if ((bits[slot / 8] >> slot % 8 & 1) != 0)
            slots[event.slot_count++] = (slot_t)slot;
    event.slots = slots;
    (void)step_core(s, &event);
    free(slots);
}

/* Under lock, on a replica: what its primary says of slots that arrive there, before this node may be promoted. */
static void report_arriving(struct cluster_service *s)
{
    uint8_t bits[SLOTS / 8] = {0};
    struct buf text = {0};
    bool news = repl_take_mark(s->repl, REPL_MARK_ARRIVING, &text) && slot_ranges_parse(buf_slice(&text), bits);

    buf_free(&text);
    for (int on = 0; on < 2 && news; on++) {
        uint8_t changed[SLOTS / 8] = {0}, any = 0;

        for (unsigned slot = 0; slot < SLOTS; slot++)
            if ((bits[slot / 8] >> slot % 8 & 1) == on && cluster_slot_arriving(s->core, (slot_t)slot) != on)
                any = changed[slot / 8] |= (uint8_t)(1U << slot % 8);
        if (any != 0)
            step_with_slots(s, (struct cluster_event){.type = on ? CLUSTER_EVENT_ARRIVING : CLUSTER_EVENT_ABANDONED}, changed);
    }
}

/* Likewise of the changes of its primary's claim. */
static void report_claims(struct cluster_service *s)
{
    struct buf lines = {0};

    repl_take_changes(s->repl, &lines);
    for (struct slice rest = buf_slice(&lines); rest.size > 0;) {
        struct slot_change change;
        enum cluster_event_type type;

        if (!slot_ranges_next_change(&rest, &change))
            continue;
        type = change.is_gain ? CLUSTER_EVENT_MASTER_CLAIMS : CLUSTER_EVENT_MASTER_DROPS;
        step_with_slots(s, (struct cluster_event){.type = type, .epoch_above = change.epoch}, change.slots);
    }
    buf_free(&lines);
}

/* Likewise of slots that SETSLOT opened there. */
static void report_open(struct cluster_service *s)
{
    struct buf text = {0};

    if (repl_take_mark(s->repl, REPL_MARK_OPEN, &text))
        (void)step_core(s, &(struct cluster_event){.type = CLUSTER_EVENT_INHERIT, .bytes = buf_slice(&text)});
    buf_free(&text);
}

static void report_holdings(struct cluster_service *s)
{
    const struct region_event *news = cluster_holdings_news(s);

    if (news != NULL)
        (void)step_core(s, &(struct cluster_event){.type = CLUSTER_EVENT_REGION, .region = news});
}

/*
 * Under lock: tells the core where this node's data stands. On a replica before everything else that happens, so that
 * the core decides on what is true now: a vote that comes while a full copy begins must not elect this node.
 */
static void report_data(struct cluster_service *s)
{
    struct cluster_replication r;

    report_holdings(s);
    if (node_is_replica(s->node)) {
        report_open(s); /* first: keys that MIGRATE has brought are no sign of a claim */
        report_claims(s);
        report_arriving(s);
    }
    do {
        const struct wal_progress log = wal_progress(node_wal(s->node));

        repl_report(s->repl, &r);
        r.log = (struct cluster_log){.generation = log.generation, .synced = log.durable, .history = log.history};
        cluster_health_report(s, &r);
        s->promise_rose = false;
        r.paused = r.master == NULL && s->held && write_hold_active(s->hold) && repl_sync_is_settled(s->repl);
        r.leaving = s->leaving;
        s->is_unproven &= !r.has_replicas; /* they get what this master has logged since its start */
        s->reported = r.offset;
        (void)step_core(s, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
    } while (s->promise_rose);
    if (r.probe != 0 && cluster_probe_answered(s->core))
        repl_probe_answered(s->repl, r.probe);
}

/* Under lock. A freeze is confirmed only after the core has heard of the final state of the data, and that state is durable. */
static void report(struct cluster_service *s)
{
    const struct region_event frozen = {.promotion = &(struct promotion_event){.op = PROMOTION_FROZEN}};
    struct wal *wal = node_wal(s->node);

    do {
        const bool has_changed = s->frozen_changed;

        s->frozen_changed = false;
        if (has_changed && !s->frozen)
            repl_link_thaw(s->repl);
        report_data(s);
        if (has_changed && s->frozen && !s->frozen_changed && wal_sync_to(wal, wal_tail(wal)) == OK)
            (void)step_core(s, &(struct cluster_event){.type = CLUSTER_EVENT_REGION, .region = &frozen});
    } while (s->frozen_changed);
}

/* Under lock. A long read must not keep a replica from applying the last writes of the master that it is about to replace. */
static void recall_for_failover(struct cluster_service *s)
{
    bool wanted = cluster_must_catch_up(s->core);

    if (wanted && !s->recalls)
        recall_begin(node_set(s->node));
    else if (!wanted && s->recalls)
        recall_end(node_set(s->node));
    s->recalls = wanted;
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
    if (event->type == CLUSTER_EVENT_CLAIM) /* its offset must include the keys (docs/internals/cluster.md, V13) */
        return true;
    return event->type == CLUSTER_EVENT_TICK || node_is_replica(s->node) || promotion_is_undecided(s->core) ||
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
    if (event->type == CLUSTER_EVENT_TICK) {
        note_lease(s);
        cluster_health_publish(s);
        recall_for_failover(s);
        cluster_obey_contact(s);
    } else {
        cluster_health_note_successor(s);
    }
    if (event->type == CLUSTER_EVENT_TICK || node_is_group(s->node)) /* a group has no delay after its start */
        cluster_obey_shard(s);
    if (s->saves_next && s->unsaved.size > 0)
        cluster_obey_save(s, buf_slice(&s->unsaved));
    if (reply != NULL) {
        *reply = todo.reply;
        buf_clear(text);
        buf_append_str(text, todo.reply.text != NULL ? todo.reply.text : "");
        buf_append_byte(text, 0);
        reply->text = (const char *)text->data;
    }
    if (s->promise_rose || s->frozen_changed)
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
    return !((const struct cluster_map *)map_of_now)->ok || cluster_obey_is_elsewhere(map_of_now, slot);
}

/* Looked for ten times a second: so it does not matter which of a change and the beginning of a wait comes first. */
static void redirect_blocked(struct cluster_service *s)
{
    struct waiting *w = node_waiting(s->node);
    struct cluster_map *map;

    if (!node_is_cluster(s->node) || !waiting_any(w))
        return;
    map = (struct cluster_map *)map_enter(s->board);
    waiting_reroute(w, is_gone, map);
    map_leave(s->board);
}

void cluster_service_on_message(void *context, link_t link, uint8_t *bytes, size_t size, bool over_tls)
{
    const struct cluster_event event = {.type = CLUSTER_EVENT_MESSAGE, .link = link, .bytes = slice_of(bytes, size)};
    struct cluster_service *s = context;

    isolation_receive(s, bytes, size);
    pthread_mutex_lock(&s->lock);
    if (over_tls != s->tls_first)
        codec_swap_ports(bytes, size);
    cluster_service_step(s, &event, NULL, NULL);
    pthread_mutex_unlock(&s->lock);
}

void cluster_service_on_event(void *context, const struct cluster_event *event)
{
    cluster_service_step(context, event, NULL, NULL);
    if (event->type != CLUSTER_EVENT_TICK)
        return;
    redirect_blocked(context);
    if (atomic_exchange(&((struct cluster_service *)context)->look_again, false)) /* who subscribed by the map before */
        cluster_obey_subscribers(context);
}

void cluster_service_report(void *context)
{
    struct cluster_service *s = context;

    pthread_mutex_lock(&s->lock);
    report(s);
    pthread_mutex_unlock(&s->lock);
}

void cluster_service_on_held(void *context)
{
    struct cluster_service *s = context;

    if (!repl_sync_is_settled(s->repl)) /* if this takes longer, a later report says it */
        (void)!commit_gate_await(node_commit_gate(s->node), wal_tail(node_wal(s->node)), clock_steady_ms() + CLUSTER_TICK_MS);
    pthread_mutex_lock(&s->lock);
    s->held = true;
    report(s);
    pthread_mutex_unlock(&s->lock);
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
    if (!txn_open_in_this_thread() && !node_loading(s->node, NULL)) {
        cluster_service_step(s, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = config}, NULL, NULL);
        return;
    }
    pthread_mutex_lock(&s->core_lock);
    if (s->put_off == NULL)
        s->put_off = xmalloc(sizeof *config);
    *s->put_off = *config;
    pthread_mutex_unlock(&s->core_lock);
}

void cluster_service_set_tls(struct cluster_service *s, struct tls_context *take_tls)
{
    bus_set_tls(s->bus, take_tls);
}

void cluster_service_update_bus_policy(struct cluster_service *s)
{
    struct bus_policy policy;

    bus_settings_read(node_config(s->node), &policy);
    bus_set_policy(s->bus, &policy);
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
