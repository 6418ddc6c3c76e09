/*
 * pump_batch.c - each socket is read into a slot, and the slots are then sent to the opposite sockets.
 */
#include "server/proxy/pump_batch.h"

#include "base/alloc.h"
#include "server/net/ring.h"

#include <stdlib.h>

enum {
    SLOTS_MIN = 2, /* for fewer sockets the ring costs more than it saves */
    SLOTS_MAX = 64,
    SLOT_BYTES = 16 << 10,
    SLOT_STRIDE = SLOT_BYTES + 192, /* so that the slots do not begin in the same set of the processor's cache */
};

struct transfer {
    struct pump_end *from, *to;
    uint64_t *counter;
};

struct pump_batch {
    struct ring *ring;
    struct pump_space *space;
    size_t count;
    struct transfer transfers[SLOTS_MAX];
    struct ring_part parts[SLOTS_MAX];
    uint8_t slots[SLOTS_MAX][SLOT_STRIDE];
};

struct pump_batch *pump_batch_new(struct pump_space *space)
{
    struct pump_batch *b;
    struct ring *ring;

    if (ring_open(&ring) != OK)
        return NULL;
    b = xmalloc(sizeof *b);
    b->ring = ring;
    b->space = space;
    b->count = 0;
    return b;
}

void pump_batch_free(struct pump_batch *b)
{
    if (b != NULL)
        ring_close(b->ring);
    free(b);
}

static bool is_ordinary(const struct pump_end *e)
{
    return e->tls == NULL && !e->hung_up && !e->input_ended && !e->output_ended;
}

void pump_batch_add(struct pump_batch *b, struct pump *p, struct pump_end *from)
{
    struct pump_end *to = from == &p->client ? &p->master : &p->client;

    if (b == NULL || !is_ordinary(from) || !is_ordinary(to) || !from->readable || to->unsent != NULL || pump_space_is_short(b->space))
        return;
    b->transfers[b->count] = (struct transfer){from, to, from == &p->client ? &b->space->request_bytes : &b->space->reply_bytes};
    b->parts[b->count] = (struct ring_part){.fd = from->fd, .data = b->slots[b->count], .size = SLOT_BYTES};
    if (++b->count == SLOTS_MAX)
        pump_batch_run(b);
}

/* Turns the reads that have brought bytes into writes, and returns their number. */
static size_t receive(struct pump_batch *b)
{
    size_t kept = 0;

    ring_receive(b->ring, b->parts, b->count);
    for (size_t i = 0; i < b->count; i++) {
        const struct transfer t = b->transfers[i];
        const struct ring_part read = b->parts[i];

        if (read.done <= 0)
            continue;
        t.from->readable = read.done == SLOT_BYTES;
        *t.counter += (uint64_t)read.done;
        b->transfers[kept] = t;
        b->parts[kept++] = (struct ring_part){.fd = t.to->fd, .data = read.data, .size = (size_t)read.done};
    }
    return kept;
}

void pump_batch_run(struct pump_batch *b)
{
    size_t count;

    if (b == NULL)
        return;
    count = b->count >= SLOTS_MIN ? receive(b) : 0;
    b->count = 0;
    if (count > 0)
        ring_send(b->ring, b->parts, count);
    for (size_t i = 0; i < count; i++) {
        const struct ring_part *part = &b->parts[i];
        size_t sent = part->done > 0 ? (size_t)part->done : 0;

        pump_end_write(b->transfers[i].to, b->space, slice_of((const uint8_t *)part->data + sent, part->size - sent));
    }
}
