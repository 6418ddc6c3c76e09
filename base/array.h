/*
 * array.h - realloc and free for arrays whose length a client chooses, such as the words of a request.
 *
 * A large array shares the spool's budget and may move to a file (spool.h), so go through it in order.
 */
#ifndef CAIRN_BASE_ARRAY_H
#define CAIRN_BASE_ARRAY_H

#include <stddef.h>

/* An array that is kept for reuse should be freed if it has more items than this, or it would keep a part of the budget. */
enum { ARRAY_KEPT_ITEMS_MAX = 16384 };

/* Gives the array room for `count` items and keeps its contents. `array` may be NULL. It never fails, and never shrinks the array. */
void *array_grow(void *array, size_t count, size_t item_bytes);

void array_free(void *array); /* accepts NULL */

#endif
