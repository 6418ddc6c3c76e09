/*
 * recall.c - see recall.h.
 */
#include "engine/set/txn/recall.h"

#include "engine/set/txn/txn_priv.h"

/* These are the requests that can also be deferred for a permit. */
static bool can_run_again(const struct txn *t)
{
    return t->open && t->options.may_wait && t->options.permits.applies && !t->options.permits.runs_once && txn_can_restart(t);
}

enum err recall_check_final(struct txn *t)
{
    if (!atomic_load(&t->set->long_holds.recalls_all) || !txn_can_restart(t))
        return OK;
    t->locks.recalled = true;
    return ERR_BUSY;
}

enum err recall_check(struct txn *t)
{
    const struct long_holds *h = &t->set->long_holds;

    if (atomic_load_explicit(&h->recalls, memory_order_relaxed) == 0 || !can_run_again(t))
        return OK;
    TRY(recall_check_final(t));
    for (size_t i = 0; i < t->locks.slot_count && !t->locks.recalled && atomic_load(&h->awaited) != 0; i++)
        t->locks.recalled = long_hold_is(t->set, t->locks.slots[i]);
    return t->locks.recalled ? ERR_BUSY : OK;
}

bool recall_has_stopped(const struct txn *t)
{
    return t->locks.recalled;
}
