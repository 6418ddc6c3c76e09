/*
 * buf.h - an owned, growing run of bytes.
 *
 * A zeroed buf is empty and valid. Memory exhaustion aborts (as in Redis): no append fails.
 * A large buf may move to a file (spool.h), so release it with buf_free only, and go through a large one in order.
 */
#ifndef CAIRN_BASE_BUF_H
#define CAIRN_BASE_BUF_H

#include "base/slice.h"

enum { BUF_SMALL_BYTES = 128 << 10 };

enum buf_place {
    BUF_PLAIN,   /* in memory */
    BUF_COUNTED, /* in memory, and part of the spool's budget */
    BUF_SPOOLED, /* a mapping of a file */
    BUF_MEDIUM,  /* in memory, and part of the budget of medium buffers (spool_medium.h) */
    BUF_IN_SLAB, /* a medium one in a file that it shares with others */
};

struct buf {
    uint8_t *data;
    size_t size;     /* bytes in use */
    size_t capacity; /* bytes allocated */
    uint8_t place;   /* enum buf_place */
    bool starved;    /* it fits neither the memory nor the disk: its owner should give it up if it can */
    bool numerous;   /* set by the owner: every client may have one, so it may move to a file long before it is large */
};

void buf_free(struct buf *b); /* leaves an empty, valid buf, which is still numerous if it was */

void buf_grow(struct buf *b, size_t more); /* for buf_reserve */

/* For the spool: copies the content to `data`, which the buffer then owns, and releases what it had before. */
void buf_move(struct buf *b, uint8_t *data, size_t capacity, enum buf_place place);

/* Room for at least `more` bytes behind the end; returns where they go. The size is not changed. */
static inline uint8_t *buf_reserve(struct buf *b, size_t more)
{
    if (__builtin_expect(b->capacity - b->size < more, 0))
        buf_grow(b, more);
    return b->data + b->size;
}

/* The same, and the system has given the memory: filling it waits for no page. For large texts that are filled under a lock. */
uint8_t *buf_reserve_pages(struct buf *b, size_t more);

/* The same for a buffer whose owner bounds it, and which must stay in memory. Use it for all growth of that buffer. */
uint8_t *buf_reserve_resident(struct buf *b, size_t more);

/* Frees the content, and allocates exactly this capacity, which must not be 0. That memory is not spooled. */
void buf_renew_resident(struct buf *b, size_t capacity);

static inline bool buf_is_spooled(const struct buf *b)
{
    return b->place == BUF_SPOOLED;
}

static inline void buf_clear(struct buf *b)
{
    b->size = 0;
}

/* Whether an empty buffer may be kept for reuse, because it holds no file and no memory that others lack. */
bool buf_is_worth_keeping(const struct buf *b);

/* Empties a buffer that is kept for reuse. One that is not worth keeping gives its memory or its file back. */
static inline void buf_reset(struct buf *b)
{
    if (__builtin_expect(b->place != BUF_PLAIN, 0) && !buf_is_worth_keeping(b))
        buf_free(b);
    b->size = 0;
}

/* The same for a buffer that each of many threads keeps. It also gives back what only a long value has needed. */
static inline void buf_reset_small(struct buf *b)
{
    if (__builtin_expect(b->capacity > BUF_SMALL_BYTES, 0))
        buf_free(b);
    buf_reset(b);
}

static inline struct slice buf_slice(const struct buf *b)
{
    return (struct slice){b->data, b->size};
}

static inline void buf_append(struct buf *b, const void *data, size_t size)
{
    if (size == 0)
        return;
    memcpy(buf_reserve(b, size), data, size);
    b->size += size;
}

static inline void buf_append_slice(struct buf *b, struct slice s)
{
    buf_append(b, s.data, s.size);
}

static inline void buf_append_byte(struct buf *b, uint8_t byte)
{
    buf_append(b, &byte, 1);
}

void buf_append_str(struct buf *b, const char *text);
void buf_append_format(struct buf *b, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Removes the first `count` bytes; the rest moves to the front, or to another place. */
void buf_consume(struct buf *b, size_t count);

#endif
