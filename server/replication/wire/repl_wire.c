/*
 * repl_wire.c - sending to the master and receiving from it, with or without TLS.
 *
 * Every wait ends at repl-timeout, and within POLL_MS when the link is no longer wanted.
 * Threads: the link thread.
 */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "server/net/tls.h"
#include "server/replication/repl_priv.h"

enum { LINE_MAX_BYTES = 4096, READ_BYTES = 256 << 10, POLL_MS = 100 };

enum err repl_wire_wait(struct repl_wire *w, short events, msec_t until_ms)
{
    struct repl *r = w->repl;

    for (;;) {
        struct pollfd p = {.fd = w->fd, .events = events};
        msec_t now = clock_steady_ms();
        int n;

        if (!repl_link_wanted(r, w->generation))
            return err_set(ERR_CLOSED, "the master has changed, or replication was stopped");
        if (now - w->idle_from_ms > atomic_load(&r->settings.timeout_ms))
            return err_set(ERR_IO, "the master did not respond within repl-timeout");
        if (now >= until_ms)
            return ERR_AGAIN;
        n = poll(&p, 1, until_ms - now < POLL_MS ? (int)(until_ms - now) : POLL_MS);
        if (n > 0)
            return OK;
        if (n < 0 && errno != EINTR)
            return err_set(ERR_IO, "poll: %s", strerror(errno));
    }
}

/* As recv and send: -1 with errno; *events is what to wait for then. */
static ssize_t receive(struct repl_wire *w, uint8_t *to, size_t room, short *events)
{
    bool wants_read = false, wants_write = false;
    ssize_t n;

    *events = POLLIN;
    if (w->tls == NULL)
        return recv(w->fd, to, room, MSG_DONTWAIT);
    n = tls_read(w->tls, to, room, &wants_read, &wants_write);
    *events = wants_write ? POLLOUT : POLLIN;
    return n;
}

static ssize_t transmit(struct repl_wire *w, struct slice bytes, short *events)
{
    bool wants_read = false, wants_write = false;
    ssize_t n;

    *events = POLLOUT;
    if (w->tls == NULL)
        return send(w->fd, bytes.data, bytes.size, MSG_DONTWAIT | MSG_NOSIGNAL);
    n = tls_write(w->tls, bytes.data, bytes.size, &wants_read, &wants_write);
    *events = wants_read ? POLLIN : POLLOUT;
    return n;
}

enum err repl_wire_fill_until(struct repl_wire *w, msec_t until_ms)
{
    struct repl *r = w->repl;
    short events;
    ssize_t n;

    if (w->in_at > 0 && w->in_at == w->in.size) {
        buf_reset(&w->in);
        w->in_at = 0;
    } else if (w->in_at > READ_BYTES) {
        buf_consume(&w->in, w->in_at);
        w->in_at = 0;
    }
    for (;;) {
        n = receive(w, buf_reserve(&w->in, READ_BYTES), READ_BYTES, &events);
        if (n >= 0 || (errno != EAGAIN && errno != EINTR))
            break;
        TRY(repl_wire_wait(w, events, until_ms));
    }
    if (n == 0)
        return err_set(ERR_IO, "the master closed the connection");
    if (n < 0)
        return err_set(ERR_IO, "read: %s", strerror(errno));
    w->in.size += (size_t)n;
    w->idle_from_ms = clock_steady_ms();
    atomic_fetch_add_explicit(&r->input_bytes, (uint64_t)n, memory_order_relaxed);
    pthread_mutex_lock(&r->link_lock);
    r->last_io_ms = w->idle_from_ms;
    pthread_mutex_unlock(&r->link_lock);
    return OK;
}

enum err repl_wire_fill(struct repl_wire *w)
{
    return repl_wire_fill_until(w, INT64_MAX);
}

enum err repl_wire_send(struct repl_wire *w, struct slice bytes)
{
    while (bytes.size > 0) {
        short events;
        ssize_t n = transmit(w, bytes, &events);

        if (n > 0) {
            bytes = slice_of(bytes.data + n, bytes.size - (size_t)n);
            continue;
        }
        if (n < 0 && errno != EAGAIN && errno != EINTR)
            return err_set(ERR_IO, "write: %s", strerror(errno));
        TRY(repl_wire_wait(w, events, INT64_MAX));
    }
    return OK;
}

enum err repl_wire_line(struct repl_wire *w, struct slice *line)
{
    size_t seen = 0;

    for (;;) {
        uint8_t *at = w->in.data + w->in_at, *end;
        size_t have = w->in.size - w->in_at;

        end = have > seen ? memchr(at + seen, '\n', have - seen) : NULL;
        if (end != NULL) {
            size_t n = (size_t)(end - at);

            w->in_at += n + 1;
            *line = slice_of(at, n > 0 && at[n - 1] == '\r' ? n - 1 : n);
            return OK;
        }
        if (have > LINE_MAX_BYTES)
            return err_set(ERR_PROTOCOL, "the master sent a line that is too long");
        seen = have;
        TRY(repl_wire_fill(w));
    }
}

enum err repl_wire_ask(struct repl_wire *w, struct buf *request, struct slice *line)
{
    enum err e = repl_wire_send(w, buf_slice(request));

    buf_clear(request);
    TRY(e);
    do
        TRY(repl_wire_line(w, line));
    while (line->size == 0);
    return OK;
}
