/*
 * lock_table.c - sleeps for a slot's lock and wakes its waiters. The bit set of a futex tells the locks of one word apart.
 *
 * (1) A thread sleeps only while both bits of its lock are set.
 * (2) Unlocking clears both bits and wakes one sleeper. That thread sets both again, whether it gets the lock or not, because there may
 *     be other sleepers. A thread whose wait has timed out was not woken, so it owes them nothing.
 */
#include "engine/set/slot/lock_table.h"

#include "base/clock.h"

#include <errno.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { ALL_HELD = (1 << LOCKS_PER_WORD) - 1 };

static uint32_t both_bits(unsigned slot)
{
    return (1u << LOCKS_PER_WORD | 1u) << slot % LOCKS_PER_WORD;
}

/* The deadline is a time of CLOCK_MONOTONIC, or NULL. Callers may be about to report errno, so it is preserved. */
static bool lock_until(struct lock_table *t, unsigned slot, const struct timespec *deadline)
{
    _Atomic uint32_t *word = lock_table_word(t, slot);
    uint32_t bits = both_bits(slot), before;
    int saved_errno = errno;

    while (((before = atomic_fetch_or_explicit(word, bits, memory_order_acquire)) & bits & ALL_HELD) != 0)
        if (syscall(SYS_futex, word, FUTEX_WAIT_BITSET_PRIVATE, before | bits, deadline, NULL, bits) != 0 && errno == ETIMEDOUT)
            break;
    errno = saved_errno;
    return (before & bits & ALL_HELD) == 0;
}

bool lock_table_lock_within(struct lock_table *t, unsigned slot, msec_t timeout_ms)
{
    int64_t us;

    if (lock_table_try(t, slot))
        return true;
    us = clock_us(CLOCK_MONOTONIC) + timeout_ms * 1000;
    return lock_until(t, slot, &(struct timespec){.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000});
}

void lock_table_lock(struct lock_table *t, unsigned slot)
{
    if (!lock_table_try(t, slot))
        (void)lock_until(t, slot, NULL);
}

/* Wakes one thread for each waiting bit among the bits that were cleared. */
static void wake(_Atomic uint32_t *word, uint32_t cleared)
{
    for (uint32_t waiting = cleared >> LOCKS_PER_WORD; waiting != 0; waiting &= waiting - 1)
        (void)syscall(SYS_futex, word, FUTEX_WAKE_BITSET_PRIVATE, 1, NULL, NULL, waiting & -waiting);
}

void lock_table_unlock(struct lock_table *t, unsigned slot)
{
    _Atomic uint32_t *word = lock_table_word(t, slot);

    wake(word, atomic_fetch_and_explicit(word, ~both_bits(slot), memory_order_release) & both_bits(slot));
}

unsigned lock_table_lock_free_words(struct lock_table *t, unsigned slot)
{
    uint32_t none = 0;

    while (slot % LOCKS_PER_WORD == 0 && slot < SLOTS && atomic_compare_exchange_strong(lock_table_word(t, slot), &none, ALL_HELD))
        slot += LOCKS_PER_WORD;
    return slot;
}

void lock_table_unlock_all(struct lock_table *t)
{
    for (unsigned i = SLOTS / LOCKS_PER_WORD; i-- > 0;)
        wake(&t->lines[i].word, atomic_exchange_explicit(&t->lines[i].word, 0, memory_order_release));
}
