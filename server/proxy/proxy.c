/*
 * proxy.c - the thread that follows the view of the group, and accepts the clients of the proxy port.
 *
 * The master gives them to its workers, and every other node to its forwarders. This does not run on the main loop, whose ticks may wait
 * for the disk.
 */
#include "server/proxy/proxy.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "server/client/clients.h"
#include "server/client/proxied.h"
#include "server/conf/config.h"
#include "server/net/listener.h"
#include "server/net/loop.h"
#include "server/node/node.h"
#include "server/proxy/forwarder.h"
#include "server/run/gate.h"
#include "server/run/session.h"
#include "server/stat/watch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <uv.h>

enum { FORWARDERS_MAX = 8, TICK_MS = 100, DRAIN_POLL_MS = 2 };

struct proxy {
    /* Set once */
    struct node *node;
    struct workers *workers;
    struct forwarder *forwarders[FORWARDERS_MAX];
    size_t forwarder_count;
    pthread_t thread;
    bool has_thread;

    /* The thread's own while it runs */
    uv_loop_t loop;
    uv_async_t wake;
    uv_timer_t timer;
    struct listener *listener; /* NULL: the node has no proxy port */
    struct proxy_route route;
    char reachable[GROUP_VIEW_NODES_MAX][GROUP_VIEW_ID_SIZE]; /* the IDs of the nodes that were reachable in the last view */
    unsigned reachable_count;

    /* Any thread */
    atomic_bool draining, stopping, listening;
    _Atomic uint64_t accepted;
    struct forwarder_figures figures;
};

/* ---- The thread ---- */

static void on_accept(void *proxy, int fd, unsigned flags, void *tls)
{
    struct proxy *p = proxy;
    uint64_t number = atomic_fetch_add(&p->accepted, 1);

    if (p->route.way == PROXY_SERVE)
        workers_adopt(p->workers, fd, flags | CLIENT_FLAG_PROXY, tls);
    else
        forwarder_adopt(p->forwarders[number % p->forwarder_count], fd, tls);
}

static void set_listening(struct proxy *p, bool wanted)
{
    bool listens = p->listener != NULL && listener_set_listening(p->listener, wanted);

    if (atomic_exchange(&p->listening, listens) == listens)
        return;
    if (listens)
        log_event(LOG_NOTICE, "proxy_port_opened");
    else if (!p->route.is_stopping)
        log_event(LOG_WARNING, "proxy_port_closed: this node has no majority or no master");
}

static bool is_reachable(const struct group_view *view, const char *id)
{
    for (unsigned i = 0; i < view->node_count; i++)
        if (strcmp(view->nodes[i].id, id) == 0)
            return view->nodes[i].reachable;
    return false;
}

/*
 * A machine that loses power closes no connection, and its blocked clients would go on taking jobs. Clients that a node forwards after it
 * has become unreachable are kept, because they prove that it is running.
 */
static void close_clients_of_lost_nodes(struct proxy *p, const struct group_view *view)
{
    for (unsigned i = 0; i < p->reachable_count; i++) {
        uint64_t count = is_reachable(view, p->reachable[i]) ? 0 : clients_close_forwarded(node_clients(p->node), p->reachable[i]);

        if (count > 0)
            log_event(LOG_WARNING, "proxy_clients_dropped node=%s clients=%" PRIu64 ": the node that forwarded them is unreachable",
                      p->reachable[i], count);
    }
    p->reachable_count = 0;
    for (unsigned i = 0; i < view->node_count; i++)
        if (view->nodes[i].reachable)
            memcpy(p->reachable[p->reachable_count++], view->nodes[i].id, GROUP_VIEW_ID_SIZE);
}

/* This also runs at each tick, so it finds a client that reached a worker just after the node lost its term. */
static void follow_group(struct proxy *p)
{
    struct group_view view;

    group_view_get(p->node, &view);
    proxy_route_from(&view, &p->route);
    p->route.is_stopping = atomic_load(&p->draining);
    set_listening(p, p->route.way != PROXY_CLOSED && !p->route.is_stopping);
    for (size_t i = 0; i < p->forwarder_count; i++)
        forwarder_set_route(p->forwarders[i], &p->route);
    if (p->route.way != PROXY_SERVE)
        clients_close_proxied(node_clients(p->node));
    close_clients_of_lost_nodes(p, &view);
}

static void on_tick(uv_timer_t *timer)
{
    follow_group(timer->data);
}

static void on_wake(uv_async_t *wake)
{
    struct proxy *p = wake->data;

    if (atomic_load(&p->stopping))
        uv_stop(&p->loop);
    else
        follow_group(p);
}

static void *run(void *proxy)
{
    struct proxy *p = proxy;

    uv_run(&p->loop, UV_RUN_DEFAULT);
    return NULL;
}

/* ---- Hooks, on other threads ---- */

static void on_view(void *proxy, const struct group_view *view)
{
    struct proxy *p = proxy;

    (void)view;
    uv_async_send(&p->wake);
}

/* A client of a proxy port was promised the master. It must not read from a former one in the moment before it is closed. */
static enum err admit(void *node, const struct gate *g)
{
    if (!node_is_replica(node) || g->session->client == NULL || !client_is_proxied(g->session->client))
        return OK;
    return gate_refuse(g, "MASTERDOWN This node is no longer the master of its group");
}

static void write_info(void *proxy, struct buf *out)
{
    struct proxy *p = proxy;
    const struct {
        const char *name;
        uint64_t value;
    } fields[] = {
        {"proxy_listening", atomic_load(&p->listening)},
        {"proxy_served_clients", clients_proxied(node_clients(p->node))},
        {"proxy_forwarded_clients", atomic_load(&p->figures.forwarded)},
        {"proxy_waiting_clients", atomic_load(&p->figures.waiting)},
        {"proxy_buffer_bytes", atomic_load(&p->figures.buffered_bytes)},
        {"proxy_connections_received", atomic_load(&p->accepted)},
        {"proxy_connections_failed", atomic_load(&p->figures.failed)},
        {"proxy_request_bytes", atomic_load(&p->figures.request_bytes)},
        {"proxy_reply_bytes", atomic_load(&p->figures.reply_bytes)},
    };

    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        buf_append_format(out, "%s:%" PRIu64 "\r\n", fields[i].name, fields[i].value);
}

/* ---- Life ---- */

struct proxy *proxy_new(struct node *n)
{
    struct proxy *p;

    if (!node_is_group(n))
        return NULL;
    p = xcalloc(1, sizeof *p);
    p->node = n;
    check(uv_loop_init(&p->loop) == 0);
    check(uv_async_init(&p->loop, &p->wake, on_wake) == 0);
    uv_timer_init(&p->loop, &p->timer);
    p->wake.data = p->timer.data = p;
    uv_timer_start(&p->timer, on_tick, 0, TICK_MS);
    group_view_listen(n, on_view, p);
    node_add_admit(n, admit, n);
    watch_section_add(node_watch(n), "proxy", write_info, p);
    return p;
}

static enum err open_ports(struct proxy *p)
{
    const struct listener_options options = {
        .node = p->node,
        .loop = &p->loop,
        .port = (int)config_int(node_config(p->node), "proxy-port"),
        .tls_port = (int)config_int(node_config(p->node), "tls-proxy-port"),
        .paused = true,
        .accept = on_accept,
        .context = p,
    };

    if (options.port == 0 && options.tls_port == 0)
        return OK;
    for (; p->forwarder_count < node_workers(p->node) && p->forwarder_count < FORWARDERS_MAX; p->forwarder_count++)
        TRY(forwarder_open(p->node, p->workers, &p->figures, &p->forwarders[p->forwarder_count]));
    return listener_open_extra(&options, &p->listener);
}

enum err proxy_open(struct proxy *p, struct workers *workers)
{
    enum err e;

    if (p == NULL)
        return OK;
    p->workers = workers;
    e = open_ports(p);
    if (e == OK)
        e = thread_start(&p->thread, "proxy", run, p);
    p->has_thread = e == OK;
    return e == OK ? OK : err_context(e, "proxy-port");
}

/* A forwarder counts a tunnel in its new state before it takes it off the old one, so none is missed in this order. */
static uint64_t clients_left(struct proxy *p)
{
    const uint64_t waiting = atomic_load(&p->figures.waiting);

    return waiting + atomic_load(&p->figures.forwarded);
}

void proxy_drain(struct proxy *p, msec_t timeout_ms)
{
    const msec_t deadline_ms = clock_steady_ms() + timeout_ms;

    if (p == NULL || !p->has_thread)
        return;
    atomic_store(&p->draining, true);
    uv_async_send(&p->wake);
    while ((atomic_load(&p->listening) || clients_left(p) > 0) && clock_steady_ms() < deadline_ms)
        clock_nap_ms(DRAIN_POLL_MS);
    if (clients_left(p) > 0)
        log_event(LOG_WARNING, "shutdown_replies_undelivered clients=%" PRIu64, clients_left(p));
}

void proxy_close(struct proxy *p)
{
    if (p == NULL)
        return;
    group_view_unlisten(p->node, on_view, p);
    if (p->has_thread) {
        atomic_store(&p->stopping, true);
        uv_async_send(&p->wake);
        pthread_join(p->thread, NULL);
    }
    listener_close(p->listener);
    uv_close((uv_handle_t *)&p->wake, NULL);
    uv_close((uv_handle_t *)&p->timer, NULL);
    uv_run(&p->loop, UV_RUN_DEFAULT);
    check(uv_loop_close(&p->loop) == 0);
    for (size_t i = 0; i < p->forwarder_count; i++)
        forwarder_close(p->forwarders[i]);
}

void proxy_free(struct proxy *p)
{
    free(p);
}
