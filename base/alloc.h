/*
 * alloc.h - allocations that end the process when memory is exhausted, and arrays that grow by doubling. Release them with free.
 *
 * Use buf.h or array.h instead if a client chooses the size, because those count against the memory bound.
 */
#ifndef CAIRN_BASE_ALLOC_H
#define CAIRN_BASE_ALLOC_H

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

static inline void *alloc_checked(void *memory, const char *file, int line)
{
    if (memory == NULL)
        check_failed(file, line, "out of memory");
    return memory;
}

#define xmalloc(bytes) alloc_checked(malloc(bytes), __FILE__, __LINE__)
#define xcalloc(count, item_bytes) alloc_checked(calloc(count, item_bytes), __FILE__, __LINE__)
#define xrealloc(memory, bytes) alloc_checked(realloc(memory, bytes), __FILE__, __LINE__)
#define xstrdup(text) ((char *)alloc_checked(strdup(text), __FILE__, __LINE__))

/* Makes room for items[count], and updates `items` and `capacity`. An array without a capacity gets room for `first` items. */
#define ALLOC_GROW(items, count, capacity, first)                                                                                          \
    do {                                                                                                                                   \
        if ((count) == (capacity)) {                                                                                                       \
            (capacity) = (capacity) != 0 ? 2 * (capacity) : (first);                                                                       \
            (items) = xrealloc(items, (capacity) * sizeof(typeof(*(items))));                                                              \
        }                                                                                                                                  \
    } while (0)

/* The same for an array that stores no capacity, and is full at each power of two. Only this macro may allocate such an array. */
#define ALLOC_GROW_BY_COUNT(items, count)                                                                                                  \
    do {                                                                                                                                   \
        if (((count) & ((count) - 1)) == 0)                                                                                                \
            (items) = xrealloc(items, ((count) != 0 ? 2 * (count) : 1) * sizeof(typeof(*(items))));                                        \
    } while (0)

#endif
