/*
 * array.c - an array is the contents of a struct buf, which is stored in front of the first item.
 */
#include "base/array.h"

#include "base/buf.h"
#include "base/check.h"

_Static_assert(sizeof(struct buf) % _Alignof(max_align_t) == 0, "the items are aligned as malloc would align them");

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

void array_free(void *array)
{
    struct buf b = owner_of(array);

    buf_free(&b);
}
