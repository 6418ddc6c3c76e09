/*
 * slot_lock.c - waits for the lock of a slot: first by spinning, then for a millisecond at a time.
 */
#include "engine/set/slot/slot_lock.h"

#include "base/clock.h"
#include "engine/set/slot/shared.h"

static thread_local const struct set *held_whole; /* this thread's transaction holds all its slots */

struct timespec lock_deadline(msec_t ms)
{
    int64_t us = clock_us(CLOCK_REALTIME) + ms * 1000;

    return (struct timespec){.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000};
}

bool lock_for_a_moment(pthread_mutex_t *lock)
{
    const struct timespec until = lock_deadline(LOCK_LOOK_MS);

    return pthread_mutex_timedlock(lock, &until) == 0;
}

bool slot_lock_soon(struct set *s, slot_t slot)
{
    return lock_table_spin(&s->locks, slot, LOCK_SPINS) || lock_table_lock_within(&s->locks, slot, LOCK_LOOK_MS);
}

bool slot_lock_next(struct set *s, slot_t slot)
{
    while (!slot_lock_soon(s, slot))
        if (atomic_load(&s->long_holds.roam_waits) > 0)
            return false;
    return true;
}

void slot_lock_yield(struct set *s)
{
    while (atomic_load(&s->long_holds.roam_waits) > 0)
        clock_nap_ms(LOCK_LOOK_MS);
}

void slot_visit(struct set *s, slot_t slot)
{
    if (held_whole == s || lock_table_spin(&s->locks, slot, LOCK_SPINS))
        return;
    if (long_hold_is(s, slot) || !lock_table_lock_within(&s->locks, slot, LOCK_LOOK_MS)) {
        long_hold_note(s, slot);
        atomic_fetch_add(&s->long_holds.visitors, 1);
        lock_table_lock(&s->locks, slot);
        atomic_fetch_sub(&s->long_holds.visitors, 1);
        long_hold_clear(s, slot);
    }
}

bool slot_visit_within(struct set *s, slot_t slot, msec_t patience_ms)
{
    for (msec_t waited_ms = 0; held_whole != s && !slot_lock_soon(s, slot); waited_ms += LOCK_LOOK_MS)
        if (waited_ms >= patience_ms)
            return false;
    return true;
}

void slot_leave(struct set *s, slot_t slot)
{
    if (held_whole != s)
        lock_table_unlock(&s->locks, slot);
}

void slot_hold_all(const struct set *s)
{
    held_whole = s;
}
