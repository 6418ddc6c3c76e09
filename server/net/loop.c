/*
 * loop.c - a worker's event loop, its inbox and its turn.
 */
#include "server/net/loop.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/progress.h"
#include "base/thread.h"
#include "persistence/wal.h"
#include "server/client/clients.h"
#include "server/client/fence.h"
#include "server/net/conn_priv.h"
#include "server/net/syncer.h"
#include "server/net/tls.h"
#include "server/node/node_priv.h"
#include "server/run/stats.h"

enum { CRON_MS = 100, CRON_SLOW = 10, FLUSH_ROUNDS = 4 };

struct workers {
    struct node *node;
    size_t count;
    atomic_size_t next;
    struct worker *worker;
    struct worker_shared **pointers;
};

static thread_local struct worker *here; /* the worker whose thread this is; NULL: another thread */

static void flush(struct worker *w);
static void on_idle(uv_idle_t *idle);

/* ---- Inbox ---- */

static void stop(struct worker *w)
{
    struct conn *next;

    w->stopping = true;
    conn_held_look_again(w);
    flush(w); /* what was executed is answered, unless it still waits for a commit */
    for (struct conn *c = w->conns; c != NULL; c = next) {
        next = c->next;
        conn_close(c);
    }
}

static void retry_held(struct worker *w)
{
    struct conn *next;

    for (struct conn *c = w->conns; c != NULL && w->held_count > 0; c = next) {
        next = c->next;
        conn_retry(c);
    }
}

static void handle(struct worker *w, struct message *m)
{
    struct conn *c = m->client != NULL ? m->client->conn : NULL;

    switch (m->kind) {
    case MESSAGE_SOCKET:
        conn_open(w, m->fd, (unsigned)m->number, m->tls);
        if (w->stopping)
            conn_close(w->conns);
        break;
    case MESSAGE_PUSH:
        if (c != NULL) /* client_output_bytes must never miss these bytes */
            atomic_fetch_add_explicit(&m->client->output_bytes, m->bytes.size, memory_order_relaxed);
        atomic_fetch_sub_explicit(&m->client->inbox_bytes, m->bytes.size, memory_order_release);
        if (c != NULL)
            conn_append(c, buf_slice(&m->bytes));
        break;
    case MESSAGE_CLOSE:
        if (c != NULL)
            conn_close_soon(c);
        break;
    case MESSAGE_UNBLOCK:
        if (c != NULL)
            conn_unblock(c, (enum waiting_end)m->number);
        break;
    case MESSAGE_DELIVER:
        check(c != NULL);
        conn_delivered(c, &m->bytes);
        break;
    case MESSAGE_AWAY_DONE:
        check(c != NULL);
        conn_away_done(c);
        return; /* it is a part of the connection */
    case MESSAGE_UNPAUSE:
        retry_held(w);
        break;
    case MESSAGE_STOP:
        stop(w);
        break;
    }
    buf_free(&m->bytes);
    client_unref(m->client);
    free(m);
}

static void end_if_done(struct worker *w)
{
    if (!w->stopping || w->conn_count > 0 || uv_is_closing((uv_handle_t *)&w->shared.wake))
        return;
    uv_close((uv_handle_t *)&w->shared.wake, NULL);
    uv_close((uv_handle_t *)&w->prepare, NULL);
    uv_close((uv_handle_t *)&w->check, NULL);
    uv_close((uv_handle_t *)&w->cron, NULL);
    uv_close((uv_handle_t *)&w->idle, NULL);
}

static void on_wake(uv_async_t *async)
{
    struct worker *w = async->data;
    struct message *m, *next;

    worker_fresh(w);
    for (m = worker_take_all(&w->shared); m != NULL; m = next) {
        next = m->next;
        handle(w, m);
    }
}

void workers_deliver(struct session *s, struct buf *reply)
{
    struct message *m = message_new(MESSAGE_DELIVER, s->client);

    m->bytes = *reply;
    *reply = (struct buf){0};
    worker_post(s->client->worker, m);
}

/* ---- Messages for many clients ---- */

void clients_deliver(struct clients *c, size_t worker)
{
    struct worker_shared *w = c->workers[worker];

    if (atomic_exchange(&w->to_deliver, true) || (here != NULL && w == &here->shared))
        return; /* whoever set it wakes it; our own looks by itself */
    if (here != NULL && here->to_wake_count < c->worker_count)
        here->to_wake[here->to_wake_count++] = w;
    else
        uv_async_send(&w->wake);
}

void worker_deliver(struct worker *w)
{
    atomic_store(&w->shared.to_deliver, false); /* before the look: what comes behind it asks again */
    w->node->deliver(w->node->deliver_context, w->shared.index);
}

static void wake_others(struct worker *w)
{
    while (w->to_wake_count > 0)
        uv_async_send(&w->to_wake[--w->to_wake_count]->wake);
}

/* ---- The turn ---- */

void worker_fresh(struct worker *w)
{
    if (w->fresh)
        return;
    w->fresh = true;
    w->turn_began_ns = stats_clock_ns();
    w->steady_ms = clock_steady_at(w->turn_began_ns);
    w->x.now_ms = node_now(w->node);
    if (__builtin_expect(atomic_load_explicit(&w->clients->limits_version, memory_order_relaxed) != w->limits_version, 0)) {
        pthread_mutex_lock(&w->clients->lock);
        w->limits = w->clients->limits;
        w->limits_version = w->clients->limits_version;
        pthread_mutex_unlock(&w->clients->lock);
        w->reuse_bytes_max = w->limits.reuse_bytes_max / w->node->workers;
        if (w->reuse_bytes_max > SPARE_BYTES_MAX)
            w->reuse_bytes_max = SPARE_BYTES_MAX;
    }
}

void worker_flush_later(struct worker *w, struct conn *c)
{
    if (c->to_flush)
        return;
    c->to_flush = true;
    c->next_flush = w->flush;
    w->flush = c;
}

void worker_flush_forget(struct worker *w, struct conn *c)
{
    struct conn **at = &w->flush;

    while (*at != c)
        at = &(*at)->next_flush;
    *at = c->next_flush;
    c->to_flush = false;
}

void worker_go_on_later(struct worker *w, struct conn *c)
{
    if (c->later)
        return;
    if (w->later == NULL)
        uv_idle_start(&w->idle, on_idle);
    c->later = true;
    c->next_later = w->later;
    w->later = c;
}

void worker_later_forget(struct worker *w, struct conn *c)
{
    struct conn **at = &w->later;

    while (*at != c)
        at = &(*at)->next_later;
    *at = c->next_later;
    c->later = false;
}

/* Runs in front of the next poll, which does not wait while this is active. */
static void on_idle(uv_idle_t *idle)
{
    struct worker *w = idle->data;
    struct conn *c = w->later;

    worker_fresh(w);
    w->later = NULL;
    uv_idle_stop(idle);
    while (c != NULL) {
        struct conn *next = c->next_later;

        c->later = false;
        conn_next_slice(c);
        c = next;
    }
}

/*
 * Says how much of each connection's output may leave. A worker writes the log itself, but waits for a sync only when it stops. In a
 * synchronous shard that write also starts the bytes on their way to the replicas, before the syncer begins its sync. If writes are
 * slow, a synchronous master leaves them to the syncer: workers carry the beats, and every lease would be over before it could be used.
 */
static void clear_output(struct worker *w, struct conn *all)
{
    struct wal *wal = w->node->wal;
    lsn_t tail = wal_tail(wal);
    era_t era = commit_gate_era(w->gate);
    struct commit_view view;
    enum err e = OK;

    if (w->stopping)
        e = commit_gate_sync(w->gate, tail);
    else if (commit_gate_is_on(w->gate) && wal_writes_are_slow(wal) && wal_written(wal) < tail && !node_is_replica(w->node))
        commit_gate_start_sync(w->gate);
    else if (wal_fsync_policy(wal) != WAL_FSYNC_ALWAYS || commit_gate_is_on(w->gate))
        e = wal_write_to(wal, tail);
    if (e != OK) {
        log_event(LOG_WARNING, "log failed: error=\"%s\"", err_text());
        abort(); /* nothing may be acknowledged any more */
    }
    commit_gate_look(w->gate, &view);
    if (view.era == era && view.tail > tail) /* what other threads have appended since is not for this output to wait for */
        view.tail = tail;
    conn_held_update(w, all, &view);
}

/* The log first, then the replies that depend on it. A client that keeps up with its replies could keep us here. */
static void flush(struct worker *w)
{
    for (int round = 0;; round++) {
        struct conn *c, *next;

        if (w->reads_queued)
            pool_start_reads(w->node->pool);
        w->reads_queued = false;
        wake_others(w);
        worker_look(w);
        if (syncer_answered(w->node->syncer, w->shared.index))
            conn_held_look_again(w);
        if ((c = w->flush) == NULL)
            break;
        if (round == FLUSH_ROUNDS) {
            uv_async_send(&w->shared.wake);
            break;
        }
        w->flush = NULL;
        clear_output(w, c);
        if (w->io != NULL)
            turn_io_send(w, c);
        for (; c != NULL; c = next) {
            next = c->next_flush;
            c->to_flush = false;
            conn_flush(c);
        }
    }
    if (w->fresh)
        atomic_store_explicit(&w->shared.turns_ns, atomic_load_explicit(&w->shared.turns_ns, memory_order_relaxed) + stats_clock_ns() -
                                                w->turn_began_ns, memory_order_relaxed);
    w->fresh = false;
    w->x.end = 0;
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct worker *w = prepare->data;

    flush(w);
    end_if_done(w);
}

static void on_check(uv_check_t *handle)
{
    struct worker *w = handle->data;

    atomic_store_explicit(&w->shared.turns, atomic_load_explicit(&w->shared.turns, memory_order_relaxed) + 1, memory_order_relaxed);
    if (w->io != NULL)
        turn_io_read(w);
    flush(w);
    end_if_done(w);
}

static void note_time(struct worker *w)
{
    struct rusage used;

    getrusage(RUSAGE_THREAD, &used);
    atomic_store_explicit(&w->shared.user_us, (uint64_t)used.ru_utime.tv_sec * 1000000 + (uint64_t)used.ru_utime.tv_usec,
                          memory_order_relaxed);
    atomic_store_explicit(&w->shared.system_us, (uint64_t)used.ru_stime.tv_sec * 1000000 + (uint64_t)used.ru_stime.tv_usec,
                          memory_order_relaxed);
}

static void on_cron(uv_timer_t *timer)
{
    struct worker *w = timer->data;
    static thread_local unsigned round;
    struct conn *next;

    progress_loop_turn();
    worker_fresh(w);
    if (w->held_count > 0)
        retry_held(w);
    conn_held_tick(w);
    if (++round % CRON_SLOW != 0)
        return;
    note_time(w);
    for (struct conn *c = w->conns; c != NULL; c = next) {
        next = c->next;
        conn_cron(c, w->steady_ms);
    }
}

/* ---- Threads ---- */

static void *worker_thread(void *argument)
{
    struct worker *w = argument;

    here = w;
    syncer_enter(&w->shared);
    turn_io_open(w);
    uv_run(&w->loop, UV_RUN_DEFAULT);
    turn_io_close(w);
    return NULL;
}

static void worker_init(struct worker *w, struct node *n, size_t index)
{
    w->node = n;
    w->clients = n->clients;
    w->gate = n->commit_gate;
    w->awaited = UINT64_MAX;
    w->shared.index = index;
    w->shared.inbox_tail = &w->shared.inbox;
    pthread_mutex_init(&w->shared.inbox_lock, NULL);
    check(uv_loop_init(&w->loop) == 0);
    check(uv_async_init(&w->loop, &w->shared.wake, on_wake) == 0);
    uv_prepare_init(&w->loop, &w->prepare);
    uv_check_init(&w->loop, &w->check);
    uv_timer_init(&w->loop, &w->cron);
    uv_idle_init(&w->loop, &w->idle);
    w->shared.wake.data = w->prepare.data = w->check.data = w->cron.data = w->idle.data = w;
    uv_prepare_start(&w->prepare, on_prepare);
    uv_check_start(&w->check, on_check);
    uv_timer_start(&w->cron, on_cron, CRON_MS, CRON_MS);
    executor_init(&w->x, n, stats_clock_ns() * 31 + index, false);
    w->input = xmalloc(INPUT_BYTES);
    w->to_wake = xcalloc(n->workers, sizeof *w->to_wake);
    worker_fresh(w);
    w->fresh = false;
}

static void worker_fini(struct worker *w)
{
    check(uv_loop_close(&w->loop) == 0);
    executor_fini(&w->x);
    free(w->input);
    free(w->to_wake);
    resp_words_free(&w->words);
    for (size_t i = 0; i < w->spares; i++)
        buf_free(&w->spare[i]);
    pthread_mutex_destroy(&w->shared.inbox_lock);
}

enum err workers_start(struct node *n, size_t count, struct workers **out)
{
    struct workers *all = xcalloc(1, sizeof *all);

    check(count > 0);
    all->node = n;
    all->count = count;
    all->worker = xcalloc(count, sizeof *all->worker);
    all->pointers = xcalloc(count, sizeof *all->pointers);
    for (size_t i = 0; i < count; i++) {
        worker_init(&all->worker[i], n, i);
        all->pointers[i] = &all->worker[i].shared;
    }
    pthread_mutex_lock(&n->clients->lock);
    n->clients->workers = all->pointers;
    n->clients->worker_count = count;
    n->clients->conn_bytes = sizeof(struct conn);
    pthread_mutex_unlock(&n->clients->lock);
    n->syncer = syncer_start(n, all->pointers, count);
    for (size_t i = 0; i < count; i++) {
        char name[16];

        snprintf(name, sizeof name, "worker-%u", (unsigned)(i % 10000));
        check(thread_start(&all->worker[i].thread, name, worker_thread, &all->worker[i]) == OK);
    }
    *out = all;
    return OK;
}

void workers_adopt(struct workers *all, int fd, unsigned flags, void *tls)
{
    struct message *m;

    if (clients_are_fenced(all->node->clients)) { /* the worker may hang */
        atomic_fetch_add(&all->node->clients->rejected, 1);
        tls_free(tls);
        close(fd);
        return;
    }
    m = message_new(MESSAGE_SOCKET, NULL);
    atomic_fetch_add(&all->node->clients->count, 1);
    atomic_fetch_add(&all->node->clients->accepted, 1);
    m->fd = fd;
    m->number = (int)flags;
    m->tls = tls;
    worker_post(&all->worker[atomic_fetch_add(&all->next, 1) % all->count].shared, m);
}

enum err workers_connect(struct workers *all, int *out)
{
    struct clients *clients = all->node->clients;
    int pair[2];

    if (clients_admitted(clients) >= clients_limits(clients).maxclients)
        return err_set(ERR_IO, "max number of clients reached");
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
        return err_set(ERR_IO, "cannot create a socket pair: %s", strerror(errno));
    workers_adopt(all, pair[0], CLIENT_FLAG_UNIX, NULL);
    *out = pair[1];
    return OK;
}

void workers_stop(struct workers *all)
{
    for (size_t i = 0; i < all->count; i++)
        worker_post(&all->worker[i].shared, message_new(MESSAGE_STOP, NULL));
    for (size_t i = 0; i < all->count; i++)
        pthread_join(all->worker[i].thread, NULL);
    syncer_stop(all->node->syncer);
    pthread_mutex_lock(&all->node->clients->lock);
    all->node->clients->workers = NULL;
    all->node->clients->worker_count = 0;
    pthread_mutex_unlock(&all->node->clients->lock);
}

void workers_free(struct workers *all)
{
    if (all == NULL)
        return;
    for (size_t i = 0; i < all->count; i++)
        worker_fini(&all->worker[i]);
    syncer_free(all->node->syncer);
    all->node->syncer = NULL;
    free(all->worker);
    free(all->pointers);
    free(all);
}
