/*
 * repl_sync.c - carries out the keeper's view of synchronous replication.
 *
 * (1) The mode of the commit gate follows from the role, the view and the stream, and is only set here.
 * (2) A replica's connection belongs to one term. It is closed when that term ends, and when the mode is turned on or off.
 * (3) One thread passes on to the keeper what workers and the link thread must not wait for. It sleeps while the mode is off.
 */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "server/client/clients.h"
#include "server/conf/config.h"
#include "server/node/commit_gate.h"
#include "server/replication/sync/repl_sync_priv.h"

enum { TICK_MS = 20, RESET_WAIT_MS = 30000 };

/* ---- The view ---- */

static enum commit_mode mode_of(const struct repl_sync *s)
{
    if (s->view.state == SYNC_OFF)
        return COMMIT_OFF;
    if (s->is_replica && s->view.standby && !s->was_active) /* it has only committed writes, so its reads need no master */
        return COMMIT_OFF;
    if (s->is_replica)
        return s->stream_term != 0 || s->kept_term != 0 ? COMMIT_REPLICA : COMMIT_REPLICA_DOWN;
    return s->view.leading ? COMMIT_MASTER : COMMIT_NO_TERM;
}

void repl_sync_set_mode(struct repl_sync *s)
{
    commit_gate_set_mode(s->gate, mode_of(s));
    repl_sync_advance(s);
}

static void close_links_of(struct replica *list, uint64_t term, bool all_others)
{
    for (struct replica *p = list; p != NULL; p = p->next)
        if (!p->gone && p->sync.term != term && (p->sync.term != 0 || (all_others && !p->rdb_only && !p->no_acks)))
            client_close(p->client);
}

/* Closes the links of other terms. When the mode has been turned on, the asynchronous ones too, so that they announce themselves. */
static void close_links(struct repl *r, uint64_t term, bool turned_on)
{
    pthread_mutex_lock(&r->list.lock);
    close_links_of(r->list.replicas, term, turned_on);
    close_links_of(r->list.strays, term, turned_on);
    pthread_mutex_unlock(&r->list.lock);
}

static bool same_record(const struct sync_record *a, const struct sync_record *b)
{
    return a->origin == b->origin && a->mark == b->mark && sync_record_compare(a, b) == 0;
}

void repl_sync_apply(struct repl *r, const struct sync_view *view)
{
    struct repl_sync *s = r->sync;
    bool on = view->state != SYNC_OFF, turned, new_term;

    pthread_mutex_lock(&s->lock);
    turned = on != (s->view.state != SYNC_OFF);
    new_term = view->term != s->view.term;
    s->record_version += !same_record(&view->record, &s->view.record);
    /* Held replies survive the end of a term only if this master itself has turned the mode off, and not its successor. */
    if (new_term && !view->turned_off && commit_gate_mode(s->gate) == COMMIT_MASTER)
        commit_gate_set_mode(s->gate, COMMIT_NO_TERM);
    if (view->standby && !s->view.standby && !turned) {
        s->was_active = true;
        s->stream_term = s->kept_term = 0;
        commit_gate_end_term(s->gate); /* the new region may lack even what is committed */
    }
    if (new_term) {
        sync_peers_begin_term(&s->peers, wal_tail(r->wal));
        s->stalled = false;
        s->ticked_us = commit_gate_now_us();
    }
    s->view = *view;
    sync_peers_set_waits(&s->peers, view->waits, view->wait_count, commit_gate_now_us());
    atomic_store(&s->repl->synchronous, on);
    repl_sync_set_mode(s);
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    background_wake(&s->thread);
    if (turned || new_term)
        close_links(r, on ? view->term : 0, turned && on);
}

void repl_sync_set_role(struct repl *r, bool is_replica)
{
    struct repl_sync *s = r->sync;

    if (s == NULL) /* the role at the start */
        return;
    pthread_mutex_lock(&s->lock);
    s->is_replica = is_replica;
    s->kept_term = 0;
    repl_sync_set_mode(s);
    pthread_mutex_unlock(&s->lock);
    if (s->pair != NULL)
        repl_pair_set_role(s->pair, is_replica);
}

bool repl_sync_is_settled(struct repl *r)
{
    return commit_gate_mode(r->sync->gate) != COMMIT_MASTER || commit_gate_position(r->sync->gate) >= wal_tail(r->wal);
}

bool repl_sync_awaits_membership(struct repl *r)
{
    struct repl_sync *s = r->sync;
    bool awaits;

    pthread_mutex_lock(&s->lock);
    awaits = s->view.state != SYNC_OFF && !s->view.member && !s->view.standby && s->view.record.member_count < SYNC_MEMBERS_MAX;
    pthread_mutex_unlock(&s->lock);
    return awaits;
}

bool repl_sync_is_on(const struct repl *r)
{
    return r != NULL && atomic_load(&r->synchronous);
}

uint64_t repl_sync_known_term(struct repl *r)
{
    uint64_t term;

    pthread_mutex_lock(&r->sync->lock);
    term = r->sync->view.record.term;
    pthread_mutex_unlock(&r->sync->lock);
    return term;
}

/* ---- The keeper ---- */

void repl_sync_set_keeper(struct repl *r, const struct sync_keeper *keeper)
{
    pthread_mutex_lock(&r->sync->lock);
    r->sync->keeper = *keeper;
    pthread_mutex_unlock(&r->sync->lock);
}

enum err repl_sync_ask(struct repl_sync *s, const struct sync_event *event)
{
    struct sync_keeper keeper;

    pthread_mutex_lock(&s->lock);
    keeper = s->keeper;
    pthread_mutex_unlock(&s->lock);
    if (keeper.step == NULL)
        return err_set(ERR_INVALID, "the server is still loading its data");
    return keeper.step(keeper.context, event);
}

enum err repl_sync_turn_off(struct repl *r)
{
    if (node_has_bus(r->node) && node_loading(r->node, NULL)) /* the record has not been read yet */
        return err_set(ERR_INVALID, "the server is still loading its data");
    return atomic_load(&r->synchronous) ? repl_sync_ask(r->sync, &(struct sync_event){.type = SYNC_EVENT_TURN_OFF}) : OK;
}

/*
 * The core has ended this node's term, if it had one. So the next term of that set that it leads in is that of the reset. A node that
 * leaves the set may lead another one before this thread has looked.
 */
static enum err await_reset(struct repl_sync *s, const struct sync_record *set)
{
    msec_t until_ms = clock_steady_ms() + RESET_WAIT_MS;
    enum err e = OK;

    pthread_mutex_lock(&s->lock);
    while (e == OK) {
        bool same_set = sync_record_same_set(&s->view.record, set);

        if (same_set && (s->view.leading || s->view.turned_off))
            break;
        if (!same_set || s->view.state == SYNC_OFF)
            e = err_set(ERR_INVALID, "the in-sync set was not reset, because it has ended or this node has left it");
        else if (repl_is_stopping(s->repl) || clock_steady_ms() >= until_ms)
            e = err_set(ERR_INVALID, "the reset is not complete yet and may still take effect; check sync_state in INFO replication");
        else
            (void)thread_wait_until(&s->changed, &s->lock, until_ms);
    }
    pthread_mutex_unlock(&s->lock);
    return e;
}

enum err repl_sync_reset_record(struct repl *r, bool force)
{
    struct sync_record set;

    pthread_mutex_lock(&r->sync->lock);
    set = r->sync->view.record;
    pthread_mutex_unlock(&r->sync->lock);
    TRY(repl_sync_ask(r->sync, &(struct sync_event){.type = SYNC_EVENT_RESET, .force = force}));
    return r->sync->pair != NULL ? OK : await_reset(r->sync, &set);
}

static void sync_run(void *context)
{
    struct repl_sync *s = context;
    msec_t wait_ms = 0;

    while (background_wait(&s->thread, wait_ms)) {
        pthread_mutex_lock(&s->lock);
        repl_sync_excuse_own_delay(s);
        repl_sync_master_tick(s);
        if (s->offer.state == OFFER_WAITING)
            repl_sync_take_offer(s);
        wait_ms = s->view.term != 0 ? TICK_MS : BACKGROUND_FOREVER;
        pthread_mutex_unlock(&s->lock);
    }
}

/* ---- Settings ---- */

static enum err settings_read(void *context, struct config *c)
{
    struct repl_sync *s = context;
    msec_t node_timeout_ms = config_int(c, "cluster-node-timeout");
    bool cluster = node_has_bus(s->repl->node);

    atomic_store(&s->wanted, config_bool(c, "sync-replication"));
    atomic_store(&s->timeout_ms, config_int(c, "sync-replica-timeout"));
    atomic_store(&s->lease_ms, cluster && node_timeout_ms / 2 < SYNC_LEASE_MAX_MS ? node_timeout_ms / 2 + 1 : SYNC_LEASE_MAX_MS);
    commit_gate_set_patience(s->gate, 2 * (node_timeout_ms > atomic_load(&s->timeout_ms) ? node_timeout_ms : atomic_load(&s->timeout_ms)));
    return s->pair != NULL ? repl_pair_configure(s->pair, (unsigned)config_int(c, "sync-min-copies")) : OK;
}

/* ---- INFO ---- */

void repl_sync_info(struct repl *r, struct buf *out)
{
    struct repl_sync *s = r->sync;
    struct commit_gate_figures gate = commit_gate_figures(s->gate);
    struct sync_view v;
    size_t kept_out = 0;
    bool stalled;

    pthread_mutex_lock(&s->lock);
    v = s->view;
    stalled = !s->is_replica && (s->stalled || !v.leading);
    for (size_t i = 0; i < s->peers.count; i++)
        kept_out += sync_backoff_until_us(&s->peers.backoff, &s->peers.list[i].member) > s->ticked_us;
    pthread_mutex_unlock(&s->lock);
    if (v.state == SYNC_OFF) {
        v = (struct sync_view){.members_dropped = v.members_dropped};
        stalled = false;
    }
    buf_append_format(out, "sync_state:%s\r\nsync_term:%llu\r\nsync_members:%u\r\nsync_is_member:%d\r\n",
                      stalled ? "stalled" : sync_state_name(v.stopping ? SYNC_STOPPING : v.state), (unsigned long long)v.record.term,
                      v.record.member_count, v.member);
    buf_append_format(out, "sync_witnesses:%u\r\nsync_witnesses_reachable:%u\r\nsync_commit_offset:%llu\r\n", v.record.witness_count,
                      v.witnesses_reachable, v.state != SYNC_OFF ? (unsigned long long)commit_gate_position(s->gate) : 0);
    buf_append_format(out, "sync_held_clients:%llu\r\nsync_commit_usec:%llu\r\nsync_members_dropped:%llu\r\nsync_unknown_outcomes:%llu\r\n",
                      (unsigned long long)gate.held_clients, (unsigned long long)gate.commit_us, (unsigned long long)v.members_dropped,
                      (unsigned long long)gate.unknown_outcomes);
    REPL_LINE(out, "sync_replicas_kept_out:%zu", kept_out);
}

/* ---- Life ---- */

enum err repl_sync_open(struct repl *r)
{
    static const char *const names[] = {"sync-replication", "sync-min-copies", "sync-replica-timeout", "cluster-node-timeout"};
    struct repl_sync *s = xcalloc(1, sizeof *s);

    s->repl = r;
    s->gate = node_commit_gate(r->node);
    s->is_replica = node_is_replica(r->node);
    pthread_mutex_init(&s->lock, NULL);
    thread_cond_init(&s->changed);
    r->sync = s;
    if (!node_has_bus(r->node)) { /* the cluster core allows for leases from before the start by itself */
        s->other_lease_end_us = commit_gate_now_us() + (int64_t)SYNC_LEASE_MAX_MS * 1000;
        TRY(repl_pair_open(r, &s->pair));
    }
    TRY(settings_read(s, node_config(r->node)));
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        config_on_change(node_config(r->node), names[i], CONFIG_RECORD, settings_read, s);
    return OK;
}

void repl_sync_start(struct repl *r)
{
    struct repl_sync *s = r->sync;

    pthread_mutex_lock(&s->lock);
    sync_peers_excuse(&s->peers, INT64_MAX / 2, s->ticked_us = commit_gate_now_us()); /* no replica could connect during recovery */
    pthread_mutex_unlock(&s->lock);
    check(background_start(&s->thread, "repl-sync", sync_run, s) == OK);
}

void repl_sync_stop(struct repl *r)
{
    struct repl_sync *s = r->sync;

    pthread_mutex_lock(&s->lock);
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    background_stop(&s->thread);
}

void repl_sync_close(struct repl *r)
{
    struct repl_sync *s = r->sync;

    if (s == NULL)
        return;
    repl_pair_close(s->pair);
    pthread_mutex_destroy(&s->lock);
    pthread_cond_destroy(&s->changed);
    free(s);
}
