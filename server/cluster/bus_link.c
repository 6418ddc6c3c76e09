/*
 * bus_link.c - one link of the bus: a libuv TCP handle, with TLS and authentication on it as the policy says.
 *
 *   CONNECT -> connecting --connected--> [handshake] --> up --CLOSE, error, overflow--> closing --> freed
 *                   \-- failed: LINK_FAILED, closing --/
 *   accept  -> [handshake] -> up (LINK_ACCEPTED)
 *
 * (1) After CLOSE or a LINK_DOWN / LINK_FAILED event nobody speaks of the link again.
 * (2) The core hears of a link only after the handshakes of TLS and of the secret, which together may take HANDSHAKE_MS.
 */
#include "server/cluster/bus_priv.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "base/spool.h"
#include "cluster/model/codec.h"
#include "server/net/tls.h"
#include "server/net/tls_pipe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

enum { HANDSHAKE_MS = 10000, LOOK_MS = 1000, LOG_PAUSE_MS = 5000, TLS_FIRST_BYTE = 0x16, BACKLOG_STEP_BYTES = 32 << 20 };

/* ---- Links ---- */

static struct link **bucket(struct bus *b, link_t id)
{
    return &b->buckets[(id ^ id >> 32) % BUS_LINK_BUCKETS];
}

struct link *bus_link_find(struct bus *b, link_t id)
{
    struct link *l;

    for (l = *bucket(b, id); l != NULL && l->id != id; l = l->next)
        ;
    return l;
}

struct link *bus_link_new(struct bus *b, link_t id)
{
    struct link *l = xcalloc(1, sizeof *l);

    l->bus = b;
    l->id = id;
    b->any_handshake = true;
    l->since_ms = uv_now(&b->loop);
    check(uv_tcp_init(&b->loop, &l->tcp) == 0);
    l->tcp.data = l;
    pthread_mutex_lock(&b->lock);
    l->next = *bucket(b, id);
    *bucket(b, id) = l;
    pthread_mutex_unlock(&b->lock);
    return l;
}

static void on_closed(uv_handle_t *handle)
{
    struct link *l = handle->data;

    tls_pipe_free(l->tls);
    bus_auth_free(l->auth);
    buf_free(&l->handshake);
    buf_free(&l->in);
    spool_queue_fini(&l->out);
    free(l->name);
    free(l);
}

void bus_link_close(struct link *l)
{
    struct bus *b = l->bus;

    if (l->closing)
        return;
    l->closing = true;
    pthread_mutex_lock(&b->lock);
    for (struct link **p = bucket(b, l->id); *p != NULL; p = &(*p)->next)
        if (*p == l) {
            *p = l->next;
            break;
        }
    pthread_mutex_unlock(&b->lock);
    uv_close((uv_handle_t *)&l->tcp, on_closed);
    if (l->draining)
        bus_link_release_successors(l);
}

void bus_tell(struct bus *b, struct cluster_event event)
{
    if (!atomic_load(&b->stopping))
        b->event(b->context, &event);
}

void bus_link_down(struct link *l, bool overflow)
{
    struct bus *b = l->bus;
    link_t id = l->id;
    bool up = l->up;

    if (l->closing)
        return;
    bus_link_close(l);
    if (!up && (bus_link_is_inbound(l) || l->draining || l->trial_for != CLUSTER_LINK_NONE)) /* the core does not know it */
        return;
    bus_tell(b, (struct cluster_event){.type = up ? CLUSTER_EVENT_LINK_DOWN : CLUSTER_EVENT_LINK_FAILED, .link = id,
                                   .overflow = overflow, .was_refused = l->was_refused});
}

/* ---- Writing ---- */

static void write_queued(struct link *l);

static void on_written(uv_write_t *request, int status)
{
    struct link *l = request->handle->data;

    spool_queue_pop(&l->out, l->writing);
    l->writing = 0;
    if (status < 0)
        bus_link_down(l, false);
    write_queued(l);
}

static void write_queued(struct link *l)
{
    struct slice front = spool_queue_front(&l->out);
    uv_buf_t out = uv_buf_init((char *)front.data, (unsigned)front.size);

    l->queued = l->out.bytes;
    if (l->closing || l->writing > 0 || front.size == 0)
        return;
    l->writing = front.size;
    if (uv_write(&l->write, (uv_stream_t *)&l->tcp, &out, 1, on_written) != 0)
        bus_link_down(l, false);
}

/* Why the link may not have that many unsent bytes, or NULL. */
static const char *backlog_refusal(const struct link *l, size_t bytes)
{
    uint64_t most = atomic_load(&l->bus->send_buffer_max);

    if (most != 0 && bytes > most)
        return "exceeds cluster-link-sendbuf-limit";
    if (l->out.bytes > 0 && bytes / BACKLOG_STEP_BYTES > l->out.bytes / BACKLOG_STEP_BYTES && !spool_disk_has(BACKLOG_STEP_BYTES))
        return "the disk has no room for";
    return NULL;
}

/* As they are: of TLS what it made. */
static void push(struct link *l, struct slice bytes)
{
    const char *refusal = backlog_refusal(l, l->out.bytes + bytes.size);
    uv_buf_t out = uv_buf_init((char *)bytes.data, (unsigned)bytes.size);
    int sent;

    if (bytes.size == 0)
        return;
    if (refusal != NULL) {
        log_event(LOG_WARNING, "bus: closed a link with %zu unsent bytes, which %s", l->out.bytes + bytes.size, refusal);
        bus_link_down(l, true);
        return;
    }
    if (l->out.bytes == 0 && (sent = uv_try_write((uv_stream_t *)&l->tcp, &out, 1)) > 0) /* uv_write meets an error again */
        bytes = slice_of(bytes.data + sent, bytes.size - (size_t)sent);
    if (bytes.size > 0) {
        memcpy(spool_queue_push(&l->out, bytes.size), bytes.data, bytes.size);
        write_queued(l);
    }
}

static void transmit(struct link *l, struct slice bytes)
{
    struct buf out = {0};
    enum err e;

    if (l->tls == NULL) {
        push(l, bytes);
        return;
    }
    e = tls_pipe_send(l->tls, bytes, &out);
    if (e == OK)
        push(l, buf_slice(&out));
    else
        bus_link_down(l, false);
    buf_free(&out);
}

/*
 * The kernel goes on retransmitting for minutes after a process has ended. A promotion that was tried behind a cut link could thus demote
 * the other region although its nodes had been stopped before the link returned.
 */
static void end_with_process(struct link *l, struct slice message)
{
    struct codec_header h;
    uv_os_fd_t fd;

    codec_read_header(message, &h);
    l->resets_on_close = h.generation > 1 && uv_fileno((uv_handle_t *)&l->tcp, &fd) == 0 &&
                         setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger)) == 0;
}

void bus_link_send(struct link *l, struct buf *message, bool tls_first)
{
    if (!l->up || l->tcp_only)
        return;
    if (!l->resets_on_close)
        end_with_process(l, buf_slice(message));
    if (tls_first != (l->tls != NULL))
        codec_swap_ports(message->data, message->size);
    bus_auth_sign(l->auth, message);
    transmit(l, buf_slice(message));
}

/* ---- Becoming usable ---- */

void bus_link_announce(struct link *l)
{
    const bool inbound = bus_link_is_inbound(l);

    l->held = bus_link_must_wait(l);
    if (l->held)
        return;
    l->up = true;
    bus_tell(l->bus, (struct cluster_event){.type = inbound ? CLUSTER_EVENT_LINK_ACCEPTED : CLUSTER_EVENT_LINK_UP,
                                        .link = l->id,
                                        .local_ip = inbound ? l->local : NULL,
                                        .peer_ip = inbound ? l->peer : NULL});
}

enum failure { FAILURE_OF_TLS, FAILURE_OF_SECRET };

/* A refused peer tries again at every tick, so only some failures are logged. */
static void note_failure(struct link *l, enum failure failure, const char *reason)
{
    struct bus *b = l->bus;
    const uint64_t now = uv_now(&b->loop);

    l->was_refused = true;
    pthread_mutex_lock(&b->lock);
    b->status.failures++;
    snprintf(b->status.last_failure, sizeof b->status.last_failure, "%s %s: %s", bus_link_is_inbound(l) ? "from" : "to", l->peer, reason);
    pthread_mutex_unlock(&b->lock);
    if (now - b->logged_ms < LOG_PAUSE_MS && b->logged_ms != 0)
        return;
    b->logged_ms = now;
    if (failure == FAILURE_OF_TLS)
        log_event(LOG_WARNING, "bus_tls_failed peer=%s inbound=%d error=\"%s\"", l->peer, bus_link_is_inbound(l), reason);
    else
        log_event(LOG_WARNING, "bus_auth_failed peer=%s inbound=%d error=\"%s\"", l->peer, bus_link_is_inbound(l), reason);
}

static bool is_authenticating(const struct link *l)
{
    return !l->closing && !l->up && !l->held && !l->draining && !l->detects_tls && (l->tls == NULL || tls_pipe_ready(l->tls));
}

static void authenticate(struct link *l)
{
    const enum err e = bus_auth_handshake(l->auth, &l->bus->policy.keys, &l->in, &l->handshake);

    if (e == ERR_INVALID)
        note_failure(l, FAILURE_OF_SECRET, err_text());
    transmit(l, buf_slice(&l->handshake));
    buf_free(&l->handshake);
    if (e == ERR_AGAIN || l->closing)
        return;
    if (e != OK || !bus_link_is_accepted(l)) /* the policy may have changed during the handshake */
        bus_link_down(l, false);
    else if (l->trial_for != CLUSTER_LINK_NONE)
        bus_link_drain(l);
    else
        bus_link_announce(l);
}

static void start_tls(struct link *l)
{
    l->tls = tls_pipe_new(l->bus->tls, bus_link_is_inbound(l));
    check(l->tls != NULL);
}

static void decrypt(struct link *l, struct slice bytes)
{
    struct buf out = {0};
    const enum err e = tls_pipe_receive(l->tls, bytes, &l->in, &out);

    if (e != OK && e != ERR_CLOSED)
        note_failure(l, FAILURE_OF_TLS, err_text());
    push(l, buf_slice(&out)); /* also why it failed */
    buf_free(&out);
    if (e != OK)
        bus_link_down(l, false);
}

/* Passes the peer's bytes through both handshakes. What is left in `in` are messages. */
static void take_in(struct link *l, struct slice bytes)
{
    if (l->detects_tls && bytes.size > 0) {
        l->detects_tls = false;
        if (bytes.data[0] == TLS_FIRST_BYTE)
            start_tls(l);
    }
    if (l->tls != NULL)
        decrypt(l, bytes);
    else
        buf_append_slice(&l->in, bytes);
    if (is_authenticating(l))
        authenticate(l);
}

/* ---- Reading ---- */

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct link *l = handle->data;

    (void)suggested;
    *out = uv_buf_init((char *)l->bus->read_buffer, BUS_READ_BYTES);
}

static void deliver(struct link *l)
{
    struct bus *b = l->bus;
    struct slice rest = buf_slice(&l->in), message;
    enum err e = OK;

    while (!l->closing && (e = bus_auth_read(l->auth, &rest, &message)) == OK)
        if (l->up && !atomic_load(&b->stopping))
            b->message(b->context, l->id, l->in.data + (message.data - l->in.data), message.size, l->tls != NULL);
    if (e == ERR_INVALID)
        note_failure(l, FAILURE_OF_SECRET, err_text());
    if (e == ERR_AGAIN)
        buf_consume(&l->in, l->in.size - rest.size);
    else
        bus_link_down(l, false);
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *bytes)
{
    struct link *l = stream->data;

    if (size == UV_EOF && l->draining)
        bus_link_drained(l);
    else if (size == UV_EOF && is_authenticating(l) && !bus_link_is_inbound(l))
        note_failure(l, FAILURE_OF_SECRET, "the peer closed the connection during the handshake; it may have no cluster-secret");
    if (size < 0 || (size > 0 && l->tcp_only)) {
        bus_link_down(l, false);
    } else if (size > 0) {
        take_in(l, slice_of(bytes->base, (size_t)size));
        if (l->up || l->held || l->draining)
            deliver(l);
    }
}

void bus_link_open(struct link *l)
{
    struct bus *b = l->bus;
    struct tls_context *next;
    uint8_t nonce[BUS_NONCE_BYTES];

    bus_adopt_policy(b); /* first, because a policy is set after the certificates that it needs */
    if ((next = atomic_exchange(&b->tls_next, NULL)) != NULL) {
        tls_context_free(b->tls);
        b->tls = next;
    }
    uv_tcp_nodelay(&l->tcp, 1);
    uv_read_start((uv_stream_t *)&l->tcp, on_alloc, on_read);
    if (l->tcp_only) {
        bus_link_announce(l);
        return;
    }
    check(getrandom(nonce, sizeof nonce, 0) == sizeof nonce);
    l->auth = bus_link_is_inbound(l) ? bus_auth_accept(&b->policy.keys, nonce) : bus_auth_connect(&b->policy.keys, nonce, &l->handshake);
    l->detects_tls = bus_link_is_inbound(l) && b->policy.tls_is_optional;
    if (b->policy.tls && !l->detects_tls)
        start_tls(l);
    take_in(l, slice_of(NULL, 0)); /* the connecting side sends first */
}

/* ---- Handshakes ---- */

void bus_links_look(struct bus *b)
{
    uint64_t now = uv_now(&b->loop);

    if (now - b->looked_ms < LOOK_MS)
        return;
    b->looked_ms = now;
    b->any_handshake = false;
    for (size_t i = 0; i < BUS_LINK_BUCKETS; i++)
        for (struct link *l = b->buckets[i], *next; l != NULL; l = next) {
            next = l->next;
            b->any_handshake |= !l->up;
            if ((l->auth != NULL || l->trial_for != CLUSTER_LINK_NONE) && !l->up && now - l->since_ms > HANDSHAKE_MS)
                bus_link_down(l, false);
        }
}
