/*
 * commit_gate.c - the mode, the era, the commit position and the lease of a node.
 *
 * Writers hold `lock`. Readers take none: they read the state word, then the position and the lease, then the state word again. A writer
 * that changes the era or the mode therefore withdraws the position and the lease first, so that nobody sees them with the new state.
 * Hooks run after `lock` has been released.
 */
#include "server/node/commit_gate.h"

#include <pthread.h>
#include <stddef.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/thread.h"
#include "persistence/wal.h"

enum {
    PATIENCE_DEFAULT_MS = 30000,
    AVERAGE_WEIGHT = 16, /* a new sample moves the average by this fraction of the difference */
    CACHE_LINE_BYTES = 64,
};

struct commit_gate {
    _Atomic uint64_t state; /* written under lock; every command reads it, so it does not share a cache line with what changes often */
    struct wal *wal;
    _Atomic msec_t patience_ms;
    char apart[CACHE_LINE_BYTES];

    /* Under lock; the atomic ones are read without it */
    pthread_mutex_t lock;
    pthread_cond_t changed;
    _Atomic lsn_t committed;
    lsn_t committed_as_master; /* before the last change of the state */
    _Atomic int64_t lease_until_us;
    lsn_t others; /* what all other members have synced */
    bool stopping;

    /* Under hooks_lock, which is held while its functions run */
    pthread_mutex_t hooks_lock;
    struct commit_gate_holder holder;

    _Atomic int64_t held_clients, commit_us;
    _Atomic msec_t patient_until_ms;
    _Atomic uint64_t unknown_outcomes;
};

static_assert(offsetof(struct commit_gate, state) == 0, "commit_gate_state reads the first member");

/* What a change has to announce once the lock is released. */
struct news {
    bool wake, sync;
    lsn_t position;
};

static enum commit_mode mode_of(uint64_t state)
{
    return (enum commit_mode)(state & COMMIT_STATE_MODE);
}

static era_t era_of(uint64_t state)
{
    return (era_t)(state >> COMMIT_STATE_ERA_SHIFT);
}

static uint64_t state_of(era_t era, enum commit_mode mode, bool stalled)
{
    bool may_refuse = stalled || mode == COMMIT_NO_TERM || mode == COMMIT_REPLICA_DOWN;

    return (uint64_t)era << COMMIT_STATE_ERA_SHIFT | mode | (stalled ? COMMIT_STATE_STALLED : 0) |
           (may_refuse ? COMMIT_STATE_MAY_REFUSE : 0);
}

struct commit_gate *commit_gate_new(struct wal *wal)
{
    struct commit_gate *g = xmalloc(sizeof *g);

    *g = (struct commit_gate){.state = state_of(1, COMMIT_OFF, false), .wal = wal, .patience_ms = PATIENCE_DEFAULT_MS};
    pthread_mutex_init(&g->lock, NULL);
    pthread_mutex_init(&g->hooks_lock, NULL);
    thread_cond_init(&g->changed);
    return g;
}

void commit_gate_free(struct commit_gate *g)
{
    if (g == NULL)
        return;
    pthread_mutex_destroy(&g->lock);
    pthread_mutex_destroy(&g->hooks_lock);
    pthread_cond_destroy(&g->changed);
    free(g);
}

/* ---- Announcing ---- */

void commit_gate_set_holder(struct commit_gate *g, const struct commit_gate_holder *holder)
{
    pthread_mutex_lock(&g->hooks_lock);
    g->holder = holder != NULL ? *holder : (struct commit_gate_holder){0};
    pthread_mutex_unlock(&g->hooks_lock);
}

static void unlock_and_announce(struct commit_gate *g, struct news news)
{
    if (news.wake)
        pthread_cond_broadcast(&g->changed);
    pthread_mutex_unlock(&g->lock);
    if (!news.wake && !news.sync)
        return;
    pthread_mutex_lock(&g->hooks_lock);
    if (news.wake && g->holder.wake != NULL)
        g->holder.wake(g->holder.context, news.position);
    if (news.sync && g->holder.sync != NULL)
        g->holder.sync(g->holder.context);
    pthread_mutex_unlock(&g->hooks_lock);
}

/* ---- Modes and eras ---- */

static bool ends_era(enum commit_mode from, enum commit_mode to)
{
    if (to == COMMIT_OFF)
        return false;
    return from == COMMIT_MASTER || from == COMMIT_REPLICA || (from == COMMIT_NO_TERM && to != COMMIT_MASTER);
}

static era_t next_era(era_t era)
{
    return era == UINT32_MAX ? 1 : era + 1;
}

/* Under lock. */
static lsn_t committed_as_master(const struct commit_gate *g)
{
    const lsn_t committed = atomic_load(&g->committed);

    return commit_gate_mode(g) == COMMIT_MASTER && committed != 0 ? committed : g->committed_as_master;
}

static bool is_master_mode(enum commit_mode mode)
{
    return mode == COMMIT_MASTER || mode == COMMIT_NO_TERM;
}

/* Under lock. A replica's log may have been cut or replaced, so a promotion forgets what the node has committed as a master before. */
static void change_state(struct commit_gate *g, uint64_t state, bool forget_position)
{
    g->committed_as_master = is_master_mode(mode_of(state)) && !is_master_mode(commit_gate_mode(g)) ? 0 : committed_as_master(g);
    g->others = 0;
    atomic_store(&g->lease_until_us, 0);
    if (forget_position)
        atomic_store(&g->committed, 0);
    atomic_store(&g->state, state);
}

void commit_gate_set_mode(struct commit_gate *g, enum commit_mode mode)
{
    uint64_t was;

    pthread_mutex_lock(&g->lock);
    was = atomic_load(&g->state);
    if (mode_of(was) != mode)
        change_state(g, state_of(ends_era(mode_of(was), mode) ? next_era(era_of(was)) : era_of(was), mode, false),
                     mode == COMMIT_OFF || mode == COMMIT_MASTER);
    unlock_and_announce(g, (struct news){.wake = mode_of(was) != mode, .position = UINT64_MAX});
}

enum commit_mode commit_gate_mode(const struct commit_gate *g)
{
    return mode_of(atomic_load(&g->state));
}

lsn_t commit_gate_position_as_master(struct commit_gate *g)
{
    lsn_t position;

    pthread_mutex_lock(&g->lock);
    position = committed_as_master(g);
    pthread_mutex_unlock(&g->lock);
    return position;
}

void commit_gate_end_term(struct commit_gate *g)
{
    uint64_t was;

    pthread_mutex_lock(&g->lock);
    was = atomic_load(&g->state);
    if (mode_of(was) != COMMIT_OFF)
        change_state(g, state_of(next_era(era_of(was)), mode_of(was), (was & COMMIT_STATE_STALLED) != 0), true);
    unlock_and_announce(g, (struct news){.wake = mode_of(was) != COMMIT_OFF, .position = UINT64_MAX});
}

void commit_gate_set_stalled(struct commit_gate *g, bool stalled)
{
    uint64_t was;

    pthread_mutex_lock(&g->lock);
    was = atomic_load(&g->state);
    if (mode_of(was) == COMMIT_MASTER && stalled != ((was & COMMIT_STATE_STALLED) != 0))
        atomic_store(&g->state, state_of(era_of(was), COMMIT_MASTER, stalled));
    pthread_mutex_unlock(&g->lock);
}

void commit_gate_stop(struct commit_gate *g)
{
    pthread_mutex_lock(&g->lock);
    g->stopping = true;
    pthread_cond_broadcast(&g->changed);
    pthread_mutex_unlock(&g->lock);
}

/* ---- Committing ---- */

int64_t commit_gate_now_us(void)
{
    return clock_us(CLOCK_BOOTTIME);
}

/* On a master, under lock. */
static struct news commit(struct commit_gate *g)
{
    lsn_t durable = wal_durable(g->wal), position = g->others < durable ? g->others : durable, was = atomic_load(&g->committed);

    if (position <= was)
        return (struct news){.position = was};
    atomic_store(&g->committed, position);
    return (struct news){.wake = true, .position = position};
}

void commit_gate_advance(struct commit_gate *g, lsn_t position, int64_t lease_until_us)
{
    struct news news = {0};

    pthread_mutex_lock(&g->lock);
    if (commit_gate_mode(g) == COMMIT_MASTER) {
        bool renewed = atomic_exchange(&g->lease_until_us, lease_until_us) < lease_until_us;

        g->others = position;
        news = commit(g);
        news.wake |= renewed;
        /* After an expiry, say, no client of this node waits for the sync, but the readers of a replica do. */
        news.sync = (position != COMMIT_NO_OTHERS ? position : wal_tail(g->wal)) > wal_durable(g->wal);
    } else if (commit_gate_mode(g) == COMMIT_REPLICA) {
        news = (struct news){.wake = atomic_exchange(&g->committed, position) < position, .position = position};
    }
    unlock_and_announce(g, news);
}

void commit_gate_start_sync(struct commit_gate *g)
{
    pthread_mutex_lock(&g->lock);
    unlock_and_announce(g, (struct news){.sync = true});
}

enum err commit_gate_sync(struct commit_gate *g, lsn_t position)
{
    enum commit_mode mode = commit_gate_mode(g);

    if (mode != COMMIT_MASTER && wal_fsync_policy(g->wal) != WAL_FSYNC_ALWAYS)
        return wal_write_to(g->wal, position);
    TRY(wal_sync_to(g->wal, position));
    if (mode == COMMIT_MASTER) {
        pthread_mutex_lock(&g->lock);
        unlock_and_announce(g, commit_gate_mode(g) == COMMIT_MASTER ? commit(g) : (struct news){0});
    }
    return OK;
}

lsn_t commit_gate_position(const struct commit_gate *g)
{
    return atomic_load(&g->committed);
}

/* ---- Admitting and releasing ---- */

void commit_gate_look(const struct commit_gate *g, struct commit_view *out)
{
    uint64_t state;
    int64_t lease_until_us;

    do {
        state = atomic_load(&g->state);
        *out = (struct commit_view){.mode = mode_of(state), .era = era_of(state), .tail = wal_tail(g->wal), .open = true};
        if (out->mode == COMMIT_OFF) {
            out->safe = wal_fsync_policy(g->wal) == WAL_FSYNC_ALWAYS ? wal_durable(g->wal) : wal_written(g->wal);
            return;
        }
        out->safe = atomic_load(&g->committed);
        lease_until_us = atomic_load(&g->lease_until_us);
    } while (state != atomic_load(&g->state));
    out->now_us = commit_gate_now_us();
    out->open = out->mode == COMMIT_MASTER ? out->now_us < lease_until_us : out->mode != COMMIT_NO_TERM;
}

enum commit_verdict commit_view_judge(const struct commit_view *view, struct commit_ticket ticket)
{
    if (ticket.era != 0 && ticket.era != view->era)
        return COMMIT_DROP;
    if (view->mode == COMMIT_OFF) /* a position beyond the tail is one of the log before a full sync replaced it */
        return ticket.position <= view->safe || ticket.position > view->tail ? COMMIT_RELEASE : COMMIT_HOLD;
    return ticket.era == 0 || (view->open && ticket.position <= view->safe) ? COMMIT_RELEASE : COMMIT_HOLD;
}

enum commit_admission commit_gate_admit(const struct commit_gate *g, era_t *era)
{
    uint64_t state = atomic_load(&g->state);

    if (mode_of(state) == COMMIT_NO_TERM)
        return COMMIT_REFUSED_NO_TERM;
    if ((state & COMMIT_STATE_STALLED) != 0)
        return COMMIT_REFUSED_STALLED;
    if (mode_of(state) == COMMIT_REPLICA_DOWN && wal_tail(g->wal) > atomic_load(&g->committed))
        return COMMIT_REFUSED_NO_MASTER;
    *era = era_of(state);
    return COMMIT_ADMITTED;
}

/* Waits until the mode is no longer the one that the own log was synced for; then the result is COMMIT_HOLD and *e is OK. */
static enum commit_verdict await_in_mode(struct commit_gate *g, struct commit_ticket ticket, enum commit_mode mode, msec_t deadline_ms,
                                         enum err *e)
{
    enum commit_verdict verdict;
    struct commit_view view;
    bool in_time = true;

    pthread_mutex_lock(&g->lock);
    for (;;) {
        commit_gate_look(g, &view);
        verdict = commit_view_judge(&view, ticket);
        if (verdict != COMMIT_HOLD || view.mode != mode || view.mode == COMMIT_OFF)
            break;
        if (g->stopping || !in_time) {
            *e = g->stopping ? err_set(ERR_CLOSED, "the server is stopping, and the change is not committed")
                             : err_set(ERR_AGAIN, "the in-sync copies did not confirm the change in time");
            break;
        }
        in_time = thread_wait_until(&g->changed, &g->lock, deadline_ms);
    }
    pthread_mutex_unlock(&g->lock);
    return verdict;
}

enum err commit_gate_await_ticket(struct commit_gate *g, struct commit_ticket ticket, msec_t deadline_ms)
{
    enum commit_verdict verdict = COMMIT_HOLD;
    enum err e = OK;

    while (verdict == COMMIT_HOLD && e == OK) {
        enum commit_mode mode = commit_gate_mode(g);

        TRY(commit_gate_sync(g, ticket.position));
        verdict = await_in_mode(g, ticket, mode, deadline_ms, &e);
    }
    return verdict == COMMIT_DROP ? err_set(ERR_CLOSED, "the term ended before the change was committed") : e;
}

enum err commit_gate_await(struct commit_gate *g, lsn_t position, msec_t deadline_ms)
{
    return commit_gate_await_ticket(g, (struct commit_ticket){commit_gate_era(g), position}, deadline_ms);
}

enum err commit_gate_await_copy(struct commit_gate *g, struct commit_ticket ticket, msec_t deadline_ms)
{
    struct commit_view view;

    commit_gate_look(g, &view);
    if (view.era == ticket.era && (view.mode == COMMIT_OFF || ticket.position <= view.safe))
        return OK;
    return commit_gate_await_ticket(g, ticket, deadline_ms);
}

/* ---- Settings and figures ---- */

void commit_gate_set_patience(struct commit_gate *g, msec_t patience_ms)
{
    if (patience_ms != atomic_load(&g->patience_ms))
        atomic_store(&g->patience_ms, patience_ms);
}

msec_t commit_gate_patience(const struct commit_gate *g)
{
    return clock_steady_ms() < atomic_load(&g->patient_until_ms) ? 0 : atomic_load(&g->patience_ms);
}

void commit_gate_note_progress(struct commit_gate *g)
{
    atomic_store(&g->patient_until_ms, clock_steady_ms() + atomic_load(&g->patience_ms));
}

void commit_gate_count_held(struct commit_gate *g, int64_t change)
{
    atomic_fetch_add_explicit(&g->held_clients, change, memory_order_relaxed);
}

void commit_gate_count_unknown(struct commit_gate *g)
{
    atomic_fetch_add_explicit(&g->unknown_outcomes, 1, memory_order_relaxed);
}

/* Two workers may overwrite each other's sample, which does an average no harm. */
void commit_gate_count_wait(struct commit_gate *g, int64_t waited_us)
{
    int64_t average = atomic_load_explicit(&g->commit_us, memory_order_relaxed);

    atomic_store_explicit(&g->commit_us, average == 0 ? waited_us : average + (waited_us - average) / AVERAGE_WEIGHT, memory_order_relaxed);
}

struct commit_gate_figures commit_gate_figures(const struct commit_gate *g)
{
    return (struct commit_gate_figures){.held_clients = (uint64_t)atomic_load(&g->held_clients),
                                        .unknown_outcomes = atomic_load(&g->unknown_outcomes),
                                        .commit_us = (uint64_t)atomic_load(&g->commit_us)};
}
