/*
 * syncer.c - rounds of "make the own log's end safe, then tell everybody who waits".
 *
 * (1) Whatever asks or is held during a round is served by the next one, so one sync serves all of them.
 * (2) `holding` falls only after an output has been released: whoever finds it zero may send at once without overtaking anything.
 * (3) In a synchronous shard the own sync is only a part of a commit. A worker is then woken by the commit gate, and only when the
 *     first position that it waits for may leave.
 */
#include "server/net/syncer.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/background.h"
#include "base/check.h"
#include "base/log.h"
#include "base/spool_queue.h"
#include "persistence/wal.h"
#include "server/client/client_priv.h"
#include "server/node/node_priv.h"

enum { HELD_BYTES_MAX = 256 << 20 }; /* as much as the cluster bus keeps of messages on their way */

enum { IDLE, WAITS, ANSWERED };

struct waiting_worker {
    atomic_int state;
    _Atomic lsn_t position; /* the least one that it waits for */
};

struct held {
    struct commit_ticket ticket;
    syncer_send *send;
    size_t channel_size, text_size;
    uint8_t bytes[];
};

struct syncer {
    struct node *node; /* Set once, as are the next two */
    struct worker_shared *const *workers;
    size_t count;

    struct background thread; /* every wake-up makes it look at the held output */
    atomic_bool sync_asked;

    pthread_mutex_t lock;    /* a leaf; guards the queue */
    struct spool_queue held; /* only the thread removes any */

    atomic_size_t holding;
    struct waiting_worker waiting[];
};

static thread_local const struct worker_shared *here; /* the worker whose thread this is; NULL: another thread */

static void ask_sync(struct syncer *s)
{
    if (!atomic_exchange(&s->sync_asked, true))
        background_wake(&s->thread);
}

/* A worker that commits by reading a replica's acknowledgement looks at its state in the same turn, so it needs no signal. */
static void wake_worker(struct syncer *s, size_t worker)
{
    int waits = WAITS;

    if (atomic_compare_exchange_strong(&s->waiting[worker].state, &waits, ANSWERED) && s->workers[worker] != here)
        uv_async_send(&s->workers[worker]->wake);
}

static void wake_workers(struct syncer *s, lsn_t position)
{
    for (size_t i = 0; i < s->count; i++)
        if (atomic_load(&s->waiting[i].position) <= position)
            wake_worker(s, i);
}

/* ---- The thread ---- */

static void sync_log(struct syncer *s)
{
    if (commit_gate_sync(s->node->commit_gate, wal_tail(s->node->wal)) != OK) {
        log_event(LOG_WARNING, "log failed: error=\"%s\"", err_text());
        abort(); /* nothing may be acknowledged any more */
    }
    if (!commit_gate_is_on(s->node->commit_gate))
        wake_workers(s, UINT64_MAX);
}

static size_t held_bytes(size_t payload)
{
    return spool_queue_aligned(sizeof(struct held) + payload);
}

/* Ends the messages that have a verdict; with `all`, the rest too. The view judges only those that were queued before it was taken. */
static void end_held(struct syncer *s, bool all)
{
    struct commit_view view;

    pthread_mutex_lock(&s->lock);
    commit_gate_look(s->node->commit_gate, &view);
    for (size_t left = atomic_load(&s->holding); left > 0; left--) {
        const struct held *h = (const void *)spool_queue_front(&s->held).data;
        enum commit_verdict verdict = commit_view_judge(&view, h->ticket);

        if (!all && verdict == COMMIT_HOLD)
            break;
        pthread_mutex_unlock(&s->lock);
        if (verdict == COMMIT_RELEASE)
            h->send(s->node, slice_of(h->bytes, h->channel_size), slice_of(h->bytes + h->channel_size, h->text_size));
        pthread_mutex_lock(&s->lock);
        spool_queue_pop(&s->held, held_bytes(h->channel_size + h->text_size));
        atomic_fetch_sub(&s->holding, 1);
    }
    pthread_mutex_unlock(&s->lock);
}

static void syncer_thread(void *syncer)
{
    struct syncer *s = syncer;

    while (background_wait(&s->thread, BACKGROUND_FOREVER) || atomic_load(&s->sync_asked)) {
        if (atomic_exchange(&s->sync_asked, false))
            sync_log(s);
        if (atomic_load(&s->holding) > 0)
            end_held(s, false);
    }
    end_held(s, true);
}

/* ---- The commit gate's calls ---- */

static void on_gate_wake(void *syncer, lsn_t position)
{
    struct syncer *s = syncer;

    wake_workers(s, position);
    if (atomic_load(&s->holding) == 0)
        return;
    if (position == UINT64_MAX) /* a new mode may ask more of the own log */
        ask_sync(s);
    else
        background_wake(&s->thread);
}

static void on_gate_sync(void *syncer)
{
    ask_sync(syncer);
}

/* ---- Asking ---- */

void syncer_enter(const struct worker_shared *worker)
{
    here = worker;
}

void syncer_ask(struct syncer *s, size_t worker, lsn_t position, const struct commit_view *seen)
{
    struct commit_view now;
    int idle = IDLE;
    bool begins;

    atomic_store(&s->waiting[worker].position, position);
    begins = atomic_compare_exchange_strong(&s->waiting[worker].state, &idle, WAITS);
    /* With the mode off, a worker that waits already is woken anyway, and asks again then. */
    if (seen->mode == COMMIT_OFF ? begins : seen->mode == COMMIT_MASTER && seen->tail > seen->safe)
        ask_sync(s);
    if (seen->mode == COMMIT_OFF && !commit_gate_is_on(s->node->commit_gate))
        return;
    commit_gate_look(s->node->commit_gate, &now); /* a change since `seen` may have found nobody to wake */
    if (now.mode != seen->mode || commit_view_judge(&now, (struct commit_ticket){seen->era, position}) != COMMIT_HOLD)
        wake_worker(s, worker);
}

bool syncer_answered(struct syncer *s, size_t worker)
{
    if (atomic_load_explicit(&s->waiting[worker].state, memory_order_acquire) != ANSWERED)
        return false;
    atomic_store(&s->waiting[worker].state, IDLE);
    return true;
}

void syncer_hold(struct node *n, struct slice channel, struct slice text, syncer_send *send)
{
    struct commit_ticket ticket = {commit_gate_era(n->commit_gate), wal_tail(n->wal)};
    struct syncer *s = n->syncer;

    pthread_mutex_lock(&s->lock);
    if (s->held.bytes <= HELD_BYTES_MAX || !commit_gate_is_on(n->commit_gate)) {
        struct held *h = spool_queue_push(&s->held, held_bytes(channel.size + text.size));

        *h = (struct held){.ticket = ticket, .send = send, .channel_size = channel.size, .text_size = text.size};
        memcpy(h->bytes, channel.data, channel.size);
        memcpy(h->bytes + channel.size, text.data, text.size);
        atomic_fetch_add(&s->holding, 1);
    }
    pthread_mutex_unlock(&s->lock);
    ask_sync(s);
}

bool syncer_must_hold(struct node *n, bool logged)
{
    struct commit_view view;

    if (atomic_load(&n->syncer->holding) > 0)
        return true;
    if (!commit_gate_is_on(n->commit_gate))
        return logged;
    commit_gate_look(n->commit_gate, &view);
    return logged || !view.open || view.tail > view.safe;
}

/* ---- Life ---- */

struct syncer *syncer_start(struct node *n, struct worker_shared *const *workers, size_t count)
{
    struct syncer *s = xcalloc(1, sizeof *s + count * sizeof *s->waiting);

    s->node = n;
    s->workers = workers;
    s->count = count;
    pthread_mutex_init(&s->lock, NULL);
    check(background_start(&s->thread, "reply-syncer", syncer_thread, s) == OK);
    commit_gate_set_holder(n->commit_gate, &(struct commit_gate_holder){on_gate_wake, on_gate_sync, s});
    return s;
}

void syncer_stop(struct syncer *s)
{
    commit_gate_set_holder(s->node->commit_gate, NULL);
    background_stop(&s->thread);
}

void syncer_free(struct syncer *s)
{
    if (s == NULL)
        return;
    spool_queue_fini(&s->held);
    pthread_mutex_destroy(&s->lock);
    free(s);
}
