/*
 * pool.c - a queue for each kind, one lock. Jobs are as long as a disk read, so one lock is far from being the limit.
 *
 * Threads for long jobs are made when there is no idle one, and end when there was nothing for them for a while.
 */
#include "server/run/pool.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "engine/set/txn/permit.h"
#include "server/node/node_priv.h"
#include "server/run/execute.h"
#include "server/run/stats.h"

enum { LONG_IDLE_MS = 10000, GROUP_LEAST = 16, GROUPS = 3 };

struct queue {
    struct pool_job *head, **tail;
    size_t count;
    size_t threads, threads_max; /* that run its jobs; POOL_LONG has a limit of its own */
};

struct sleeper { /* An idle thread; it lies on that thread's stack. */
    struct sleeper *next;
    pthread_cond_t wake;
    bool woken;
};

struct pool {
    struct node *node; /* Set once */
    size_t threads;
    pthread_t *thread;

    pthread_mutex_t lock; /* guards the rest */
    struct sleeper *sleepers; /* the one that slept last comes first */
    struct queue queues[POOL_KINDS];
    size_t running;
    size_t long_threads, long_idle;
    pthread_cond_t long_work, long_gone;
    bool waking; /* a thread was woken and has not looked at the queues yet */
    unsigned long long done;
    bool stopping;
};

static void put(struct queue *q, struct pool_job *job)
{
    job->next = NULL;
    *q->tail = job;
    q->tail = &job->next;
    q->count++;
}

/* The first `count` jobs as a list. */
static struct pool_job *take(struct queue *q, size_t count)
{
    struct pool_job *first = q->head, *last = first;

    for (size_t i = 1; i < count; i++)
        last = last->next;
    q->head = last->next;
    last->next = NULL;
    if (q->head == NULL)
        q->tail = &q->head;
    q->count -= count;
    return first;
}

/* The first queue that has a job and may have one more thread; NULL: none. */
static struct queue *next_queue(struct pool *p)
{
    for (struct queue *q = p->queues; q < p->queues + POOL_LONG; q++)
        if (q->count > 0 && q->threads < q->threads_max)
            return q;
    return NULL;
}

/* The thread that slept last still has its stack in the processor's cache, and the others need no memory from the allocator. */
static void wake_latest(struct pool *p)
{
    struct sleeper *sleeper = p->sleepers;

    p->sleepers = sleeper->next;
    sleeper->woken = true;
    pthread_cond_signal(&sleeper->wake);
}

/*
 * One at a time: whoever wakes up and finds more than it takes wakes the next. Jobs that do not wait for the disk are
 * over before that, so that few threads do them all; jobs that do wait get as many threads as there are.
 */
static void wake_one(struct pool *p)
{
    if (p->waking || p->sleepers == NULL || next_queue(p) == NULL)
        return;
    p->waking = true;
    wake_latest(p);
}

/*
 * The clients of a group get their replies together and send their next requests together. With only one or two groups the worker, the
 * pool and the disk wait for each other; with GROUPS they work at the same time. Groups below GROUP_LEAST cost more than they gain.
 */
static size_t group_most(const struct pool *p)
{
    size_t part = (p->queues[POOL_READ].count + p->running) / GROUPS;

    return part < GROUP_LEAST ? GROUP_LEAST : part > POOL_GROUP_MAX ? POOL_GROUP_MAX : part;
}

/* Runs a job of the queue, or a group. Under lock, which is let go meanwhile. */
static void run_next(struct pool *p, struct executor *x, struct queue *q)
{
    size_t most = q == &p->queues[POOL_READ] ? group_most(p) : 1, count = q->count < most ? q->count : most;
    struct pool_job *job = take(q, count);

    q->threads++;
    p->running += count;
    wake_one(p);
    pthread_mutex_unlock(&p->lock);
    x->now_ms = node_now(p->node);
    x->clock_ns = 0;
    job->run(job, x);
    pthread_mutex_lock(&p->lock);
    q->threads--;
    p->running -= count;
    p->done += count;
}

static void *pool_thread(void *argument)
{
    struct pool *p = argument;
    struct sleeper self = {.wake = PTHREAD_COND_INITIALIZER};
    struct executor x;

    executor_init(&x, p->node, (uint64_t)(uintptr_t)&x ^ stats_clock_ns(), true);
    pthread_mutex_lock(&p->lock);
    for (;;) {
        struct queue *q = next_queue(p);

        if (q != NULL) {
            run_next(p, &x, q);
            continue;
        }
        if (p->stopping) /* what is still queued is left to the threads that run its kind */
            break;
        self.next = p->sleepers;
        self.woken = false;
        p->sleepers = &self;
        while (!self.woken)
            pthread_cond_wait(&self.wake, &p->lock);
        p->waking = false;
    }
    pthread_mutex_unlock(&p->lock);
    pthread_cond_destroy(&self.wake);
    executor_fini(&x);
    return NULL;
}

/* ---- Long jobs ---- */

static bool wait_for_long(struct pool *p)
{
    msec_t until_ms = clock_steady_ms() + LONG_IDLE_MS;
    bool in_time = true;

    p->long_idle++;
    while (p->queues[POOL_LONG].count == 0 && !p->stopping && in_time)
        in_time = thread_wait_until(&p->long_work, &p->lock, until_ms);
    p->long_idle--;
    return p->queues[POOL_LONG].count > 0;
}

static void *long_thread(void *argument)
{
    struct pool *p = argument;
    struct executor x;

    executor_init(&x, p->node, (uint64_t)(uintptr_t)&x ^ stats_clock_ns(), true);
    pthread_mutex_lock(&p->lock);
    do {
        while (p->queues[POOL_LONG].count > 0)
            run_next(p, &x, &p->queues[POOL_LONG]);
    } while (wait_for_long(p));
    pthread_mutex_unlock(&p->lock);
    executor_fini(&x);
    pthread_mutex_lock(&p->lock);
    p->long_threads--;
    pthread_cond_signal(&p->long_gone);
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

/* Under lock: somebody will take what was just put there. */
static void serve_long(struct pool *p)
{
    pthread_t thread;

    if (p->queues[POOL_LONG].count <= p->long_idle) {
        pthread_cond_signal(&p->long_work);
    } else if (p->long_threads < POOL_LONG_MAX) {
        check(thread_start(&thread, "long", long_thread, p) == OK);
        pthread_detach(thread);
        p->long_threads++;
    }
}

/* One more thread waits for the next free permit, and goes ahead if the others run for too long. */
static size_t threads_for_permits(size_t permits, size_t threads)
{
    return permits + 1 < threads / 2 ? permits + 1 : threads / 2;
}

enum err pool_new(struct node *n, size_t threads, struct pool **out)
{
    struct pool *p = xcalloc(1, sizeof *p);

    check(threads >= POOL_THREADS_MIN && threads <= POOL_THREADS_MAX);
    p->node = n;
    p->queues[POOL_READ].threads_max = n->workers + GROUPS - 1 < threads / 2 ? n->workers + GROUPS - 1 : threads / 2;
    p->queues[POOL_MEDIUM].threads_max = threads_for_permits(PERMITS_MEDIUM, threads);
    p->queues[POOL_LARGE].threads_max = threads_for_permits(PERMITS_LARGE, threads);
    p->queues[POOL_QUICK].threads_max = threads;
    p->queues[POOL_SLOW].threads_max = threads / 2;
    for (unsigned kind = 0; kind < POOL_KINDS; kind++)
        p->queues[kind].tail = &p->queues[kind].head;
    pthread_mutex_init(&p->lock, NULL);
    thread_cond_init(&p->long_work);
    pthread_cond_init(&p->long_gone, NULL);
    p->thread = xcalloc(threads, sizeof *p->thread);
    for (; p->threads < threads; p->threads++) {
        enum err e = thread_start(&p->thread[p->threads], "pool", pool_thread, p);

        if (e != OK) {
            pool_free(p);
            return e;
        }
    }
    *out = p;
    return OK;
}

void pool_submit(struct pool *p, struct pool_job *job, enum pool_kind kind)
{
    pthread_mutex_lock(&p->lock);
    check(!p->stopping);
    put(&p->queues[kind], job);
    if (kind == POOL_LONG)
        serve_long(p);
    else if (kind != POOL_READ || p->queues[kind].count >= POOL_GROUP_MAX)
        wake_one(p);
    pthread_mutex_unlock(&p->lock);
}

void pool_start_reads(struct pool *p)
{
    pthread_mutex_lock(&p->lock);
    wake_one(p);
    pthread_mutex_unlock(&p->lock);
}

void pool_free(struct pool *p)
{
    if (p == NULL)
        return;
    pthread_mutex_lock(&p->lock);
    p->stopping = true;
    while (p->sleepers != NULL)
        wake_latest(p);
    pthread_cond_broadcast(&p->long_work);
    while (p->long_threads > 0)
        pthread_cond_wait(&p->long_gone, &p->lock);
    pthread_mutex_unlock(&p->lock);
    for (size_t i = 0; i < p->threads; i++)
        pthread_join(p->thread[i], NULL);
    pthread_cond_destroy(&p->long_work);
    pthread_cond_destroy(&p->long_gone);
    pthread_mutex_destroy(&p->lock);
    free(p->thread);
    free(p);
}

void pool_figures(struct pool *p, struct pool_figures *out)
{
    pthread_mutex_lock(&p->lock);
    *out = (struct pool_figures){.threads = p->threads, .running = p->running, .done = p->done};
    for (unsigned kind = 0; kind < POOL_KINDS; kind++)
        out->queued += p->queues[kind].count;
    pthread_mutex_unlock(&p->lock);
}
