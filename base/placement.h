/*
 * placement.h - allocates and frees so that whole pages can become empty.
 *
 * The allocator puts blocks of a similar size into the same pages, and one block that stays keeps its page in use. Both functions take a
 * lock that malloc and free usually avoid. Any thread may call them.
 */
#ifndef CAIRN_BASE_PLACEMENT_H
#define CAIRN_BASE_PLACEMENT_H

#include <stddef.h>

/* A block that will outlive those around it, in pages that hold only such blocks. It is zeroed, and never NULL. bytes > 0. */
void *placement_lasting(size_t bytes);

/* Frees any block. Unlike free, it does not offer the place to the thread's next allocation. Accepts NULL. */
void placement_free(void *block);

#endif
