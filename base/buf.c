/*
 * buf.c - growth of owned bytes.
 */
#include "base/buf.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/spool.h"
#include "base/spool_medium.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { CAPACITY_MIN = 64, LARGE_BYTES = 16 << 20, PAGE_BYTES = 4096 };

static bool is_large(const struct buf *b)
{
    return b->place == BUF_COUNTED || b->place == BUF_SPOOLED;
}

static void release(struct buf *b)
{
    if (b->place == BUF_PLAIN)
        free(b->data);
    else if (is_large(b))
        spool_release(b);
    else
        spool_medium_release(b);
}

void buf_free(struct buf *b)
{
    release(b);
    *b = (struct buf){.numerous = b->numerous};
}

void buf_move(struct buf *b, uint8_t *data, size_t capacity, enum buf_place place)
{
    check(data != NULL && capacity >= b->size);
    if (b->size > 0)
        memcpy(data, b->data, b->size);
    release(b);
    b->data = data;
    b->capacity = capacity;
    b->place = (uint8_t)place;
}

bool buf_is_worth_keeping(const struct buf *b)
{
    return b->place == BUF_PLAIN || (b->place == BUF_MEDIUM && !spool_medium_is_crowded());
}

/* It grows by a share, so that growing costs no more than filling. */
static size_t capacity_for(const struct buf *b, size_t more)
{
    size_t need = b->size + more, capacity = need + (need < LARGE_BYTES ? need / 2 : need / 4);

    check(need >= more);
    return capacity < CAPACITY_MIN ? CAPACITY_MIN : capacity;
}

static void reallocate(struct buf *b, size_t capacity)
{
    b->data = xrealloc(b->data, capacity);
    b->capacity = capacity;
}

void buf_grow(struct buf *b, size_t more)
{
    size_t capacity = capacity_for(b, more);

    if (b->size + more >= SPOOL_LARGE_BYTES || is_large(b))
        spool_grow(b, b->size + more, capacity);
    else if (b->numerous && capacity > SPOOL_MEDIUM_BYTES)
        spool_medium_grow(b, b->size + more, capacity);
    else
        reallocate(b, capacity);
}

uint8_t *buf_reserve_resident(struct buf *b, size_t more)
{
    if (b->capacity - b->size < more && b->place == BUF_PLAIN)
        reallocate(b, capacity_for(b, more));
    return buf_reserve(b, more);
}

void buf_renew_resident(struct buf *b, size_t capacity)
{
    buf_free(b);
    reallocate(b, capacity);
}

uint8_t *buf_reserve_pages(struct buf *b, size_t more)
{
    volatile uint8_t *at = buf_reserve(b, more);

    if (buf_is_spooled(b))
        return b->data + b->size;
    for (size_t i = 0; i < more; i += PAGE_BYTES)
        at[i] = 0;
    if (more > 0)
        at[more - 1] = 0;
    return b->data + b->size;
}

void buf_append_str(struct buf *b, const char *text)
{
    buf_append(b, text, strlen(text));
}

void buf_append_format(struct buf *b, const char *format, ...)
{
    va_list args, again;
    int size;

    va_start(args, format);
    va_copy(again, args);
    size = vsnprintf(NULL, 0, format, args);
    va_end(args);
    check(size >= 0);
    vsnprintf((char *)buf_reserve(b, (size_t)size + 1), (size_t)size + 1, format, again);
    va_end(again);
    b->size += (size_t)size;
}

void buf_consume(struct buf *b, size_t count)
{
    check(count <= b->size);
    if (buf_is_spooled(b)) { /* the rest may fit into memory again */
        struct buf rest = {.numerous = b->numerous};

        buf_append(&rest, b->data + count, b->size - count);
        buf_free(b);
        *b = rest;
        return;
    }
    if (count < b->size)
        memmove(b->data, b->data + count, b->size - count);
    b->size -= count;
}
