/*
 * siphash.c - the algorithm of Aumasson and Bernstein, for little-endian machines.
 */
#include "base/siphash.h"

#include <string.h>

struct state {
    uint64_t a, b, c, d;
};

static inline uint64_t rotate(uint64_t word, unsigned bits)
{
    return word << bits | word >> (64 - bits);
}

static inline void mix(struct state *s, int rounds)
{
    for (int i = 0; i < rounds; i++) {
        s->a += s->b;
        s->c += s->d;
        s->b = rotate(s->b, 13) ^ s->a;
        s->d = rotate(s->d, 16) ^ s->c;
        s->a = rotate(s->a, 32) + s->d;
        s->c += s->b;
        s->b = rotate(s->b, 17) ^ s->c;
        s->d = rotate(s->d, 21) ^ s->a;
        s->c = rotate(s->c, 32);
    }
}

static inline void absorb(struct state *s, uint64_t word)
{
    s->d ^= word;
    mix(s, 2);
    s->a ^= word;
}

static inline uint64_t squeeze(struct state *s)
{
    mix(s, 4);
    return s->a ^ s->b ^ s->c ^ s->d;
}

struct siphash siphash_of(const struct siphash *secret, struct slice bytes)
{
    struct state s = {secret->low ^ UINT64_C(0x736f6d6570736575), secret->high ^ UINT64_C(0x646f72616e646f6d) ^ 0xee,
                      secret->low ^ UINT64_C(0x6c7967656e657261), secret->high ^ UINT64_C(0x7465646279746573)};
    uint64_t last = (uint64_t)bytes.size << 56;
    struct siphash out;
    size_t at = 0;

    for (uint64_t word; at + sizeof word <= bytes.size; at += sizeof word) {
        memcpy(&word, bytes.data + at, sizeof word);
        absorb(&s, word);
    }
    for (unsigned shift = 0; at < bytes.size; at++, shift += 8)
        last |= (uint64_t)bytes.data[at] << shift;
    absorb(&s, last);
    s.c ^= 0xee;
    out.low = squeeze(&s);
    s.b ^= 0xdd;
    out.high = squeeze(&s);
    return out;
}
