/*
 * scan_buffers.c - one buffer for each sequence of adjacent reads.
 *
 * A walk merges several files, and reads each of them in order. The first read of a sequence takes only what was asked for, so a seek
 * costs no more than without buffers. Each refill then reads GROWTH times as much as the previous one, up to an equal share of the walk's
 * memory: level 0 may have a hundred files when compaction is behind. Walks that run at the same time divide that memory among them.
 *
 * RocksDB does not report that a walk has left a file. So a buffer is freed once the walk has read IDLE_BYTES without using it.
 */
#include "engine/store/rocksdb/scan_buffers.h"

#include "base/alloc.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

enum { BUFFERS_MAX = 256, BUFFER_BYTES_MAX = 1 << 20, GROWTH = 4, IDLE_BYTES = 4 << 20 };

struct buffer {
    uint64_t file_id, offset;
    uint64_t used_at; /* served_bytes after its last read */
    size_t size;
    uint8_t *bytes;
};

struct scan_buffers {
    uint64_t served_bytes;
    size_t bytes_max, count;
    struct buffer *buffers;
};

static atomic_size_t walks; /* of the whole process */

struct scan_buffers *scan_buffers_new(size_t bytes_max)
{
    struct scan_buffers *s = xcalloc(1, sizeof *s);

    s->bytes_max = bytes_max;
    atomic_fetch_add(&walks, 1);
    return s;
}

void scan_buffers_free(struct scan_buffers *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < s->count; i++)
        free(s->buffers[i].bytes);
    free(s->buffers);
    free(s);
    atomic_fetch_sub(&walks, 1);
}

/* Frees the idle buffers, and the least recently used one if there is no room for another. */
static void make_room(struct scan_buffers *s)
{
    uint64_t oldest = UINT64_MAX;
    size_t kept = 0;

    for (size_t i = 0; s->count == BUFFERS_MAX && i < s->count; i++)
        oldest = s->buffers[i].used_at < oldest ? s->buffers[i].used_at : oldest;
    for (size_t i = 0; i < s->count; i++) {
        if (s->buffers[i].used_at == oldest || s->served_bytes - s->buffers[i].used_at > IDLE_BYTES)
            free(s->buffers[i].bytes);
        else
            s->buffers[kept++] = s->buffers[i];
    }
    s->count = kept;
}

/* Returns the buffer that contains the offset or ends there, or a new and empty one. */
static struct buffer *buffer_for(struct scan_buffers *s, uint64_t file_id, uint64_t offset)
{
    struct buffer *b;

    for (size_t i = 0; i < s->count; i++) {
        b = &s->buffers[i];
        if (b->file_id == file_id && offset >= b->offset && offset <= b->offset + b->size)
            return b;
    }
    make_room(s);
    b = xrealloc(s->buffers, (s->count + 1) * sizeof *b);
    s->buffers = b;
    b[s->count] = (struct buffer){.file_id = file_id, .offset = offset};
    return &b[s->count++];
}

/* Returns whether the buffer now holds at least `size` bytes from the offset on. */
static bool refill(const struct scan_buffers *s, struct buffer *b, struct table_file *f, uint64_t offset, size_t size)
{
    size_t part = s->bytes_max / atomic_load(&walks) / s->count, share = part < BUFFER_BYTES_MAX ? part : BUFFER_BYTES_MAX;
    size_t grown = b->size < share / GROWTH ? b->size * GROWTH : share, wanted = grown > size ? grown : size;
    ssize_t got;

    if (b->bytes == NULL || wanted != b->size) {
        free(b->bytes);
        b->bytes = xmalloc(wanted);
    }
    got = table_file_read(f, offset, wanted, b->bytes);
    b->offset = offset;
    b->size = got > 0 ? (size_t)got : 0;
    return b->size >= size;
}

ssize_t scan_buffers_read(struct scan_buffers *s, struct table_file *f, uint64_t offset, size_t size, void *to)
{
    struct buffer *b;

    if (size == 0 || size > BUFFER_BYTES_MAX / GROWTH) /* a large block gains nothing from a copy */
        return table_file_read(f, offset, size, to);
    b = buffer_for(s, table_file_id(f), offset);
    s->served_bytes += size;
    b->used_at = s->served_bytes;
    if ((b->bytes == NULL || offset + size > b->offset + b->size) && !refill(s, b, f, offset, size))
        return table_file_read(f, offset, size, to); /* a bad sector further on must not fail this block */
    memcpy(to, b->bytes + (offset - b->offset), size);
    return (ssize_t)size;
}
