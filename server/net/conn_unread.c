/*
 * conn_unread.c - clients that send requests and do not read the replies: how far they get, out of one budget for all of them.
 *
 * Many clients write a whole pipeline before they read its first reply. A server that stops reading meanwhile waits for them while
 * they wait for it. By what waits for such a client:
 *
 *   1 MB of replies                     nothing special
 *   up to 16 MB, or its output limit    its requests are executed as they come, as in Redis
 *   more, or half the budget is taken   its requests are read and kept
 *   the budget is taken                 nothing is read from it; if it takes no byte for 10 s, it is closed
 *
 * (1) Only what goes beyond 1 MB of replies counts: a connection that reads never touches the shared counter.
 * (2) Replicas are outside of this: their acknowledgements stand behind megabytes of the stream, and they have limits of their own.
 */
#include "server/net/conn_priv.h"

#include "base/log.h"

enum {
    AHEAD_BYTES = 16 << 20, /* replies of requests that are executed ahead of the reader */
    SILENT_MS = 10000,
};

static size_t held_bytes(const struct conn *c)
{
    size_t pending = conn_output_pending(c);

    if (conn_kind(c) == CLIENT_REPLICA)
        return 0;
    if (buf_is_spooled(&c->out) && pending > AHEAD_BYTES) /* one large reply on disk must not use up the budget of all clients */
        pending = AHEAD_BYTES;
    return (pending > OUTPUT_PAUSE_BYTES ? pending - OUTPUT_PAUSE_BYTES : 0) + (c->choked ? c->query.capacity : 0);
}

static void count(struct conn *c, size_t held)
{
    _Atomic uint64_t *all = &c->worker->clients->unread;
    uint64_t before;

    if (held != c->unread)
        before = atomic_fetch_add_explicit(all, held - c->unread, memory_order_relaxed) + held - c->unread;
    else
        before = LOAD(*all);
    c->unread = held;
    c->deaf = c->choked && held > 0 && before > c->worker->limits.unread_bytes_max;
}

void conn_unread_count(struct conn *c)
{
    count(c, held_bytes(c));
}

void conn_unread_forget(struct conn *c)
{
    c->choked = false;
    count(c, 0);
}

static bool may_go_ahead(const struct conn *c)
{
    const struct client_limits *limits = &c->worker->limits;
    uint64_t own = limits->output[0].hard_bytes;

    if (c->counted_held && c->held_bytes > OUTPUT_PAUSE_BYTES) /* it is the commit that is behind, and not the client */
        return false;
    return conn_kind(c) == CLIENT_REPLICA || (conn_output_pending(c) < (own != 0 ? own : AHEAD_BYTES) &&
                                              LOAD(c->worker->clients->unread) < limits->unread_bytes_max / 2);
}

void conn_unread_flushed(struct conn *c, bool taken)
{
    bool choked = c->choked;

    if (taken || c->taken_ms == 0)
        c->taken_ms = c->worker->steady_ms;
    if (conn_output_pending(c) <= OUTPUT_PAUSE_BYTES) { /* not lower: it would stop short of a limit as large as that */
        c->choked = false;
        c->pause_bytes = OUTPUT_PAUSE_BYTES;
    } else if (choked && may_go_ahead(c)) {
        c->choked = false;
        c->pause_bytes = conn_output_pending(c) + OUTPUT_PAUSE_BYTES;
    }
    conn_unread_count(c);
    if (choked && !c->choked)
        conn_go_on(c);
}

bool conn_unread_tick(struct conn *c)
{
    conn_unread_count(c);
    if (c->deaf && c->sendable > 0 && c->query.size > c->query_at && c->worker->steady_ms - c->taken_ms > SILENT_MS) {
        log_event(LOG_WARNING, "client closed: id=%llu addr=%s reason=replies-not-read pending_bytes=%zu query_bytes=%zu",
                  (unsigned long long)c->client->id, client_address(c->client), conn_output_pending(c), c->query.size - c->query_at);
        atomic_fetch_add(&c->worker->clients->output_limit_closes, 1);
        conn_close(c);
        return true;
    }
    if (c->choked && !c->deaf) /* others have given back what they held */
        conn_unread_flushed(c, false);
    if (!c->dead)
        conn_watch(c);
    return c->dead;
}
