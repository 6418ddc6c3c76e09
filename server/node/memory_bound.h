/*
 * memory_bound.h - the most memory that the whole process should take for a given maxmemory, as docs/limits.md states it.
 */
#ifndef CAIRN_SERVER_NODE_MEMORY_BOUND_H
#define CAIRN_SERVER_NODE_MEMORY_BOUND_H

#include <stdint.h>

static inline uint64_t memory_bound(uint64_t maxmemory_bytes)
{
    return maxmemory_bytes + maxmemory_bytes / 4 + (40 << 20);
}

#endif
