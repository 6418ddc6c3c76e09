/*
 * pump.c - a request or a reply usually costs one recv and one send, through the buffer of the thread.
 */
#include "server/proxy/pump.h"

#include "base/alloc.h"
#include "base/check.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { READS_PER_TURN = 4 };

/* ---- One end ---- */

void pump_end_notice(struct pump_end *e, uint32_t epoll_events)
{
    bool is_broken = (epoll_events & (EPOLLERR | EPOLLHUP)) != 0;

    e->hung_up |= is_broken || (epoll_events & EPOLLRDHUP) != 0;
    e->output_ended |= is_broken;
    /* TLS may have to write in order to read, and the reverse. */
    e->readable |= e->tls != NULL || e->hung_up || (epoll_events & EPOLLIN) != 0;
    e->writable |= e->tls != NULL || (epoll_events & EPOLLOUT) != 0;
}

static void drop_unsent(struct pump_end *e, struct pump_space *space)
{
    atomic_fetch_sub_explicit(space->buffered, e->unsent_size, memory_order_relaxed);
    free(e->unsent);
    e->unsent = NULL;
    e->unsent_at = e->unsent_size = 0;
}

void pump_end_close(struct pump_end *e, struct pump_space *space)
{
    drop_unsent(e, space);
    tls_free(e->tls);
    if (e->fd >= 0)
        close(e->fd);
    *e = (struct pump_end){.fd = -1};
}

size_t pump_end_read(struct pump_end *e, uint8_t *to, size_t room)
{
    bool ignored;
    ssize_t got;

    if (!e->readable || e->input_ended)
        return 0;
    do
        got = e->tls != NULL ? tls_read(e->tls, to, room, &ignored, &ignored) : recv(e->fd, to, room, 0);
    while (got < 0 && errno == EINTR);
    if (got <= 0) {
        e->readable = false;
        e->input_ended = got == 0 || errno != EAGAIN;
        return 0;
    }
    /* A short read has emptied the socket, so new bytes cause a new event. An end of input that was already reported does not. */
    e->readable = (size_t)got == room || e->tls != NULL || e->hung_up;
    return (size_t)got;
}

static size_t write_some(struct pump_end *e, struct slice bytes)
{
    size_t done = 0;
    bool ignored;

    while (done < bytes.size && e->writable && !e->output_ended) {
        ssize_t sent = e->tls != NULL ? tls_write(e->tls, bytes.data + done, bytes.size - done, &ignored, &ignored)
                                      : send(e->fd, bytes.data + done, bytes.size - done, MSG_NOSIGNAL);

        if (sent > 0)
            done += (size_t)sent;
        else if (sent < 0 && errno == EAGAIN)
            e->writable = false;
        else if (sent == 0 || errno != EINTR)
            e->output_ended = true;
    }
    return done;
}

void pump_end_write(struct pump_end *e, struct pump_space *space, struct slice bytes)
{
    size_t done;

    check(e->unsent == NULL);
    done = write_some(e, bytes);
    if (done == bytes.size)
        return;
    e->unsent_size = bytes.size - done;
    e->unsent = memcpy(xmalloc(e->unsent_size), bytes.data + done, e->unsent_size);
    atomic_fetch_add_explicit(space->buffered, e->unsent_size, memory_order_relaxed);
}

bool pump_end_flush(struct pump_end *e, struct pump_space *space)
{
    if (e->unsent == NULL)
        return true;
    e->unsent_at += write_some(e, slice_of(e->unsent + e->unsent_at, e->unsent_size - e->unsent_at));
    if (e->unsent_at < e->unsent_size)
        return false;
    drop_unsent(e, space);
    return true;
}

/* The master notices that a blocked client has left only by the state of the socket, so the alert of TLS is not enough. */
static void end_output(struct pump_end *e)
{
    if (e->tls != NULL && !tls_end_output(e->tls))
        return;
    (void)shutdown(e->fd, SHUT_WR);
    e->output_ended = true;
}

/* ---- Both ends ---- */

/* Returns true if it has stopped only because its turn is over. */
static bool copy(struct pump_end *from, struct pump_end *to, struct pump_space *space, uint64_t *counter)
{
    for (int i = 0; i < READS_PER_TURN; i++) {
        size_t got;

        if (!pump_end_flush(to, space) || to->output_ended)
            return false;
        got = pump_end_read(from, space->bytes, pump_space_is_short(space) ? PUMP_SHORT_READ_BYTES : PUMP_READ_BYTES);
        if (got == 0)
            return false;
        *counter += got;
        pump_end_write(to, space, slice_of(space->bytes, got));
    }
    return true;
}

void pump_end_requests(struct pump *p)
{
    p->client.input_ended = true;
}

enum pump_state pump_run(struct pump *p, struct pump_space *space)
{
    bool is_busy = copy(&p->client, &p->master, space, &space->request_bytes);

    if (p->client.input_ended && !p->master.output_ended && p->master.unsent == NULL)
        end_output(&p->master);
    is_busy |= copy(&p->master, &p->client, space, &space->reply_bytes);
    if (p->master.input_ended || p->client.output_ended)
        return PUMP_ENDED;
    return is_busy ? PUMP_BUSY : PUMP_WAITS;
}
