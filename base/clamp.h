/*
 * clamp.h - keeps a number between two bounds.
 */
#ifndef CAIRN_BASE_CLAMP_H
#define CAIRN_BASE_CLAMP_H

#include <stdint.h>

static inline uint64_t clamp_u64(uint64_t value, uint64_t least, uint64_t most)
{
    return value < least ? least : value > most ? most : value;
}

#endif
