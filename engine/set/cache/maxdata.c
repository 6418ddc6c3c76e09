/*
 * maxdata.c - the settings of the bound on the data set, and what others ask about it.
 */
#include "engine/set/cache/maxdata.h"
#include "engine/set/set_priv.h"

#include "base/clock.h"
#include "base/thread.h"
#include "engine/set/txn/txn_priv.h"

enum { WAIT_MS_MAX = 1000, STEP_BITS = 16, STEP_MAX = 64 << 10 };

uint64_t data_bytes(struct set *s)
{
    int64_t bytes = atomic_load_explicit(&s->data_bytes, memory_order_relaxed);

    return bytes > 0 ? (uint64_t)bytes : 0;
}

struct usage_pace usage_pace_of(struct set *s)
{
    return (struct usage_pace){.log_factor = atomic_load_explicit(&s->maxdata.log_factor, memory_order_relaxed),
                               .decay_minutes = atomic_load_explicit(&s->maxdata.decay_minutes, memory_order_relaxed)};
}

void set_maxdata(struct set *s, const struct set_maxdata *options)
{
    uint64_t step = options->bytes >> STEP_BITS;

    atomic_store(&s->maxdata.step, step < STEP_MAX ? (int64_t)step : STEP_MAX);
    atomic_store(&s->maxdata.policy, (unsigned)options->policy);
    atomic_store(&s->maxdata.samples, options->samples);
    atomic_store(&s->maxdata.log_factor, options->pace.log_factor);
    atomic_store(&s->maxdata.decay_minutes, options->pace.decay_minutes);
    atomic_store(&s->counts_uses, options->policy == SET_VOLATILE_LFU || options->policy == SET_ALLKEYS_LFU);
    atomic_store(&s->maxdata.barren, false);
    atomic_store(&s->maxdata.bytes, options->bytes);
    atomic_store(&s->maxdata.overfull, true); /* whoever asks finds out */
    pthread_cond_broadcast(&s->rested);
    maxdata_wake_writers(s);
}

bool set_overfull(struct set *s)
{
    if (__builtin_expect(!atomic_load_explicit(&s->maxdata.overfull, memory_order_relaxed), 1))
        return false;
    if (atomic_load(&s->maxdata.bytes) != 0 && !atomic_load(&s->following) && data_bytes(s) > atomic_load(&s->maxdata.bytes))
        return true;
    atomic_store(&s->maxdata.overfull, false);
    return false;
}

bool set_can_evict(struct set *s)
{
    return atomic_load(&s->maxdata.policy) != SET_NOEVICTION && !atomic_load(&s->maxdata.barren);
}

void set_await_eviction(struct set *s)
{
    msec_t until_ms = clock_steady_ms() + WAIT_MS_MAX;

    pthread_mutex_lock(&s->maxdata.lock);
    if (atomic_fetch_add(&s->maxdata.waiting, 1) == 0)
        pthread_cond_signal(&s->maxdata.wanted);
    while (set_overfull(s) && set_can_evict(s) && thread_wait_until(&s->maxdata.room, &s->maxdata.lock, until_ms))
        continue;
    atomic_fetch_sub(&s->maxdata.waiting, 1);
    pthread_mutex_unlock(&s->maxdata.lock);
}

void maxdata_wake_writers(struct set *s)
{
    if (atomic_load(&s->maxdata.waiting) == 0)
        return;
    pthread_mutex_lock(&s->maxdata.lock);
    pthread_cond_broadcast(&s->maxdata.room);
    pthread_mutex_unlock(&s->maxdata.lock);
}

void maxdata_pause(struct set *s, msec_t ms)
{
    pthread_mutex_lock(&s->maxdata.lock);
    if (!set_overfull(s) || !set_can_evict(s) || !set_may_remove_keys(s))
        (void)thread_wait_until(&s->maxdata.wanted, &s->maxdata.lock, clock_steady_ms() + ms);
    pthread_mutex_unlock(&s->maxdata.lock);
}

void set_data(struct set *s, struct set_data *out)
{
    bool weighed = atomic_load(&s->weighs) && !atomic_load(&s->maxdata.unweighed); /* first, so that the bytes are not older than it */
    int64_t bytes = atomic_load(&s->data_bytes);

    pthread_mutex_lock(&s->threads_lock);
    for (struct txn *t = s->threads; t != NULL; t = t->next_thread)
        bytes += atomic_load_explicit(&t->weight_delta, memory_order_relaxed);
    pthread_mutex_unlock(&s->threads_lock);
    *out = (struct set_data){.bytes = atomic_load(&s->weighs) && bytes > 0 ? (uint64_t)bytes : 0,
                             .evicted = atomic_load(&s->maxdata.evicted),
                             .weighed = weighed};
}

bool set_frequency(struct set *s, const struct obj *o, msec_t now_ms, unsigned *count)
{
    const struct usage_pace pace = usage_pace_of(s);

    *count = usage_count(o->usage, (uint32_t)(now_ms / 1000), &pace);
    return atomic_load(&s->counts_uses);
}
