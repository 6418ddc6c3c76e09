/*
 * forwarder.c - the event loop of a forwarder. It uses edge-triggered epoll, so that backpressure needs no system call.
 *
 * Only tunnels that have a deadline are visited by the clock, so idle connections cost no processor time.
 */
#include "server/proxy/forwarder.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/thread.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/proxy/forwarder_priv.h"
#include "server/proxy/pump_batch.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { EVENTS_MAX = 256, TICK_MS = 10 };

static void visit_all(struct forwarder *f, struct tunnel_list *list, void (*visit)(struct forwarder *, struct tunnel *))
{
    for (struct tunnel *t = TAILQ_FIRST(list), *next; t != NULL; t = next) {
        next = TAILQ_NEXT(t, by_state);
        visit(f, t);
    }
}

/* A new term of the same master changes nothing for the clients that it has accepted. */
static void follow(struct forwarder *f, const struct proxy_route *route)
{
    const struct proxy_route *old = &f->upstream.route;
    bool is_same = old->way == route->way && strcmp(old->master_id, route->master_id) == 0;

    f->upstream.route = *route;
    if (is_same && route->is_stopping)
        visit_all(f, &f->open, tunnel_step);
    if (is_same)
        return;
    f->retry_ms = 0;
    f->upstream.omits_own_id = false;
    upstream_forget_address(&f->upstream);
    visit_all(f, &f->open, tunnel_leave_master);
    visit_all(f, &f->timed, tunnel_leave_master);
}

/* Returns false if the thread is to end. All tunnels are closed then. */
static bool take_news(struct forwarder *f)
{
    struct tunnel_list adopted = TAILQ_HEAD_INITIALIZER(adopted);
    struct proxy_route route;
    eventfd_t count;
    bool stopping;

    (void)eventfd_read(f->wake_fd, &count);
    pthread_mutex_lock(&f->lock);
    TAILQ_CONCAT(&adopted, &f->adopted, by_state);
    stopping = f->stopping;
    route = stopping ? (struct proxy_route){.way = PROXY_CLOSED} : f->next_route;
    pthread_mutex_unlock(&f->lock);
    follow(f, &route);
    visit_all(f, &adopted, tunnel_start);
    return !stopping;
}

/* Returns whether another thread has woken this one. */
static bool handle_events(struct forwarder *f)
{
    struct epoll_event events[EVENTS_MAX];
    int idle_ms = TAILQ_EMPTY(&f->timed) ? -1 : TICK_MS;
    int count = epoll_wait(f->epoll_fd, events, EVENTS_MAX, TAILQ_EMPTY(&f->busy) ? idle_ms : 0);
    bool was_woken = false;

    f->now_ms = clock_steady_ms();
    /* All events are noted first, because a step may replace the socket that a later event is about. */
    for (int i = 0; i < count; i++) {
        const struct tunnel_socket *s = events[i].data.ptr;

        if (s == NULL)
            continue;
        pump_end_notice(s->end, events[i].events);
        if (s->tunnel->state == TUNNEL_OPEN)
            pump_batch_add(f->batch, &s->tunnel->pump, s->end);
    }
    pump_batch_run(f->batch);
    for (int i = 0; i < count; i++) {
        const struct tunnel_socket *s = events[i].data.ptr;

        if (s != NULL)
            tunnel_step(f, s->tunnel);
        was_woken |= s == NULL;
    }
    return was_woken;
}

static void end_turn(struct forwarder *f)
{
    for (struct tunnel *t = TAILQ_FIRST(&f->busy), *next; t != NULL; t = next) {
        next = TAILQ_NEXT(t, by_turn);
        tunnel_step(f, t);
    }
    for (struct tunnel *t = TAILQ_FIRST(&f->closed), *next; t != NULL; t = next) {
        next = TAILQ_NEXT(t, by_state);
        free(t);
    }
    TAILQ_INIT(&f->closed);
    atomic_fetch_add_explicit(&f->figures->request_bytes, f->space.request_bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&f->figures->reply_bytes, f->space.reply_bytes, memory_order_relaxed);
    f->space.request_bytes = f->space.reply_bytes = 0;
}

static void *run(void *forwarder)
{
    struct forwarder *f = forwarder;
    struct buf engine = {0};
    msec_t ticked_ms = 0;

    if (strcmp(config_string(node_config(f->node), "io-engine", &engine), "epoll") != 0)
        f->batch = pump_batch_new(&f->space);
    buf_free(&engine);
    for (bool goes_on = true; goes_on; end_turn(f)) {
        if (handle_events(f))
            goes_on = take_news(f);
        if (f->now_ms - ticked_ms >= TICK_MS) {
            ticked_ms = f->now_ms;
            visit_all(f, &f->timed, tunnel_step);
        }
    }
    pump_batch_free(f->batch);
    return NULL;
}

/* ---- For other threads ---- */

static void forwarder_free(struct forwarder *f)
{
    if (f->epoll_fd >= 0)
        close(f->epoll_fd);
    if (f->wake_fd >= 0)
        close(f->wake_fd);
    upstream_fini(&f->upstream);
    pthread_mutex_destroy(&f->lock);
    free(f);
}

enum err forwarder_open(struct node *n, struct workers *workers, struct forwarder_figures *figures, struct forwarder **out)
{
    struct forwarder *f = xcalloc(1, sizeof *f);
    enum err e;

    f->node = n;
    f->workers = workers;
    f->figures = figures;
    f->space.buffered = &figures->buffered_bytes;
    pthread_mutex_init(&f->lock, NULL);
    upstream_init(&f->upstream, n);
    TAILQ_INIT(&f->adopted);
    TAILQ_INIT(&f->timed);
    TAILQ_INIT(&f->open);
    TAILQ_INIT(&f->closed);
    TAILQ_INIT(&f->busy);
    f->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    f->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (f->epoll_fd < 0 || f->wake_fd < 0 ||
        epoll_ctl(f->epoll_fd, EPOLL_CTL_ADD, f->wake_fd, &(struct epoll_event){.events = EPOLLIN}) != 0)
        e = err_set(ERR_IO, "cannot create an event loop: %s", strerror(errno));
    else
        e = thread_start(&f->thread, "forwarder", run, f);
    if (e == OK)
        *out = f;
    else
        forwarder_free(f);
    return e;
}

static void unlock_and_wake(struct forwarder *f)
{
    pthread_mutex_unlock(&f->lock);
    (void)eventfd_write(f->wake_fd, 1);
}

void forwarder_close(struct forwarder *f)
{
    pthread_mutex_lock(&f->lock);
    f->stopping = true;
    unlock_and_wake(f);
    pthread_join(f->thread, NULL);
    forwarder_free(f);
}

void forwarder_set_route(struct forwarder *f, const struct proxy_route *route)
{
    pthread_mutex_lock(&f->lock);
    f->next_route = *route;
    unlock_and_wake(f);
}

void forwarder_adopt(struct forwarder *f, int fd, struct ssl_st *tls)
{
    struct tunnel *t = tunnel_new(f, fd, tls);

    pthread_mutex_lock(&f->lock);
    TAILQ_INSERT_TAIL(&f->adopted, t, by_state);
    unlock_and_wake(f);
}
