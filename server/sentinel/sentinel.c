/*
 * sentinel.c - the thread of the Sentinel port and its sockets.
 *
 * (1) The thread needs neither the disk nor a worker, so it keeps answering when they hang.
 * (2) It takes a new snapshot of the group before it answers, and queues the events of a change before any reply that reflects it.
 * (3) When the snapshot cannot be trusted, it stops listening and closes its connections, so that clients ask another node.
 */
#include "server/sentinel/sentinel.h"

#include <errno.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/net/tls_socket.h"
#include "base/thread.h"
#include "server/client/clients.h"
#include "server/client/peer.h"
#include "server/conf/config.h"
#include "server/net/listener.h"
#include "server/node/node.h"
#include "server/sentinel/session.h"
#include "server/sentinel/subscriptions.h"
#include "server/sentinel/view.h"

enum {
    TICK_MS = 100,
    CATCH_UP_MS = 1000,           /* the time that the cluster bus gets after a standstill, and the shortest standstill that counts */
    READ_BYTES = 16 << 10,        /* a whole TLS record, so that no decrypted bytes are left where a poll cannot see them */
    BUFFERS_BYTES_MAX = 16 << 20, /* when all connections together hold more, one that holds more than MODEST_BYTES is closed */
    MODEST_BYTES = 1 << 10,
    FILES_SHARE = 4, /* the port may use this fraction of the process's file descriptors */
};

struct connection {
    uv_poll_t poll;
    LIST_ENTRY(connection) link;
    struct sentinel *sentinel;
    int fd;
    struct ssl_st *tls;
    bool is_paused; /* requests wait in the input until the output has been sent */
    msec_t active_ms;
    size_t held_bytes;
    struct sentinel_session session;
};

struct sentinel {
    struct node *node;
    pthread_t thread;
    uv_async_t changed, stop; /* any thread may send these; the rest belongs to the port's thread */
    uv_loop_t loop;
    uv_timer_t timer;
    struct listener *listener;
    LIST_HEAD(, connection) connections;
    size_t held_bytes;
    msec_t started_ms, followed_ms, stale_until_ms;
    struct buf password;
    struct client_limits limits;
    struct sentinel_view view;
    struct sentinel_facts facts;
};

static void on_ready(uv_poll_t *poll, int status, int events);

/* ---- Connections ---- */

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

/* The struct stays valid until the end of this turn of the loop. */
static void close_connection(struct connection *c)
{
    LIST_REMOVE(c, link);
    c->sentinel->facts.connections--;
    c->sentinel->held_bytes -= c->held_bytes;
    sentinel_session_fini(&c->session);
    uv_close((uv_handle_t *)&c->poll, on_closed);
    tls_free(c->tls);
    close(c->fd);
}

static void close_all(struct sentinel *s)
{
    while (!LIST_EMPTY(&s->connections))
        close_connection(LIST_FIRST(&s->connections));
}

/* Returns how many bytes a read or a write has moved. */
static size_t transferred(struct connection *c, ssize_t result)
{
    if (result > 0)
        c->active_ms = clock_steady_ms();
    else if (result == 0 || (errno != EAGAIN && errno != EINTR))
        c->session.state = SENTINEL_BROKEN;
    return result > 0 ? (size_t)result : 0;
}

/* These two return the readiness to wait for next. With TLS, reading may have to write, and writing may have to read. */
static int receive(struct connection *c)
{
    bool wants_read = false, wants_write = false;
    uint8_t bytes[READ_BYTES];
    ssize_t result =
        c->tls != NULL ? tls_read(c->tls, bytes, sizeof bytes, &wants_read, &wants_write) : recv(c->fd, bytes, sizeof bytes, 0);

    buf_append(&c->session.input, bytes, transferred(c, result));
    return wants_write ? UV_WRITABLE : UV_READABLE;
}

static int send_output(struct connection *c)
{
    struct buf *out = &c->session.output;
    bool wants_read = false, wants_write = false;
    ssize_t result = c->tls != NULL ? tls_write(c->tls, out->data, out->size, &wants_read, &wants_write)
                                    : send(c->fd, out->data, out->size, MSG_NOSIGNAL);

    buf_consume(out, transferred(c, result));
    return !wants_read && (out->size > 0 || c->is_paused) ? UV_WRITABLE : UV_READABLE;
}

/* Sends what it can. It then closes the connection or waits for the socket; `events` applies if there was nothing to send. */
static void flush(struct connection *c, int events)
{
    struct sentinel *s = c->sentinel;

    if (c->session.state != SENTINEL_BROKEN && c->session.output.size > 0)
        events = send_output(c);
    s->held_bytes -= c->held_bytes;
    c->held_bytes = sentinel_session_trim(&c->session);
    s->held_bytes += c->held_bytes;
    if (c->session.state == SENTINEL_BROKEN || (c->session.state == SENTINEL_CLOSING && c->session.output.size == 0) ||
        (s->held_bytes > BUFFERS_BYTES_MAX && c->held_bytes > MODEST_BYTES))
        close_connection(c);
    else
        uv_poll_start(&c->poll, events, on_ready);
}

/* ---- Following the group and the settings ---- */

struct audience {
    struct sentinel *sentinel;
    bool tls;
};

static void publish(void *context, const char *channel, struct slice message)
{
    const struct audience *audience = context;

    for (struct connection *c = LIST_FIRST(&audience->sentinel->connections), *next; c != NULL; c = next) {
        next = LIST_NEXT(c, link);
        if (c->session.tls != audience->tls)
            continue;
        sentinel_deliver(&c->session, channel, message);
        if (c->session.output.size > 0)
            flush(c, UV_WRITABLE);
    }
}

/* A process that stood still for most of a node timeout may have missed a failover. Several clients would trust the old address. */
static bool may_be_stale(struct sentinel *s)
{
    msec_t now_ms = clock_steady_ms(), gap_ms = now_ms - s->followed_ms;

    if (gap_ms > CATCH_UP_MS && gap_ms > s->view.group.node_timeout_ms / 4 * 3)
        s->stale_until_ms = now_ms + CATCH_UP_MS;
    s->followed_ms = now_ms;
    return now_ms < s->stale_until_ms;
}

static void follow_group(struct sentinel *s)
{
    struct sentinel_view before = s->view;
    struct group_view snapshot;
    bool can_answer;

    group_view_get(s->node, &snapshot);
    sentinel_view_update(&s->view, &snapshot);
    can_answer = !may_be_stale(s) && snapshot.ports_open && s->view.has_master;
    if (!listener_set_listening(s->listener, can_answer)) {
        close_all(s);
    } else if (before.has_master) {
        sentinel_view_events(&before, &s->view, false, &(struct audience){s, false}, publish);
        sentinel_view_events(&before, &s->view, true, &(struct audience){s, true}, publish);
    }
}

static void follow_settings(struct sentinel *s)
{
    struct config *config = node_config(s->node);

    buf_clear(&s->password);
    config_text(config, option_find(SLICE_LITERAL("sentinel-password")), &s->password);
    s->limits = clients_limits(node_clients(s->node));
    s->facts.password = buf_slice(&s->password);
    s->facts.redis_version = config_redis_version(config);
    s->facts.uptime_s = (clock_steady_ms() - s->started_ms) / 1000;
    s->facts.connections_max = s->limits.maxclients;
    if (s->limits.files_last != 0 && s->limits.files_last / FILES_SHARE < s->limits.maxclients)
        s->facts.connections_max = s->limits.files_last / FILES_SHARE;
}

/* ---- Events of the loop ---- */

/* A turn reads at most once and writes at most once, so a long pipeline does not delay other connections. */
static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct connection *c = poll->data;

    follow_settings(c->sentinel);
    follow_group(c->sentinel);
    if (uv_is_closing((uv_handle_t *)poll))
        return;
    events = UV_READABLE;
    if (status < 0)
        c->session.state = SENTINEL_BROKEN;
    else if (!c->is_paused && c->session.output.size == 0)
        events = receive(c);
    c->is_paused = sentinel_session_run(&c->session, &c->sentinel->facts);
    flush(c, events);
}

static const char *refusal(struct sentinel *s, int fd)
{
    if (s->facts.connections >= s->facts.connections_max)
        return "-" LISTENER_FULL "\r\n";
    if (s->password.size == 0 && listener_keeps_out(s->node, fd))
        return "-" LISTENER_DENIED "\r\n";
    return NULL;
}

static void on_accept(void *context, int fd, unsigned flags, void *tls)
{
    struct sentinel *s = context;
    struct connection *c;
    const char *error;

    (void)flags;
    follow_settings(s);
    if ((error = refusal(s, fd)) != NULL) {
        s->facts.rejected++;
        (void)send(fd, error, strlen(error), MSG_NOSIGNAL);
        tls_free(tls);
        close(fd);
        return;
    }
    c = xmalloc(sizeof *c);
    *c = (struct connection){.sentinel = s, .fd = fd, .tls = tls, .active_ms = clock_steady_ms()};
    if (uv_poll_init(&s->loop, &c->poll, fd) != 0) {
        free(c);
        tls_free(tls);
        close(fd);
        return;
    }
    c->poll.data = c;
    s->facts.accepted++;
    s->facts.connections++;
    LIST_INSERT_HEAD(&s->connections, c, link);
    peer_options(fd, s->limits.keepalive_s);
    sentinel_session_init(&c->session, &s->facts, tls != NULL);
    uv_poll_start(&c->poll, UV_READABLE, on_ready);
}

static void on_tick(uv_timer_t *timer)
{
    struct sentinel *s = timer->data;
    msec_t now_ms = clock_steady_ms();

    follow_settings(s);
    follow_group(s);
    for (struct connection *c = LIST_FIRST(&s->connections), *next; c != NULL && s->limits.timeout_s > 0; c = next) {
        next = LIST_NEXT(c, link);
        if (c->session.subscription_count == 0 && now_ms - c->active_ms > s->limits.timeout_s * 1000)
            close_connection(c);
    }
}

static void on_changed(uv_async_t *async)
{
    follow_group(async->data);
}

static void wake(void *context, const struct group_view *view)
{
    struct sentinel *s = context;

    (void)view;
    uv_async_send(&s->changed);
}

/* ---- Opening and closing ---- */

static void on_stop(uv_async_t *async)
{
    uv_stop(async->loop);
}

static void *serve(void *context)
{
    struct sentinel *s = context;

    uv_run(&s->loop, UV_RUN_DEFAULT);
    return NULL;
}

/* The thread has ended, or was never started. */
static void release(struct sentinel *s)
{
    close_all(s);
    listener_close(s->listener);
    uv_close((uv_handle_t *)&s->changed, NULL);
    uv_close((uv_handle_t *)&s->stop, NULL);
    uv_close((uv_handle_t *)&s->timer, NULL);
    uv_run(&s->loop, UV_RUN_DEFAULT);
    check(uv_loop_close(&s->loop) == 0);
    buf_free(&s->password);
    free(s);
}

enum err sentinel_open(struct node *n, struct sentinel **out)
{
    struct listener_options options = {.node = n, .paused = true, .has_own_limits = true, .accept = on_accept};
    struct sentinel *s;
    enum err e;

    options.port = (int)config_int(node_config(n), "sentinel-port");
    options.tls_port = (int)config_int(node_config(n), "tls-sentinel-port");
    if (options.port == 0 && options.tls_port == 0)
        return OK;
    s = xcalloc(1, sizeof *s);
    s->node = n;
    s->started_ms = s->followed_ms = clock_steady_ms();
    s->facts = (struct sentinel_facts){.view = &s->view, .port = options.port, .tls_port = options.tls_port};
    check(uv_loop_init(&s->loop) == 0);
    check(uv_async_init(&s->loop, &s->changed, on_changed) == 0 && uv_async_init(&s->loop, &s->stop, on_stop) == 0);
    uv_timer_init(&s->loop, &s->timer);
    uv_timer_start(&s->timer, on_tick, TICK_MS, TICK_MS);
    options.context = s->changed.data = s->timer.data = s;
    options.loop = &s->loop;
    e = listener_open_extra(&options, &s->listener);
    if (e == OK)
        e = thread_start(&s->thread, "sentinel", serve, s);
    if (e != OK) {
        release(s);
        return e;
    }
    group_view_listen(n, wake, s);
    *out = s;
    return OK;
}

void sentinel_close(struct sentinel *s)
{
    if (s == NULL)
        return;
    group_view_unlisten(s->node, wake, s);
    uv_async_send(&s->stop);
    pthread_join(s->thread, NULL);
    release(s);
}
