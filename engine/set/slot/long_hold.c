/*
 * long_hold.c - the times since which slots have been waited for. They are hints: a stale one only makes a thread give way needlessly.
 */
#include "engine/set/slot/long_hold.h"

#include "base/clock.h"
#include "engine/set/slot/shared.h"

enum { WAITING_PART = 4, WALK_LOOK_US = 500 };

void long_hold_note(struct set *s, slot_t slot)
{
    msec_t none = 0;

    if (atomic_compare_exchange_strong(&s->long_holds.awaited_ms[slot], &none, clock_steady_ms() | 1))
        atomic_fetch_add(&s->long_holds.awaited, 1);
}

void long_hold_clear(struct set *s, slot_t slot)
{
    struct long_holds *h = &s->long_holds;

    if (atomic_load(&h->awaited) != 0 && atomic_load(&h->awaited_ms[slot]) != 0 && atomic_exchange(&h->awaited_ms[slot], 0) != 0)
        atomic_fetch_sub(&h->awaited, 1);
}

bool long_hold_is(struct set *s, slot_t slot)
{
    msec_t since_ms = atomic_load(&s->long_holds.awaited_ms[slot]);

    return since_ms != 0 && clock_steady_ms() - since_ms >= LONG_HOLD_MS;
}

bool slot_lock_or_give_way(struct set *s, slot_t slot, bool gives_way)
{
    while (!slot_lock_soon(s, slot)) {
        long_hold_note(s, slot);
        if (gives_way && long_hold_is(s, slot))
            return false;
    }
    long_hold_clear(s, slot);
    return true;
}

slot_t slot_lock_any(struct set *s)
{
    slot_t slot = 0;

    while (!slot_lock_soon(s, slot))
        slot = (slot_t)((slot + 1) % SLOTS);
    return slot;
}

void long_hold_await(struct set *s, slot_t slot)
{
    (void)!slot_lock_or_give_way(s, slot, false);
    lock_table_unlock(&s->locks, slot);
}

void set_client_threads(struct set *s, unsigned count)
{
    atomic_store(&s->long_holds.threads, count);
}

unsigned long_hold_waiters_max(struct set *s)
{
    unsigned part = atomic_load(&s->long_holds.threads) / WAITING_PART;

    return part > 0 ? part : 1;
}

/* A walk cannot be given up half way. So their number is limited before it is known whether they will have to wait. */
bool set_walk_begin(struct set *s)
{
    struct long_holds *h = &s->long_holds;
    unsigned most = long_hold_waiters_max(s);

    while (atomic_load(&h->visitors) < most) {
        if (atomic_fetch_add(&h->walks, 1) < most + most / 2)
            return true;
        set_walk_end(s);
        clock_nap_us(WALK_LOOK_US);
    }
    return false;
}

void set_walk_end(struct set *s)
{
    atomic_fetch_sub(&s->long_holds.walks, 1);
}

void recall_begin(struct set *s)
{
    atomic_fetch_add(&s->long_holds.recalls, 1);
}

void recall_end(struct set *s)
{
    atomic_fetch_sub(&s->long_holds.recalls, 1);
}

void recall_for_good(struct set *s)
{
    atomic_store(&s->long_holds.recalls_all, true);
    recall_begin(s);
}

bool recall_is_on(struct set *s)
{
    return atomic_load_explicit(&s->long_holds.recalls, memory_order_relaxed) != 0;
}
