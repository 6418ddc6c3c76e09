/*
 * region.h - chooses a random part of the regions of memory, so that evicting everything in them empties whole pages (sweep.c).
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_REGION_H
#define CAIRN_ENGINE_SET_OBJECT_REGION_H

#include <stdint.h>

/* A choice is an odd number, or BY_CLOCK: every region is included, and what was used lately gets another round. */
enum { BY_CLOCK = 0 };

enum {
    REGION_BYTES = 256 << 10, /* many times the allocator's slabs, of which those at its edges stay in use */
    REGIONS_PART = 16,        /* pages are empty only when a revolution ends, so it must not take much */
};

static inline bool region_is_chosen(const void *address, uint64_t choice)
{
    return choice == BY_CLOCK || (uintptr_t)address / REGION_BYTES * choice < UINT64_MAX / REGIONS_PART; /* a multiplicative hash */
}

#endif
