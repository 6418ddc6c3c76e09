/*
 * syncer.c - rounds of "make the log's end safe, then tell everybody who waits".
 *
 * (1) Whatever asks or is held during a round is served by the next one, so one sync serves all of them.
 * (2) `holding` falls only after an output has been released: whoever finds it zero may send at once without overtaking anything.
 */
#include "server/net/syncer.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/log.h"
#include "base/thread.h"
#include "persistence/wal.h"
#include "server/client/client_priv.h"
#include "server/node/node_priv.h"

enum { IDLE, WAITS, ANSWERED }; /* a worker's state */

struct syncer {
    struct node *node; /* Set once, as are the next three */
    struct worker_shared *const *workers;
    size_t count;
    pthread_t thread;

    pthread_mutex_t lock; /* a leaf; guards the rest of this group */
    pthread_cond_t changed;
    bool asked, stopping;
    struct syncer_held *first, **last;

    atomic_size_t holding;
    atomic_int states[];
};

lsn_t syncer_safe(struct node *n)
{
    return wal_fsync_policy(n->wal) == WAL_FSYNC_ALWAYS ? wal_durable(n->wal) : wal_written(n->wal);
}

static void run_round(struct syncer *s, struct syncer_held *held)
{
    if (node_await(s->node, wal_tail(s->node->wal)) != OK) {
        log_event(LOG_WARNING, "log failed: error=\"%s\"", err_text());
        abort(); /* nothing may be acknowledged any more */
    }
    for (size_t i = 0; i < s->count; i++) {
        int waits = WAITS;

        if (atomic_compare_exchange_strong(&s->states[i], &waits, ANSWERED))
            uv_async_send(&s->workers[i]->wake);
    }
    for (struct syncer_held *next; held != NULL; held = next) {
        next = held->next;
        held->release(held);
        atomic_fetch_sub(&s->holding, 1);
    }
}

static void *syncer_thread(void *syncer)
{
    struct syncer *s = syncer;

    pthread_mutex_lock(&s->lock);
    while (s->asked || !s->stopping) {
        struct syncer_held *held = s->first;

        if (!s->asked) {
            pthread_cond_wait(&s->changed, &s->lock);
            continue;
        }
        s->asked = false;
        s->first = NULL;
        s->last = &s->first;
        pthread_mutex_unlock(&s->lock);
        run_round(s, held);
        pthread_mutex_lock(&s->lock);
    }
    pthread_mutex_unlock(&s->lock);
    return NULL;
}

/* ---- Asking ---- */

void syncer_ask(struct syncer *s, size_t worker)
{
    int idle = IDLE;

    if (!atomic_compare_exchange_strong(&s->states[worker], &idle, WAITS))
        return; /* it is woken anyway, and asks again then */
    pthread_mutex_lock(&s->lock);
    s->asked = true;
    pthread_mutex_unlock(&s->lock);
    pthread_cond_signal(&s->changed);
}

bool syncer_answered(struct syncer *s, size_t worker)
{
    if (atomic_load_explicit(&s->states[worker], memory_order_acquire) != ANSWERED)
        return false;
    atomic_store(&s->states[worker], IDLE);
    return true;
}

void syncer_hold(struct node *n, struct syncer_held *held)
{
    struct syncer *s = n->syncer;

    held->next = NULL;
    atomic_fetch_add(&s->holding, 1);
    pthread_mutex_lock(&s->lock);
    *s->last = held;
    s->last = &held->next;
    s->asked = true;
    pthread_mutex_unlock(&s->lock);
    pthread_cond_signal(&s->changed);
}

bool syncer_holds_any(struct node *n)
{
    return atomic_load(&n->syncer->holding) > 0;
}

/* ---- Life ---- */

struct syncer *syncer_start(struct node *n, struct worker_shared *const *workers, size_t count)
{
    struct syncer *s = calloc(1, sizeof *s + count * sizeof *s->states);

    check(s != NULL);
    s->node = n;
    s->workers = workers;
    s->count = count;
    s->last = &s->first;
    pthread_mutex_init(&s->lock, NULL);
    pthread_cond_init(&s->changed, NULL);
    check(thread_start(&s->thread, "reply-syncer", syncer_thread, s) == OK);
    return s;
}

void syncer_stop(struct syncer *s)
{
    pthread_mutex_lock(&s->lock);
    s->stopping = true;
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->lock);
    pthread_join(s->thread, NULL);
}

void syncer_free(struct syncer *s)
{
    if (s == NULL)
        return;
    pthread_mutex_destroy(&s->lock);
    pthread_cond_destroy(&s->changed);
    free(s);
}
