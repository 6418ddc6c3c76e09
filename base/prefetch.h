/*
 * prefetch.h - asks the processor for memory that will be used soon. A hint: the address need not be valid.
 */
#ifndef CAIRN_BASE_PREFETCH_H
#define CAIRN_BASE_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

enum { CACHE_LINE_BYTES = 64 };

static inline void prefetch_bytes(const void *data, size_t size)
{
    uintptr_t end = (uintptr_t)data + size;

    for (uintptr_t at = (uintptr_t)data & ~(uintptr_t)(CACHE_LINE_BYTES - 1); at < end; at += CACHE_LINE_BYTES) {
        __builtin_prefetch((const void *)at);
        __asm__ volatile(""); /* or GCC drops loops and functions that do nothing else */
    }
}

#endif
