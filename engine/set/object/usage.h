/*
 * usage.h - when a key was last used, and how often: 24 bits of seconds over 8 bits of a count.
 *
 * The seconds go round every half year. The count is Redis' LFU counter: the more it has, the rarer it grows, and it falls with the
 * minutes without a use. Only an LFU policy lets it grow.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_USAGE_H
#define CAIRN_ENGINE_SET_OBJECT_USAGE_H

#include "base/rng.h"
#include "engine/set/object/obj.h"

enum {
    USAGE_NEW = 5, /* the count of a new key: it is not the first to go */
    USAGE_SECONDS = 0xffffff,
    USAGE_AHEAD_S = 86400, /* a clock may be set back that far */
};

struct usage_pace {
    unsigned log_factor;    /* the higher, the more uses a step of the count takes */
    unsigned decay_minutes; /* for each of these without a use the count loses one; 0: never */
};

static inline uint32_t usage_of(uint32_t now_s, uint32_t count)
{
    return now_s << 8 | count;
}

/* As a dump has it; -1: it does not say. */
static inline uint32_t usage_given(uint32_t now_s, int64_t idle_s, int64_t count)
{
    const int64_t most = USAGE_SECONDS - USAGE_AHEAD_S;

    return usage_of(now_s - (uint32_t)(idle_s < 0 ? 0 : idle_s < most ? idle_s : most), count < 0 ? USAGE_NEW : (uint32_t)count & 0xff);
}

/* Whether a was last used in an earlier second than b. */
static inline bool usage_is_before(uint32_t a, uint32_t b)
{
    return (((a >> 8) - (b >> 8)) & USAGE_SECONDS) > USAGE_SECONDS / 2;
}

/* Seconds since the last use. */
static inline uint32_t usage_idle_s(uint32_t usage, uint32_t now_s)
{
    uint32_t idle_s = (now_s - (usage >> 8)) & USAGE_SECONDS;

    return idle_s > USAGE_SECONDS - USAGE_AHEAD_S ? 0 : idle_s;
}

static inline uint32_t usage_count(uint32_t usage, uint32_t now_s, const struct usage_pace *pace)
{
    uint32_t count = usage & 0xff, minutes = now_s / 60 - (now_s - usage_idle_s(usage, now_s)) / 60;
    uint32_t lost = pace->decay_minutes != 0 ? minutes / pace->decay_minutes : 0;

    return count > lost ? count - lost : 0;
}

/* One more use. */
static inline uint32_t usage_add(uint32_t usage, uint32_t now_s, const struct usage_pace *pace, struct rng *rng)
{
    uint32_t count = usage_count(usage, now_s, pace), steps = count > USAGE_NEW ? count - USAGE_NEW : 0;

    if (count < 255 && rng_below(rng, (uint64_t)steps * pace->log_factor + 1) == 0)
        count++;
    return usage_of(now_s, count);
}

#endif
