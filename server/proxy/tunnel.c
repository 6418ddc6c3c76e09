/*
 * tunnel.c - the life of one client in a forwarder.
 *
 * (1) No request is read from the client before the master has accepted the introduction. Until then the connection to the master has the
 *     node's rights, and it can be replaced without losing or repeating a byte.
 * (2) An open tunnel never gets another connection to a master.
 * (3) A TLS client has shown its certificate before the master hears of it.
 * (4) When this node stops, a client receives the reply to every request that the master has executed.
 */
#include "base/alloc.h"
#include "base/log.h"
#include "server/client/clients.h"
#include "server/client/peer.h"
#include "server/client/proxied.h"
#include "server/net/listener.h"
#include "server/net/loop.h"
#include "server/node/node.h"
#include "server/proxy/forwarder_priv.h"
#include "server/proxy/introduction.h"

#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>

enum {
    HANDSHAKE_MS = 30000,
    DRAIN_MS = 30000, /* without progress */
    WAIT_NODE_TIMEOUTS = 2,
    RETRY_MS = 20,
    REPORT_MS = 10000,
};

/* ---- Bookkeeping ---- */

static struct tunnel_list *list_of(struct forwarder *f, enum tunnel_state state)
{
    if (state == TUNNEL_CLOSED)
        return &f->closed;
    return state == TUNNEL_OPEN ? &f->open : &f->timed;
}

static _Atomic uint64_t *gauge_of(struct forwarder *f, enum tunnel_state state)
{
    return state < TUNNEL_OPEN ? &f->figures->waiting : &f->figures->forwarded;
}

static void set_state(struct forwarder *f, struct tunnel *t, enum tunnel_state state)
{
    struct tunnel_list *from = list_of(f, t->state), *to = list_of(f, state);

    if (from != to) {
        TAILQ_REMOVE(from, t, by_state);
        TAILQ_INSERT_TAIL(to, t, by_state);
        if (state != TUNNEL_CLOSED)
            atomic_fetch_add(gauge_of(f, state), 1);
        atomic_fetch_sub(gauge_of(f, t->state), 1);
    }
    t->state = state;
}

static void set_busy(struct forwarder *f, struct tunnel *t, bool is_busy)
{
    if (t->is_busy)
        TAILQ_REMOVE(&f->busy, t, by_turn);
    if (is_busy)
        TAILQ_INSERT_HEAD(&f->busy, t, by_turn);
    t->is_busy = is_busy;
}

static enum err watch(struct forwarder *f, struct tunnel_socket *s)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = s};

    return epoll_ctl(f->epoll_fd, EPOLL_CTL_ADD, s->end->fd, &event) == 0 ? OK : ERR_BUSY;
}

static void unwatch(struct forwarder *f, const struct pump_end *e)
{
    if (e->fd >= 0)
        (void)epoll_ctl(f->epoll_fd, EPOLL_CTL_DEL, e->fd, NULL);
}

/* ---- Endings ---- */

static void close_master(struct forwarder *f, struct tunnel *t)
{
    unwatch(f, &t->pump.master);
    pump_end_close(&t->pump.master, &f->space);
    buf_free(&t->replies);
}

/* What the kernel has not delivered by now must not reach that node later. */
static void reset_master(struct forwarder *f, struct tunnel *t)
{
    if (t->pump.master.fd >= 0)
        peer_reset_on_close(t->pump.master.fd);
    close_master(f, t);
}

static void finish(struct forwarder *f, struct tunnel *t)
{
    clients_count_forwarded(node_clients(f->node), -1);
    set_busy(f, t, false);
    set_state(f, t, TUNNEL_CLOSED);
    close_master(f, t);
    unwatch(f, &t->pump.client);
    pump_end_close(&t->pump.client, &f->space);
}

static void refuse(struct forwarder *f, struct tunnel *t, struct slice error)
{
    struct pump_end *client = &t->pump.client;
    struct buf line = {0};

    atomic_fetch_add(&f->figures->failed, 1);
    buf_append_format(&line, "-%.*s\r\n", (int)error.size, (const char *)error.data);
    pump_end_write(client, &f->space, buf_slice(&line));
    buf_free(&line);
    /* Closing a socket with unread input sends a reset, which could overtake the error. */
    (void)pump_end_read(client, f->space.bytes, sizeof f->space.bytes);
    finish(f, t);
}

static void report(struct forwarder *f, struct slice error)
{
    if (f->reported_ms != 0 && f->now_ms - f->reported_ms < REPORT_MS)
        return;
    f->reported_ms = f->now_ms;
    log_event(LOG_WARNING, "proxy_failed master=%s error=\"%.*s\"", f->upstream.route.host, (int)error.size, (const char *)error.data);
}

static void give_up(struct forwarder *f, struct tunnel *t)
{
    if (f->upstream.route.way == PROXY_FORWARD)
        report(f, slice_str(f->retry_ms != 0 ? f->failure : "the master has not answered in time"));
    reset_master(f, t);
    refuse(f, t, SLICE_LITERAL("MASTERDOWN This node cannot reach a master of its group"));
}

static void hand_to_worker(struct forwarder *f, struct tunnel *t)
{
    struct pump_end *client = &t->pump.client;

    unwatch(f, client);
    workers_adopt(f->workers, client->fd, CLIENT_FLAG_PROXY | (client->tls != NULL ? CLIENT_FLAG_TLS : 0), client->tls);
    *client = (struct pump_end){.fd = -1};
    finish(f, t);
}

/* ---- An open tunnel ---- */

static void forward(struct forwarder *f, struct tunnel *t)
{
    const bool is_stopping = f->upstream.route.is_stopping;
    const struct pump_end *client = &t->pump.client;
    uint64_t replied = f->space.reply_bytes;
    enum pump_state state;

    if (is_stopping) {
        pump_end_requests(&t->pump);
        peer_discard_input(client->fd); /* a client may read only after it has written its whole pipeline */
    }
    state = pump_run(&t->pump, &f->space);
    /* A request that meets a closed socket resets it, which would discard the replies that are still queued there. */
    if (state == PUMP_ENDED && is_stopping && !client->output_ended && !peer_has_all(client->fd))
        state = PUMP_WAITS;
    set_busy(f, t, state == PUMP_BUSY);
    if (state != PUMP_ENDED && (t->pump.master.hung_up || is_stopping) && (t->state == TUNNEL_OPEN || f->space.reply_bytes != replied)) {
        t->deadline_ms = f->now_ms + DRAIN_MS;
        set_state(f, t, TUNNEL_DRAINING);
    }
    if (state == PUMP_ENDED || (t->state == TUNNEL_DRAINING && !is_stopping && f->now_ms >= t->deadline_ms))
        finish(f, t);
}

/* ---- Reaching the master ---- */

static void try_again(struct forwarder *f, struct tunnel *t, struct slice error)
{
    snprintf(f->failure, sizeof f->failure, "%.*s", (int)error.size, (const char *)error.data);
    f->retry_ms = f->now_ms + RETRY_MS;
    if (t->address_number == f->upstream.address_number)
        upstream_forget_address(&f->upstream);
    reset_master(f, t);
    set_state(f, t, TUNNEL_WAITING);
}

static void dial(struct forwarder *f, struct tunnel *t)
{
    enum err e;

    if (f->now_ms < f->retry_ms)
        return;
    if (f->retry_ms != 0)
        f->retry_ms = f->now_ms + RETRY_MS;
    t->dialed_ms = f->now_ms;
    t->address_number = f->upstream.address_number;
    e = upstream_connect(&f->upstream, &t->pump);
    if (e == OK)
        e = watch(f, &t->master);
    if (e == OK)
        set_state(f, t, TUNNEL_CONNECTING);
    else if (e == ERR_BUSY)
        refuse(f, t, SLICE_LITERAL(LISTENER_FULL));
    else if (e != ERR_AGAIN)
        try_again(f, t, slice_str(err_text()));
}

static void await_connection(struct forwarder *f, struct tunnel *t)
{
    struct pump_end *master = &t->pump.master;
    struct buf requests = {0};
    int error = 0;

    if (master->output_ended)
        (void)getsockopt(master->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    else if (!master->writable && f->now_ms - t->dialed_ms >= f->upstream.route.node_timeout_ms)
        error = ETIMEDOUT;
    if (error != 0) {
        try_again(f, t, slice_str(strerror(error)));
    } else if (master->writable) {
        t->logs_in = upstream_introduce(&f->upstream, t->pump.client.fd, &requests);
        pump_end_write(master, &f->space, buf_slice(&requests));
        buf_free(&requests);
        set_state(f, t, TUNNEL_INTRODUCING);
    }
}

static const char *why_ended(const struct pump_end *master)
{
    const char *reason = master->tls != NULL ? tls_rejection(master->tls) : NULL;

    if (reason == NULL && master->tls != NULL)
        reason = tls_failure();
    return reason != NULL ? reason : "the master has closed the connection";
}

static void await_replies(struct forwarder *f, struct tunnel *t)
{
    struct pump_end *master = &t->pump.master;
    struct slice error;
    size_t got;

    if (!pump_end_flush(master, &f->space) && !master->output_ended)
        return;
    while (t->replies.size < INTRODUCTION_BYTES_MAX && (got = pump_end_read(master, f->space.bytes, INTRODUCTION_BYTES_MAX)) > 0)
        buf_append(&t->replies, f->space.bytes, got);
    switch (introduction_judge(&t->replies, t->logs_in, &error)) {
    case INTRODUCTION_INCOMPLETE:
        if (master->input_ended || master->output_ended)
            try_again(f, t, slice_str(why_ended(master)));
        break;
    case INTRODUCTION_ACCEPTED:
        f->retry_ms = 0;
        buf_free(&t->replies);
        set_state(f, t, TUNNEL_OPEN);
        break;
    case INTRODUCTION_OLDER_MASTER:
        f->upstream.omits_own_id = true;
        try_again(f, t, error);
        break;
    case INTRODUCTION_NOT_MASTER:
        try_again(f, t, error);
        break;
    case INTRODUCTION_CLIENT_REFUSED:
        refuse(f, t, error);
        break;
    case INTRODUCTION_NODE_REFUSED:
        report(f, error);
        refuse(f, t, SLICE_LITERAL("MASTERDOWN The master does not let this node forward clients. Check server logs."));
        break;
    }
}

/*
 * A client that has closed its sending side still gets its replies. But if it has waited through a failover, it has probably given up and
 * gone on elsewhere, and its requests could undo later ones. A health check sends nothing at all.
 */
static bool has_left(const struct tunnel *t)
{
    const struct pump_end *client = &t->pump.client;
    char byte;

    return client->hung_up && (client->output_ended || t->missed_master || recv(client->fd, &byte, 1, MSG_PEEK) <= 0);
}

static void approach(struct forwarder *f, struct tunnel *t)
{
    enum proxy_way way = f->upstream.route.way;

    t->missed_master |= way == PROXY_WAIT;
    if (has_left(t) || f->upstream.route.is_stopping) {
        reset_master(f, t);
        finish(f, t);
    } else if (way == PROXY_SERVE) {
        hand_to_worker(f, t);
    } else if (way == PROXY_CLOSED || f->now_ms >= t->deadline_ms) {
        give_up(f, t);
    } else if (t->state == TUNNEL_CONNECTING) {
        await_connection(f, t);
    } else if (t->state == TUNNEL_INTRODUCING) {
        await_replies(f, t);
    } else if (way == PROXY_FORWARD) {
        dial(f, t);
    }
}

static void shake_hands(struct forwarder *f, struct tunnel *t)
{
    struct pump_end *client = &t->pump.client;
    bool ignored, may_go_on = true;

    if (client->readable) {
        ssize_t result = client->tls != NULL ? tls_handshake(client->tls, &ignored, &ignored) : 1;

        client->readable = result > 0;
        may_go_on = result < 0 && errno == EAGAIN;
    }
    if (client->readable) {
        t->deadline_ms = f->now_ms + WAIT_NODE_TIMEOUTS * f->upstream.route.node_timeout_ms;
        set_state(f, t, TUNNEL_WAITING);
    } else if (!may_go_on || f->now_ms >= t->deadline_ms || f->upstream.route.way == PROXY_CLOSED || f->upstream.route.is_stopping) {
        finish(f, t);
    }
}

/* ---- For the forwarder ---- */

struct tunnel *tunnel_new(struct forwarder *f, int fd, struct ssl_st *tls)
{
    struct tunnel *t = xcalloc(1, sizeof *t);

    t->pump = (struct pump){.client = {.fd = fd, .tls = tls, .readable = true, .writable = true}, .master = {.fd = -1}};
    t->client = (struct tunnel_socket){t, &t->pump.client};
    t->master = (struct tunnel_socket){t, &t->pump.master};
    clients_count_forwarded(node_clients(f->node), 1);
    atomic_fetch_add(gauge_of(f, t->state), 1);
    return t;
}

void tunnel_start(struct forwarder *f, struct tunnel *t)
{
    TAILQ_INSERT_TAIL(&f->timed, t, by_state);
    t->deadline_ms = f->now_ms + HANDSHAKE_MS;
    peer_options(t->pump.client.fd, clients_limits(node_clients(f->node)).keepalive_s);
    if (watch(f, &t->client) == OK)
        tunnel_step(f, t);
    else
        refuse(f, t, SLICE_LITERAL(LISTENER_FULL));
}

void tunnel_step(struct forwarder *f, struct tunnel *t)
{
    if (t->state == TUNNEL_HANDSHAKING)
        shake_hands(f, t);
    if (t->state > TUNNEL_HANDSHAKING && t->state < TUNNEL_OPEN)
        approach(f, t);
    if (t->state == TUNNEL_OPEN || t->state == TUNNEL_DRAINING)
        forward(f, t);
}

void tunnel_leave_master(struct forwarder *f, struct tunnel *t)
{
    if (t->state >= TUNNEL_OPEN) {
        /* Replies that have arrived are true whoever is the master now, and they spare the client an unknown outcome. */
        t->pump.master.output_ended = t->pump.master.readable = true;
        (void)pump_run(&t->pump, &f->space);
        reset_master(f, t);
        (void)pump_end_read(&t->pump.client, f->space.bytes, sizeof f->space.bytes); /* unread input would turn the close into a reset */
        finish(f, t);
        return;
    }
    if (t->state != TUNNEL_HANDSHAKING) {
        t->missed_master = true;
        reset_master(f, t);
        set_state(f, t, TUNNEL_WAITING);
    }
    tunnel_step(f, t);
}
