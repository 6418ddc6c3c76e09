/*
 * maxdata.h - a bound on the data set: how much there is, and what goes when it is too much.
 *
 * The data set is what clients have stored, in memory or not. It is weighed as it changes (weight.c); a thread evicts keys before the
 * bound is reached (evictor.c). Without a bound no total is kept.
 */
#ifndef CAIRN_ENGINE_SET_CACHE_MAXDATA_H
#define CAIRN_ENGINE_SET_CACHE_MAXDATA_H

#include <stdint.h>

#include "engine/set/object/usage.h"

struct set;

enum set_policy { /* as in the table of settings */
    SET_VOLATILE_LRU,
    SET_VOLATILE_LFU,
    SET_VOLATILE_RANDOM,
    SET_VOLATILE_TTL,
    SET_ALLKEYS_LRU,
    SET_ALLKEYS_LFU,
    SET_ALLKEYS_RANDOM,
    SET_NOEVICTION,
};

struct set_maxdata {
    uint64_t bytes; /* 0: no bound */
    enum set_policy policy;
    unsigned samples; /* 1 .. 64: the more, the better the choice and the more work it is */
    struct usage_pace pace;
};

/* Any thread, any time. */
void set_maxdata(struct set *s, const struct set_maxdata *options);

/* Whether there is too much data. For each command that adds some: without a bound it costs a branch. */
bool set_overfull(struct set *s);

/* Waits a while for the evictor, with no slot locked. */
void set_await_eviction(struct set *s);

/* Whether keys may go so that others can come; asked when the data set is too large. */
bool set_can_evict(struct set *s);

struct set_data {
    uint64_t bytes;
    uint64_t evicted; /* keys */
    bool weighed;     /* false: some of it is not in bytes yet */
};
void set_data(struct set *s, struct set_data *out);

/* How often a key is used (OBJECT FREQ); false: the policy does not count that. */
bool set_frequency(struct set *s, const struct obj *o, msec_t now_ms, unsigned *count);

#endif
