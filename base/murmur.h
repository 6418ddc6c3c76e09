/*
 * murmur.h - MurmurHash64A, which Redis' HyperLogLogs and RedisBloom's filters are defined by.
 */
#ifndef CAIRN_BASE_MURMUR_H
#define CAIRN_BASE_MURMUR_H

#include "base/slice.h"

static inline uint64_t murmur64(struct slice s, uint64_t seed)
{
    const uint64_t m = 0xc6a4a7935bd1e995;
    uint64_t h = seed ^ s.size * m, last = 0;
    size_t whole = s.size / 8 * 8;

    for (size_t i = 0; i < whole; i += 8) {
        uint64_t k;

        memcpy(&k, s.data + i, sizeof k);
        k *= m;
        k ^= k >> 47;
        h = (h ^ k * m) * m;
    }
    if (whole < s.size) {
        for (size_t i = s.size; i-- > whole;)
            last = last << 8 | s.data[i];
        h = (h ^ last) * m;
    }
    h = (h ^ h >> 47) * m;
    return h ^ h >> 47;
}

#endif
