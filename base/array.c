/*
 * array.c - an array is the contents of a struct buf, which is stored in front of the first item.
 */
#include "base/array.h"

#include "base/buf.h"
#include "base/check.h"

#include <stdlib.h>

enum { SORT_RUN_ITEMS = 32768 };

static_assert(sizeof(struct buf) % alignof(max_align_t) == 0, "the items are aligned as malloc would align them");

static struct buf owner_of(const void *array)
{
    struct buf b = {0};

    if (array != NULL)
        memcpy(&b, (const uint8_t *)array - sizeof b, sizeof b);
    return b;
}

static void *grow(struct buf b, size_t count, size_t item_bytes)
{
    size_t bytes;

    check(!__builtin_mul_overflow(count, item_bytes, &bytes) && !__builtin_add_overflow(bytes, sizeof b, &bytes));
    if (bytes > b.size) {
        (void)buf_reserve(&b, bytes - b.size);
        b.size = bytes;
        memcpy(b.data, &b, sizeof b);
    }
    return b.data + sizeof b;
}

void *array_grow(void *array, size_t count, size_t item_bytes)
{
    return grow(owner_of(array), count, item_bytes);
}

void *array_grow_numerous(void *array, size_t count, size_t item_bytes)
{
    struct buf b = owner_of(array);

    b.numerous = true;
    return grow(b, count, item_bytes);
}

bool array_is_worth_keeping(const void *array)
{
    struct buf b = owner_of(array);

    return buf_is_worth_keeping(&b);
}

/* Merges the sorted items before `middle` with those from there to `end`. */
static void merge(uint8_t *to, const uint8_t *middle, const uint8_t *end, size_t item_bytes, int (*compare)(const void *, const void *))
{
    struct buf left = {0};

    if (compare(middle - item_bytes, middle) <= 0)
        return;
    buf_append(&left, to, (size_t)(middle - to));
    for (size_t at = 0; at < left.size; to += item_bytes) {
        if (middle < end && compare(left.data + at, middle) > 0) {
            memcpy(to, middle, item_bytes);
            middle += item_bytes;
        } else {
            memcpy(to, left.data + at, item_bytes);
            at += item_bytes;
        }
    }
    buf_free(&left);
}

void array_sort(void *items, size_t count, size_t item_bytes, int (*compare)(const void *, const void *))
{
    uint8_t *all = items;

    for (size_t at = 0; at < count; at += SORT_RUN_ITEMS)
        qsort(all + at * item_bytes, count - at < SORT_RUN_ITEMS ? count - at : SORT_RUN_ITEMS, item_bytes, compare);
    for (size_t run = SORT_RUN_ITEMS; run < count; run *= 2)
        for (size_t at = 0; at + run < count; at += 2 * run) {
            size_t end = at + 2 * run < count ? at + 2 * run : count;

            merge(all + at * item_bytes, all + (at + run) * item_bytes, all + end * item_bytes, item_bytes, compare);
        }
}

int array_compare_u64(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

void array_free(void *array)
{
    struct buf b = owner_of(array);

    buf_free(&b);
}
