/*
 * locks.c - the slots' locks of a transaction: taken in ascending order, or found out on the way.
 *
 * (1) Whoever waits for a slot holds only lower ones, but for one transaction at a time, the owner of `roam`: it waits for any slot.
 *     While it does, everybody who waits with slots locked lets go of them (slot_lock_next).
 * (2) `roam` and `pass` are waited for with no slot locked. A transaction that needs one of them after it has changed something waits
 *     for PATIENCE_MS at most, because their owner may be waiting for its slots.
 * (3) Whoever keeps slots for long says so (txn_occupy). Clients do not wait for such a slot: txn_begin tells them. Other long
 *     holders are noticed by those who wait for them (long_hold.h).
 * (4) A thread whose transaction holds every slot may call what walks over slots: slot_visit then locks nothing.
 */
#include "engine/set/txn/txn_priv.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "engine/set/writer/transfer.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { ROAM_SPINS = 2000, PATIENCE_MS = 1000 };

static void slots_reserve(struct txn *t, size_t count)
{
    if (count <= t->locks.slot_capacity)
        return;
    t->locks.slot_capacity = count > 2 * t->locks.slot_capacity ? count : 2 * t->locks.slot_capacity;
    t->locks.slots = xrealloc(t->locks.slots, t->locks.slot_capacity * sizeof *t->locks.slots);
}

/* `pass` is held. */
static void stops_writer_set(struct txn *t, bool stops)
{
    t->locks.stops_writer = stops;
    atomic_store(&writer_of(t->set)->transfers.barred, stops);
}

/* With no slot locked. */
static void writer_stop(struct txn *t)
{
    pass_lock(t->set);
    stops_writer_set(t, true);
    transfers_complete(t->set, false);
}

static void writer_resume(struct txn *t)
{
    stops_writer_set(t, false);
    pass_unlock(t->set);
}

/* ---- In order ---- */

/* ERR_AGAIN: t->locks.blocked says for how long it has been occupied. ERR_BUSY: this thread may not wait. */
static enum err may_wait_for(struct txn *t, const atomic_uchar *occupied, const struct txn_options *options)
{
    t->locks.blocked = options->yields ? atomic_load_explicit(occupied, memory_order_relaxed) : 0;
    if (t->locks.blocked != 0)
        return ERR_AGAIN;
    return options->may_wait ? OK : ERR_BUSY;
}

/* With no slot locked. */
static enum err lock_alone(struct txn *t, pthread_mutex_t *lock, const atomic_uchar *occupied, const struct txn_options *options)
{
    if (lock_try(lock, options->may_wait ? 1 : LOCK_SPINS))
        return OK;
    do
        TRY(may_wait_for(t, occupied, options));
    while (!lock_for_a_moment(lock));
    return OK;
}

/* The same for a slot. Its holder may change meanwhile, so the wait is noted again and again. */
static enum err lock_slot_alone(struct txn *t, slot_t slot, const struct txn_options *options)
{
    for (;;) {
        TRY(may_wait_for(t, &txns_of(t->set)->occupied[slot], options));
        if (lock_table_lock_within(&t->set->locks, slot, LOCK_LOOK_MS))
            break;
        long_hold_note(t->set, slot);
    }
    long_hold_clear(t->set, slot);
    return OK;
}

/* The same for a slot that is held for long. Some clients do wait for it, because those that are held back may miss every gap. */
static enum err lock_long(struct txn *t, slot_t slot, const struct txn_options *options)
{
    struct set *s = t->set;
    bool is_crowded = options->yields && atomic_fetch_add(&s->long_holds.clients, 1) >= long_hold_waiters_max(s);
    enum err e = ERR_AGAIN;

    if (is_crowded || options->skips_long)
        t->locks.blocked = TXN_OCCUPIES;
    else
        e = lock_slot_alone(t, slot, options);
    if (options->yields)
        atomic_fetch_sub(&s->long_holds.clients, 1);
    return e;
}

/* Waits until that slot has been free, and lets the writer work meanwhile. */
static enum err await_long(struct txn *t, slot_t slot, const struct txn_options *options)
{
    if (options->stops_writer)
        writer_resume(t);
    TRY(lock_long(t, slot, options));
    lock_table_unlock(&t->set->locks, slot);
    if (options->stops_writer)
        writer_stop(t);
    return OK;
}

/* A first try has failed. Errors as in may_wait_for, and ERR_BUSY also asks the caller to let go of its other slots. */
static enum err lock_slowly(struct txn *t, slot_t slot, bool alone, bool gives_way, const struct txn_options *options)
{
    struct set *s = t->set;

    for (;;) {
        TRY(may_wait_for(t, &txns_of(s)->occupied[slot], options));
        if (gives_way && long_hold_is(s, slot))
            return alone ? lock_long(t, slot, options) : ERR_BUSY;
        if (!alone && atomic_load(&s->long_holds.roam_waits) > 0)
            return ERR_BUSY;
        if (lock_table_lock_within(&s->locks, slot, LOCK_LOOK_MS))
            break;
        long_hold_note(s, slot);
    }
    long_hold_clear(s, slot);
    return OK;
}

/* After an error no slot is locked. *rounds counts the long holds that it has waited for in that state. */
static enum err lock_all(struct txn *t, const slot_t *slots, size_t count, const struct txn_options *options, unsigned *rounds)
{
    struct set *s = t->set;

    for (size_t i = 0; i < count; i++) {
        slot_t slot;
        enum err e;

        if (__builtin_expect(count == SLOTS, 0) && (i = lock_table_lock_free_words(&s->locks, (unsigned)i)) == SLOTS)
            break;
        slot = slots[i];
        check(i == 0 || slots[i - 1] < slot);
        if (__builtin_expect(lock_table_spin(&s->locks, slot, options->may_wait ? 1 : LOCK_SPINS), 1))
            continue;
        if ((e = lock_slowly(t, slot, i == 0 && !options->stops_writer, *rounds < LONG_HOLD_ROUNDS, options)) == OK)
            continue;
        while (i-- > 0)
            lock_table_unlock(&s->locks, slots[i]);
        if (e == ERR_BUSY && long_hold_is(s, slot)) {
            TRY(await_long(t, slot, options));
            ++*rounds;
        }
        return e;
    }
    return OK;
}

enum err locks_take(struct txn *t, const slot_t *slots, size_t count, const struct txn_options *options)
{
    struct set *s = t->set;
    unsigned rounds = 0;
    enum err e;

    slots_reserve(t, options->all_slots ? SLOTS : count);
    if (__builtin_expect(options->all_slots, 0)) {
        for (count = 0; count < SLOTS; count++)
            t->locks.slots[count] = (slot_t)count;
        slots = t->locks.slots;
    }
    if (__builtin_expect(options->roams, 0)) {
        TRY(lock_alone(t, &txns_of(s)->roam, &txns_of(s)->roam_occupied, options));
        t->locks.roams = true;
    }
    if (__builtin_expect(options->stops_writer, 0)) {
        check(options->may_wait);
        writer_stop(t);
    }
    while (__builtin_expect((e = lock_all(t, slots, count, options, &rounds)) != OK, 0)) {
        if (e == ERR_AGAIN || !options->may_wait) {
            locks_release(t);
            return e;
        }
        if (options->yields) /* it looks again, for the slot may be occupied by then */
            clock_nap_ms(LOCK_LOOK_MS);
        else
            slot_lock_yield(s);
    }
    for (size_t i = 0; i < count; i++)
        t->locks.slots[i] = slots[i];
    t->locks.slot_count = count;
    if (__builtin_expect(count == SLOTS, 0))
        slot_hold_all(s);
    if (__builtin_expect(count == SLOTS && t->locks.stops_writer, 0)) /* those that were under way at the first call */
        transfers_complete(s, true);
    return OK;
}

static void release_all(struct txn *t)
{
    struct set *s = t->set;

    slot_hold_all(NULL);
    for (unsigned slot = 0; slot < SLOTS && atomic_load_explicit(&s->long_holds.awaited, memory_order_relaxed) != 0; slot++)
        long_hold_clear(s, (slot_t)slot);
    lock_table_unlock_all(&s->locks);
    t->locks.slot_count = 0;
}

void locks_release(struct txn *t)
{
    struct set *s = t->set;

    if (__builtin_expect(t->locks.occupies != 0, 0))
        txn_occupy(t, 0);
    if (__builtin_expect(t->locks.slot_count == SLOTS, 0))
        release_all(t);
    for (size_t i = t->locks.slot_count; i-- > 0;) {
        if (__builtin_expect(atomic_load_explicit(&s->long_holds.awaited, memory_order_relaxed) != 0, 0))
            long_hold_clear(s, t->locks.slots[i]);
        lock_table_unlock(&s->locks, t->locks.slots[i]);
    }
    t->locks.slot_count = 0;
    if (__builtin_expect(t->locks.stops_writer, 0))
        writer_resume(t);
    if (t->locks.roams)
        pthread_mutex_unlock(&txns_of(s)->roam);
    t->locks.roams = false;
}

/* ---- On the way ---- */

/* Takes a lock that stands above the slots in the lock order, although slots are locked. */
static enum err lock_out_of_order(const struct txn *t, pthread_mutex_t *lock)
{
    if (lock_try(lock, ROAM_SPINS))
        return OK;
    if (txn_can_restart(t))
        return ERR_BUSY;
    for (int waited_ms = 0; waited_ms < PATIENCE_MS; waited_ms += LOCK_LOOK_MS)
        if (lock_for_a_moment(lock))
            return OK;
    return ERR_AGAIN;
}

enum err txn_roam(struct txn *t)
{
    if (t->locks.roams)
        return OK;
    TRY(lock_out_of_order(t, &txns_of(t->set)->roam));
    t->locks.roams = true;
    if (t->locks.occupies != 0)
        txn_occupy(t, t->locks.occupies);
    return OK;
}

enum err txn_stop_writer(struct txn *t)
{
    if (t->locks.stops_writer)
        return OK;
    if (transfers_exist(t->set) && txn_can_restart(t)) /* they are completed with no slot locked */
        return ERR_BUSY;
    TRY(lock_out_of_order(t, &writer_of(t->set)->pass));
    stops_writer_set(t, true);
    return OK;
}

/* While the slot is occupied, so are ours: their clients are told why they wait. */
static void roam_wait(struct txn *t, slot_t slot)
{
    struct set *s = t->set;
    unsigned own = t->locks.occupies;

    permit_release(t); /* the slot's owner may be waiting for it */
    atomic_fetch_add(&s->long_holds.roam_waits, 1);
    while (!lock_table_lock_within(&s->locks, slot, LOCK_LOOK_MS)) {
        unsigned theirs = atomic_load_explicit(&txns_of(s)->occupied[slot], memory_order_relaxed);

        if (theirs > t->locks.occupies)
            txn_occupy(t, theirs);
        long_hold_note(s, slot);
    }
    long_hold_clear(s, slot);
    atomic_fetch_sub(&s->long_holds.roam_waits, 1);
    if (t->locks.occupies != own)
        txn_occupy(t, own);
}

/* The slot was just locked, and is the transaction's from now on. */
static void adopt(struct txn *t, slot_t slot)
{
    struct set *s = t->set;

    slots_reserve(t, t->locks.slot_count + 1);
    t->locks.slots[t->locks.slot_count++] = slot;
    if (t->locks.slot_count == SLOTS)
        slot_hold_all(s);
    if (t->locks.occupies != 0)
        atomic_store_explicit(&txns_of(s)->occupied[slot], (unsigned char)t->locks.occupies, memory_order_relaxed);
    if (atomic_load_explicit(&s->modes.still_count, memory_order_relaxed) > 0 &&
        atomic_load_explicit(&s->modes.still[slot], memory_order_relaxed))
        t->options.keep_expired = true;
    if (atomic_load_explicit(&s->modes.following, memory_order_relaxed)) /* a script that held no slot may have begun on a master */
        t->options.keep_expired = true;
}

enum err txn_cover(struct txn *t, slot_t slot)
{
    if (!lock_table_spin(&t->set->locks, slot, LOCK_SPINS)) {
        if (!t->locks.roams && txn_can_restart(t))
            return ERR_BUSY;
        TRY(txn_roam(t));
        roam_wait(t, slot);
    }
    adopt(t, slot);
    return OK;
}

/* Locks all slots that are not `ours` and returns SLOTS. Or returns one that is held for long, with none of them locked. */
static unsigned lock_others(struct set *s, const bool *ours)
{
    for (unsigned slot = 0; (slot = lock_table_lock_free_words(&s->locks, slot)) < SLOTS; slot++) {
        if (ours[slot] || slot_lock_soon(s, (slot_t)slot))
            continue;
        for (unsigned i = 0; i < slot; i++)
            if (!ours[i])
                lock_table_unlock(&s->locks, i);
        return slot;
    }
    return SLOTS;
}

/* All slots are locked now. The transaction's first slot keeps its place in the list, because its commands are counted there. */
static void adopt_all(struct txn *t)
{
    struct set *s = t->set;
    slot_t first = t->locks.slot_count > 0 ? t->locks.slots[0] : 0, *slots;

    slots_reserve(t, SLOTS);
    slots = t->locks.slots;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        slots[slot] = (slot_t)slot;
    slots[first] = 0;
    slots[0] = first;
    t->locks.slot_count = SLOTS;
    slot_hold_all(s);
    if (t->locks.occupies != 0)
        txn_occupy(t, t->locks.occupies);
    if (atomic_load(&s->modes.still_count) > 0 || atomic_load(&s->modes.following))
        t->options.keep_expired = true;
}

/* A script that loops may keep its slot for ever: the wait for it must not stop the clients of all other slots. */
enum err txn_cover_all(struct txn *t)
{
    bool ours[SLOTS] = {false};

    if (t->locks.slot_count == SLOTS)
        return OK;
    TRY(txn_roam(t));
    for (size_t i = 0; i < t->locks.slot_count; i++)
        ours[t->locks.slots[i]] = true;
    for (unsigned held; (held = lock_others(t->set, ours)) < SLOTS; ours[held] = true) {
        roam_wait(t, (slot_t)held);
        adopt(t, (slot_t)held);
    }
    adopt_all(t);
    return OK;
}

const slot_t *txn_slots(const struct txn *t, size_t *count)
{
    *count = t->locks.slot_count;
    return t->locks.slots;
}

/* ---- For long ---- */

void txn_occupy(struct txn *t, unsigned how)
{
    struct set *s = t->set;

    t->locks.occupies = how;
    for (size_t i = 0; i < t->locks.slot_count; i++)
        atomic_store_explicit(&txns_of(s)->occupied[t->locks.slots[i]], (unsigned char)how, memory_order_relaxed);
    if (t->locks.roams)
        atomic_store_explicit(&txns_of(s)->roam_occupied, (unsigned char)how, memory_order_relaxed);
}

unsigned txn_occupied(const struct txn *t)
{
    return t->locks.blocked;
}
