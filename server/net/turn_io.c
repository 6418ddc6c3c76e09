/*
 * turn_io.c - the sockets of a whole turn in two system calls: one reads what its clients have sent, one sends their replies.
 *
 * At pipeline 1 nine tenths of a request are the kernel's, and most of that is the way in and out. libuv goes on saying who has
 * something to read; ring.c reads from all of them and writes to all of them.
 *
 * (1) Between a client's read and its turn the requests of others run: it may have been closed, and what it sent goes with it.
 * (2) Whatever is unusual (TLS, a request in several pieces, a full socket, an error) takes the way of a single connection, in
 *     conn_input.c and conn_output.c.
 * (3) A client is read at most once in a call, because each read is parsed as the start of a request. libuv reports a client again in the
 *     same turn when more are ready than it takes from epoll at once.
 */
#include "server/net/conn_priv.h"
#include "server/net/ring.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/log.h"
#include "server/conf/config.h"
#include "server/node/node_priv.h"

enum {
    AHEAD = 32,         /* clients whose first requests are looked at together; at most BATCH_MAX */
    SMALL_BYTES = 1024, /* not those with many requests, which are looked up when they are executed */
    FEWEST = 2, /* for fewer clients the ring costs more than it saves: `auto` leaves them to recv and send */
    SLOT_STRIDE = SLOT_BYTES + 192, /* so that the beginnings of the slots do not share a set of the processor's cache */
    READS_MAX = (1 << 20) / SLOT_STRIDE,
};

enum { ENGINE_AUTO, ENGINE_EPOLL, ENGINE_IO_URING }; /* `io-engine` */

struct side {
    size_t count;
    struct conn *conns[RING_MAX];
    struct ring_part parts[RING_MAX];
};

struct turn_io {
    struct ring *ring;
    size_t fewest;
    struct side in, out;
    uint8_t *slots; /* for what is read: one of SLOT_BYTES for each part */
    size_t slot_count;
};

void turn_io_open(struct worker *w)
{
    int64_t engine = config_int(node_config(w->node), "io-engine");
    struct ring *ring;

    if (engine == ENGINE_EPOLL)
        return;
    if (ring_open(&ring) != OK) {
        if (w->shared.index == 0)
            log_event(engine == ENGINE_AUTO ? LOG_NOTICE : LOG_WARNING, "io_uring is not available, using epoll: error=\"%s\"", err_text());
        return;
    }
    w->io = xcalloc(1, sizeof *w->io);
    w->io->ring = ring;
    w->io->fewest = engine == ENGINE_AUTO ? FEWEST : 1;
}

void turn_io_close(struct worker *w)
{
    if (w->io == NULL)
        return;
    ring_close(w->io->ring);
    free(w->io->slots);
    free(w->io);
    w->io = NULL;
}

/* ---- Reading ---- */

/* In one system call. Every worker has its own slots, and they count against maxmemory. */
static size_t reads_max(const struct worker *w)
{
    size_t reads = w->reuse_bytes_max / SLOT_STRIDE;

    return reads < FEWEST ? FEWEST : reads > READS_MAX ? READS_MAX : reads;
}

void turn_io_ready(struct worker *w, struct conn *c)
{
    struct side *in = &w->io->in;

    if (c->to_read) /* rule (3) */
        return;
    c->to_read = true;
    in->conns[in->count++] = c;
    if (in->count >= reads_max(w)) /* libuv would report them again and again before it ends its round */
        turn_io_read(w);
}

/* The slots hold nothing between two reads. */
static void reserve_slots(struct turn_io *io, size_t count)
{
    if (count <= io->slot_count)
        return;
    free(io->slots);
    io->slot_count = count;
    io->slots = xmalloc(io->slot_count * SLOT_STRIDE);
}

/* Without those that were closed, or told to end, since they were reported. */
static void prepare(struct turn_io *io)
{
    struct side *in = &io->in;
    size_t count = 0;

    reserve_slots(io, in->count);
    for (size_t i = 0; i < in->count; i++) {
        struct conn *c = in->conns[i];

        c->to_read = false;
        if (c->dead || !conn_may_read(c))
            continue;
        in->conns[count] = c;
        in->parts[count] = (struct ring_part){c->fd, io->slots + count * SLOT_STRIDE, SLOT_BYTES, -1};
        count++;
    }
    in->count = count;
}

/* As process() does for the requests of one client: their keys are fetched into the cache side by side, not one after the other. */
static void fetch_ahead(struct worker *w, size_t from)
{
    const struct side *in = &w->io->in;
    size_t count = 0, end = from + AHEAD < in->count ? from + AHEAD : in->count;
    unsigned db = in->conns[from]->session.db; /* nearly always everybody's */

    for (size_t i = from; i < end; i++) {
        struct conn *c = in->conns[i];
        const struct ring_part *part = &in->parts[i];

        if (part->done <= 0 || part->done > SMALL_BYTES || c->dead || c->state != CONN_READY || c->session.db != db)
            continue;
        if (conn_foresee(c, part->data, (size_t)part->done, &w->plans[count]))
            count++;
    }
    if (count > 1)
        execute_prefetch(&w->x, db, w->plans, count, false);
}

void turn_io_read(struct worker *w)
{
    struct side *in = &w->io->in;

    prepare(w->io);
    if (in->count >= w->io->fewest)
        ring_receive(w->io->ring, in->parts, in->count);
    w->x.clock_ns = 0;
    for (size_t i = 0; i < in->count; i++) {
        struct conn *c = in->conns[i];

        if (i % AHEAD == 0)
            fetch_ahead(w, i);
        if (c->dead)
            continue;
        if (in->parts[i].done < 0) {
            conn_readable(c);
            continue;
        }
        worker_look(w); /* what was published before this client spoke */
        conn_received(c, in->parts[i].data, (size_t)in->parts[i].done);
    }
    in->count = 0;
}

/* ---- Replies ---- */

static void send_some(struct turn_io *io)
{
    struct side *out = &io->out;

    if (out->count >= io->fewest)
        ring_send(io->ring, out->parts, out->count);
    for (size_t i = 0; i < out->count; i++)
        if (out->parts[i].done > 0)
            conn_sent(out->conns[i], (size_t)out->parts[i].done);
    out->count = 0;
}

void turn_io_send(struct worker *w, struct conn *all)
{
    struct side *out = &w->io->out;

    for (struct conn *c = all; c != NULL; c = c->next_flush) {
        if (c->dead || c->tls != NULL || c->overrun || c->choked || c->unread != 0 || c->sendable == 0 || buf_is_spooled(&c->out))
            continue;
        out->conns[out->count] = c;
        out->parts[out->count] = (struct ring_part){c->fd, c->out.data + c->out_at, c->sendable, -1};
        if (++out->count == RING_MAX)
            send_some(w->io);
    }
    send_some(w->io);
}
