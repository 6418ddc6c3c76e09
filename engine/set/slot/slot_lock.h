/*
 * slot_lock.h - ways to lock a slot without a transaction. txn/locks.c has the rules that keep them from deadlocking.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_SLOT_LOCK_H
#define CAIRN_ENGINE_SET_SLOT_SLOT_LOCK_H

#include "base/err.h"
#include "base/spin.h"
#include "base/types.h"

#include <pthread.h>

struct set;

enum { LOCK_SPINS = 200, LOCK_LOOK_MS = 1 };

static inline bool lock_try(pthread_mutex_t *lock, int spins)
{
    for (int i = 0; i < spins; i++) {
        if (pthread_mutex_trylock(lock) == 0)
            return true;
        spin_pause();
    }
    return false;
}

bool lock_for_a_moment(pthread_mutex_t *lock); /* false after LOCK_LOOK_MS */

/* The deadline, so many milliseconds from now, for the timed locks of POSIX. */
struct timespec lock_deadline(msec_t ms);

/* Locks a slot after others that the caller holds. False: let go of them all, call slot_lock_yield, and begin anew. */
bool slot_lock_next(struct set *s, slot_t slot);
void slot_lock_yield(struct set *s);
bool slot_lock_soon(struct set *s, slot_t slot); /* false after a millisecond */

/* Lock and unlock one slot, for code that a transaction with all slots may call as well. */
void slot_visit(struct set *s, slot_t slot);
bool slot_visit_within(struct set *s, slot_t slot, msec_t patience_ms) WARN_UNUSED; /* false: it is still locked by another */
void slot_leave(struct set *s, slot_t slot);

/* Declares that this thread holds all slots of the set, so that slot_visit locks nothing. NULL ends that. */
void slot_hold_all(const struct set *s);

#endif
