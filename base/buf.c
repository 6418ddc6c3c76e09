/*
 * buf.c - growth of owned bytes.
 */
#include "base/buf.h"

#include "base/check.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { CAPACITY_MIN = 64, LARGE_BYTES = 16 << 20, PAGE_BYTES = 4096 };

void buf_free(struct buf *b)
{
    free(b->data);
    *b = (struct buf){0};
}

void buf_grow(struct buf *b, size_t more)
{
    size_t need = b->size + more;
    size_t capacity = need + (need < LARGE_BYTES ? need / 2 : need / 4); /* by a share: growing costs no more than filling */

    check(need >= more);
    if (capacity < CAPACITY_MIN)
        capacity = CAPACITY_MIN;
    b->data = realloc(b->data, capacity);
    check(b->data != NULL);
    b->capacity = capacity;
}

uint8_t *buf_reserve_pages(struct buf *b, size_t more)
{
    volatile uint8_t *at = buf_reserve(b, more);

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
    if (count < b->size)
        memmove(b->data, b->data + count, b->size - count);
    b->size -= count;
}
