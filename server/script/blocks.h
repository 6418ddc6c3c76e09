/*
 * blocks.h - small blocks of memory that an interpreter has freed, kept for its next allocations.
 *
 * Even a short script makes and drops several tables and strings. Lua passes the size of each block that it frees, so a list for each
 * size class is all that is needed. Each block still comes from malloc, so what does not fit into the cache is simply freed.
 */
#ifndef CAIRN_SERVER_SCRIPT_BLOCKS_H
#define CAIRN_SERVER_SCRIPT_BLOCKS_H

#include <stdlib.h>

enum {
    BLOCK_BYTES_MAX = 128,
#ifdef __SANITIZE_ADDRESS__ /* the sanitizer must see the exact size of each block, and every use of a freed one */
    BLOCK_STEP_BYTES = 1,
    BLOCKS_KEPT_MAX = 0,
#else
    BLOCK_STEP_BYTES = 16,
    BLOCKS_KEPT_MAX = 2048, /* about what one cycle of the collector frees between short scripts */
#endif
};

struct block_link {
    struct block_link *next;
};

/* A zeroed struct is empty. */
struct blocks {
    struct block_link *lists[BLOCK_BYTES_MAX / BLOCK_STEP_BYTES];
    int count;
};

/* The size to ask malloc for, so that the block can later serve any size of its class. */
static inline size_t blocks_round(size_t size)
{
    return size <= BLOCK_BYTES_MAX ? (size + BLOCK_STEP_BYTES - 1) & ~(size_t)(BLOCK_STEP_BYTES - 1) : size;
}

/* Returns a kept block for this size, which is not 0, or NULL if there is none. */
static inline void *blocks_take(struct blocks *b, size_t size)
{
    struct block_link *block = size <= BLOCK_BYTES_MAX ? b->lists[(size - 1) / BLOCK_STEP_BYTES] : NULL;

    if (block != NULL) {
        b->lists[(size - 1) / BLOCK_STEP_BYTES] = block->next;
        b->count--;
        __builtin_prefetch(block->next);
    }
    return block;
}

/* Keeps or frees a block of blocks_round(size) bytes. */
static inline void blocks_release(struct blocks *b, void *memory, size_t size)
{
    struct block_link *block = memory;

    if (size > BLOCK_BYTES_MAX || b->count == BLOCKS_KEPT_MAX) {
        free(block);
        return;
    }
    block->next = b->lists[(size - 1) / BLOCK_STEP_BYTES];
    b->lists[(size - 1) / BLOCK_STEP_BYTES] = block;
    b->count++;
}

/* Frees all kept blocks. */
static inline void blocks_clear(struct blocks *b)
{
    for (size_t size = BLOCK_STEP_BYTES; size <= BLOCK_BYTES_MAX; size += BLOCK_STEP_BYTES)
        for (void *block; (block = blocks_take(b, size)) != NULL;)
            free(block);
}

#endif
