/*
 * conn_output.c - the bytes that a client is to get: written as far as the socket takes them, bounded by its output limits.
 *
 * (1) Replies go to the output buffer; the worker writes it at the end of the turn, as far as the log is safe (conn_held.c).
 * (2) An empty output buffer goes back to its worker: an idle connection owns none.
 * (3) A large output is spooled to a file (base/spool.h). It is sent in pieces, between which the worker serves its other connections.
 */
#include "server/net/conn_priv.h"

#include <errno.h>
#include <sys/socket.h>

#include "base/log.h"
#include "base/spool.h"
#include "server/net/tls.h"

enum {
    PIECE_BYTES = 1 << 20,         /* of spooled output, in one flush */
    PREFETCH_BYTES = 4 << 20,      /* of it are read ahead, so that the worker does not wait for the disk */
    SPOOLED_REST_BYTES = 16 << 20, /* what is left of it is moved only if that is quick, or if the file is nearly all sent */
    SPOOLED_SENT_FACTOR = 64,
};

static const struct client_output_limit *limit_of(const struct conn *c)
{
    return &c->worker->limits.output[conn_kind(c) == CLIENT_REPLICA ? 1 : conn_kind(c) == CLIENT_PUBSUB ? 2 : 0];
}

static bool over_limit(struct conn *c)
{
    const struct client_output_limit *limit = limit_of(c);
    size_t pending = conn_output_pending(c) - c->held_bytes; /* a slow disk is not the client's fault */

    if (c->overrun || (limit->hard_bytes != 0 && pending >= limit->hard_bytes))
        return true;
    if (limit->soft_bytes == 0 || pending < limit->soft_bytes) {
        c->soft_since_ms = 0;
        return false;
    }
    if (c->soft_since_ms == 0)
        c->soft_since_ms = c->worker->steady_ms;
    return c->worker->steady_ms - c->soft_since_ms > limit->soft_s * 1000;
}

/* True if the connection was closed. */
bool conn_enforce_limit(struct conn *c)
{
    if ((conn_output_pending(c) < 1024 && !c->overrun) || conn_kind(c) == CLIENT_PRIMARY || !over_limit(c))
        return false;
    log_event(LOG_WARNING, "client closed: id=%llu addr=%s reason=output-buffer-limit pending_bytes=%zu",
              (unsigned long long)c->client->id, client_address(c->client), conn_output_pending(c));
    atomic_fetch_add(&c->worker->clients->output_limit_closes, 1);
    conn_close(c);
    return true;
}

void conn_output_give_back(struct conn *c)
{
    struct worker *w = c->worker;

    c->out.size = 0;
    c->out_at = 0;
    if (c->out.data == NULL)
        return;
    if (!buf_is_spooled(&c->out) && c->out.place != BUF_IN_SLAB && w->spare_bytes + c->out.capacity <= w->reuse_bytes_max &&
        w->spares < SPARE_BUFFERS) {
        w->spare_bytes += c->out.capacity;
        w->spare[w->spares++] = c->out;
        c->out = (struct buf){.numerous = true};
    } else if (c->out.capacity > OUTPUT_KEEP_BYTES || !buf_is_worth_keeping(&c->out)) {
        buf_free(&c->out);
    }
}

void conn_output_take(struct conn *c)
{
    struct worker *w = c->worker;

    if (c->out.data == NULL && w->spares > 0) {
        c->out = w->spare[--w->spares];
        w->spare_bytes -= c->out.capacity;
    }
}

static ssize_t write_some(struct conn *c)
{
    size_t size = buf_is_spooled(&c->out) && c->sendable > PIECE_BYTES ? PIECE_BYTES : c->sendable;

    c->tls_wants_read = c->tls_wants_write = false;
    if (c->tls != NULL)
        return tls_write(c->tls, c->out.data + c->out_at, size, &c->tls_wants_read, &c->tls_wants_write);
    return send(c->fd, c->out.data + c->out_at, size, MSG_NOSIGNAL);
}

static bool flush_is_long(const struct conn *c, size_t pending_before)
{
    return buf_is_spooled(&c->out) && pending_before - conn_output_pending(c) >= PIECE_BYTES;
}

/* Whether it is worth while to remove what was sent from the buffer. */
static bool is_mostly_sent(const struct conn *c)
{
    size_t pending = conn_output_pending(c);

    if (c->out_at <= OUTPUT_PAUSE_BYTES || c->out_at <= pending)
        return false;
    return !buf_is_spooled(&c->out) || pending <= SPOOLED_REST_BYTES || pending <= c->out_at / SPOOLED_SENT_FACTOR;
}

void conn_sent(struct conn *c, size_t bytes)
{
    c->out_at += bytes;
    c->sendable -= bytes;
    atomic_fetch_add_explicit(&c->worker->clients->sent, bytes, memory_order_relaxed);
    STORE(c->client->active_ms, c->worker->steady_ms); /* as in Redis, a client that receives a long reply is not idle */
    STORE(c->client->sent, LOAD(c->client->sent) + bytes);
}

void conn_flush(struct conn *c)
{
    size_t before;

    if (c->dead || (c->overrun && conn_enforce_limit(c)))
        return;
    before = conn_output_pending(c);
    while (c->sendable > 0 && !flush_is_long(c, before)) {
        ssize_t written = write_some(c);

        if (written < 0) {
            if (errno == EINTR)
                continue;
            if (errno != EAGAIN && errno != EWOULDBLOCK) {
                conn_close(c);
                return;
            }
            break;
        }
        conn_sent(c, (size_t)written);
    }
    atomic_fetch_add_explicit(&c->worker->clients->writes, 1, memory_order_relaxed);
    STORE(c->client->output_bytes, conn_output_pending(c));
    if (conn_output_pending(c) == 0) {
        c->soft_since_ms = 0;
        conn_output_give_back(c);
        if (c->closing) {
            conn_close(c);
            return;
        }
    } else if (conn_enforce_limit(c)) {
        return;
    } else if (is_mostly_sent(c)) {
        buf_consume(&c->out, c->out_at);
        c->out_at = 0;
    } else if (conn_output_pending(c) < before) {
        spool_prefetch(&c->out, c->out_at, PREFETCH_BYTES);
    }
    if (__builtin_expect(conn_is_unknown(c), 0) && conn_unknown_close(c, c->sendable))
        return;
    if (__builtin_expect(c->choked || c->unread != 0, 0))
        conn_unread_flushed(c, conn_output_pending(c) < before || c->sendable == 0);
    conn_watch(c);
}

void conn_append(struct conn *c, struct slice bytes)
{
    if (c->dead || c->closing)
        return;
    conn_output_take(c);
    buf_append_slice(&c->out, bytes);
    STORE(c->client->output_bytes, conn_output_pending(c));
    if (!conn_enforce_limit(c))
        worker_flush_later(c->worker, c);
}

/* ---- Messages for many clients ---- */

void conn_push_behind(struct conn *c)
{
    if (__builtin_expect(c->behind.data == NULL, 1))
        return;
    conn_held_note(c, c->behind_era, c->out.size);
    c->behind_era = 0;
    buf_append_slice(&c->out, buf_slice(&c->behind));
    buf_free(&c->behind);
}

int client_protocol(const struct client *client)
{
    const struct conn *c = client->conn;

    if (c == NULL || c->state == CONN_AWAY || c->state == CONN_BLOCKED) /* the session is somebody else's */
        return (int)LOAD(client->protocol);
    return c->session.protocol;
}

void client_append(struct client *client, struct slice head, struct slice rest, bool own, uint32_t era)
{
    struct conn *c = client->conn;
    bool follows_reply = own || (LOAD(client->flags) & CLIENT_FLAG_SERVED) != 0;
    bool away = c != NULL && (c->state == CONN_AWAY || (follows_reply && c->state == CONN_BLOCKED));
    struct buf *to;
    size_t at, limit;

    if (c == NULL || c->dead || c->closing || c->overrun)
        return;
    if (away) {
        c->behind_era = era_older(c->behind_era, era);
    } else {
        conn_output_take(c);
        conn_held_note(c, era, c->out.size);
    }
    to = away ? &c->behind : &c->out;
    at = to->size;
    buf_append_slice(to, head);
    buf_append_slice(to, rest);
    if (client_protocol(client) == 3)
        to->data[at] = '>';
    limit = limit_of(c)->hard_bytes;
    c->overrun = limit != 0 && conn_output_pending(c) + c->behind.size >= limit; /* more of them could come before the flush */
    worker_flush_later(c->worker, c);
}
