/*
 * spool_queue.c - see spool_queue.h. A chunk never grows. A new one is about as large as the queue, so a short queue takes little memory.
 */
#include "base/spool_queue.h"

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/clamp.h"

#include <stdlib.h>

enum { CHUNK_BYTES_MIN = 256, CHUNK_BYTES_MAX = 256 << 10 };

struct spool_chunk {
    struct spool_chunk *next;
    struct buf bytes;
    size_t removed;
};

void spool_queue_fini(struct spool_queue *q)
{
    while (q->first != NULL)
        spool_queue_pop(q, spool_queue_front(q).size);
}

static void add_chunk(struct spool_queue *q, size_t record_size)
{
    struct spool_chunk *c = xcalloc(1, sizeof *c);
    size_t size = clamp_u64(q->bytes, CHUNK_BYTES_MIN, CHUNK_BYTES_MAX);

    c->bytes.numerous = true;
    (void)buf_reserve(&c->bytes, size > record_size ? size : record_size);
    *(q->last != NULL ? &q->last->next : &q->first) = c;
    q->last = c;
}

void *spool_queue_push(struct spool_queue *q, size_t size)
{
    struct buf *b;

    check(size > 0);
    if (q->last == NULL || q->last->bytes.capacity - q->last->bytes.size < size)
        add_chunk(q, size);
    b = &q->last->bytes;
    b->size += size;
    q->bytes += size;
    return b->data + b->size - size;
}

struct slice spool_queue_front(const struct spool_queue *q)
{
    const struct spool_chunk *c = q->first;

    return c != NULL ? slice_of(c->bytes.data + c->removed, c->bytes.size - c->removed) : (struct slice){0};
}

void spool_queue_pop(struct spool_queue *q, size_t size)
{
    struct spool_chunk *c = q->first;

    check(c != NULL && size <= c->bytes.size - c->removed);
    c->removed += size;
    q->bytes -= size;
    if (c->removed < c->bytes.size)
        return;
    q->first = c->next;
    if (q->first == NULL)
        q->last = NULL;
    buf_free(&c->bytes);
    free(c);
}
