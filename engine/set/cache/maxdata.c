/*
 * maxdata.c - the settings of the bound on the data set, and what others ask about it.
 */
#include "engine/set/cache/maxdata.h"
#include "engine/set/cache/cache.h"

#include "base/clock.h"
#include "base/thread.h"

enum { WAIT_MS_MAX = 1000, STEP_BITS = 16, STEP_MAX = 64 << 10 };

uint64_t data_bytes(struct set *s)
{
    int64_t bytes = atomic_load_explicit(&cache_of(s)->data_bytes, memory_order_relaxed);

    return bytes > 0 ? (uint64_t)bytes : 0;
}

struct usage_pace usage_pace_of(struct set *s)
{
    return (struct usage_pace){.log_factor = atomic_load_explicit(&cache_of(s)->maxdata.log_factor, memory_order_relaxed),
                               .decay_minutes = atomic_load_explicit(&cache_of(s)->maxdata.decay_minutes, memory_order_relaxed)};
}

void set_maxdata(struct set *s, const struct set_maxdata *options)
{
    struct maxdata *m = &cache_of(s)->maxdata;
    uint64_t step = options->bytes >> STEP_BITS;

    atomic_store(&m->step, step < STEP_MAX ? (int64_t)step : STEP_MAX);
    atomic_store(&m->policy, (unsigned)options->policy);
    atomic_store(&m->samples, options->samples);
    atomic_store(&m->log_factor, options->pace.log_factor);
    atomic_store(&m->decay_minutes, options->pace.decay_minutes);
    atomic_store(&m->counts_uses, options->policy == SET_VOLATILE_LFU || options->policy == SET_ALLKEYS_LFU);
    atomic_store(&m->barren, false);
    atomic_store(&m->bytes, options->bytes);
    atomic_store(&m->overfull, true); /* whoever asks finds out */
    background_wake(&m->evictor);
    maxdata_wake_writers(s);
}

bool set_overfull(struct set *s)
{
    struct maxdata *m = &cache_of(s)->maxdata;

    if (__builtin_expect(!atomic_load_explicit(&m->overfull, memory_order_relaxed), 1))
        return false;
    if (atomic_load(&m->bytes) != 0 && !atomic_load(&s->modes.following) && data_bytes(s) > atomic_load(&m->bytes))
        return true;
    atomic_store(&m->overfull, false);
    return false;
}

bool set_can_evict(struct set *s)
{
    return atomic_load(&cache_of(s)->maxdata.policy) != SET_NOEVICTION && !atomic_load(&cache_of(s)->maxdata.barren);
}

void set_await_eviction(struct set *s)
{
    struct maxdata *m = &cache_of(s)->maxdata;
    msec_t until_ms = clock_steady_ms() + WAIT_MS_MAX;

    pthread_mutex_lock(&m->lock);
    if (atomic_fetch_add(&m->waiting, 1) == 0)
        background_wake(&m->evictor);
    while (set_overfull(s) && set_can_evict(s) && thread_wait_until(&m->room, &m->lock, until_ms))
        continue;
    atomic_fetch_sub(&m->waiting, 1);
    pthread_mutex_unlock(&m->lock);
}

void maxdata_wake_writers(struct set *s)
{
    struct maxdata *m = &cache_of(s)->maxdata;

    if (atomic_load(&m->waiting) == 0)
        return;
    pthread_mutex_lock(&m->lock);
    pthread_cond_broadcast(&m->room);
    pthread_mutex_unlock(&m->lock);
}

void maxdata_pause(struct set *s, msec_t ms)
{
    if (!set_overfull(s) || !set_can_evict(s) || !set_may_remove_keys(s))
        (void)background_wait(&cache_of(s)->maxdata.evictor, ms);
}

void set_data(struct set *s, struct set_data *out)
{
    struct maxdata *m = &cache_of(s)->maxdata;
    bool weighed = atomic_load(&m->weighs) && !atomic_load(&m->unweighed); /* first, so that the bytes are not older than it */
    int64_t bytes = atomic_load(&cache_of(s)->data_bytes);

    bytes += account_totals(s).weight_delta;
    *out = (struct set_data){
        .bytes = atomic_load(&m->weighs) && bytes > 0 ? (uint64_t)bytes : 0, .evicted = atomic_load(&m->evicted), .weighed = weighed};
}

bool set_frequency(struct set *s, const struct obj *o, msec_t now_ms, unsigned *count)
{
    const struct usage_pace pace = usage_pace_of(s);

    *count = usage_count(o->usage, (uint32_t)(now_ms / 1000), &pace);
    return atomic_load(&cache_of(s)->maxdata.counts_uses);
}
