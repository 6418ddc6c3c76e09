/*
 * lock_table.h - a mutex for each slot, packed so that all of them can be locked in a few microseconds.
 *
 * Sixteen locks share a word, and each word has a cache line of its own. A lock has two bits: bit n says that it is held, and bit 16 + n
 * that a thread may be sleeping for it. Like a default POSIX mutex, it is neither recursive nor fair. All zero is a table of free locks.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_LOCK_TABLE_H
#define CAIRN_ENGINE_SET_SLOT_LOCK_TABLE_H

#include "base/prefetch.h"
#include "base/spin.h"
#include "base/types.h"

#include <stdatomic.h>

enum { LOCKS_PER_WORD = 16 };

struct lock_table {
    struct {
        alignas(CACHE_LINE_BYTES) _Atomic uint32_t word;
    } lines[SLOTS / LOCKS_PER_WORD];
};

static inline _Atomic uint32_t *lock_table_word(struct lock_table *t, unsigned slot)
{
    return &t->lines[slot / LOCKS_PER_WORD].word;
}

/* The functions that return bool say whether the caller now holds the lock. */
static inline bool lock_table_try(struct lock_table *t, unsigned slot)
{
    uint32_t held = 1u << slot % LOCKS_PER_WORD;

    return (atomic_fetch_or_explicit(lock_table_word(t, slot), held, memory_order_acquire) & held) == 0;
}

static inline bool lock_table_spin(struct lock_table *t, unsigned slot, int tries)
{
    for (int i = 0; i < tries; i++) {
        if (lock_table_try(t, slot))
            return true;
        spin_pause();
    }
    return false;
}

bool lock_table_lock_within(struct lock_table *t, unsigned slot, msec_t timeout_ms);
void lock_table_lock(struct lock_table *t, unsigned slot);
void lock_table_unlock(struct lock_table *t, unsigned slot);

/*
 * A shortcut for a caller that locks all slots in ascending order. It locks whole words from `slot` on while they are free, and returns
 * the first slot that it has not locked, which may be `slot` itself or SLOTS.
 */
unsigned lock_table_lock_free_words(struct lock_table *t, unsigned slot);
void lock_table_unlock_all(struct lock_table *t); /* the caller holds every lock */

#endif
