/*
 * siphash.h - SipHash-2-4 with a result of 128 bits: a hash for which nobody can construct collisions without knowing its secret key.
 */
#ifndef CAIRN_BASE_SIPHASH_H
#define CAIRN_BASE_SIPHASH_H

#include "base/slice.h"

#include <stdint.h>

/* 16 bytes as two little-endian words: a secret key, or a result. */
struct siphash {
    uint64_t low, high;
};

struct siphash siphash_of(const struct siphash *secret, struct slice bytes);

#endif
