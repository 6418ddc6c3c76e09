/*
 * grow.h - arrays on the heap that double when they are full. Unlike those of base/array.h, they are never spooled to a file.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_GROW_H
#define CAIRN_ENGINE_SET_OBJECT_GROW_H

#include "base/alloc.h"

/* Makes room for one more item. An array without capacity gets room for `least` items. */
#define GROW(array, count, capacity, least)                                                                                                \
    do {                                                                                                                                   \
        if ((count) == (capacity)) {                                                                                                       \
            (capacity) = (capacity) != 0 ? (capacity) * 2 : (least);                                                                       \
            (array) = xrealloc((array), (capacity) * sizeof *(array));                                                                     \
        }                                                                                                                                  \
    } while (0)

#endif
