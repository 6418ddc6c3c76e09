/*
 * recall.c - see recall.h.
 */
#include "engine/set/txn/recall.h"

#include "engine/set/set_priv.h"
#include "engine/set/txn/txn_priv.h"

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

/* These are the requests that can also be deferred for a permit. */
static bool can_run_again(const struct txn *t)
{
    return t->open && t->options.may_wait && t->options.permits.applies && !t->options.permits.runs_once && txn_can_restart(t);
}

enum err recall_check_final(struct txn *t)
{
    if (!atomic_load(&t->set->long_holds.recalls_all) || !txn_can_restart(t))
        return OK;
    t->recalled = true;
    return ERR_BUSY;
}

enum err recall_check(struct txn *t)
{
    const struct long_holds *h = &t->set->long_holds;

    if (!recall_is_on(t->set) || !can_run_again(t))
        return OK;
    TRY(recall_check_final(t));
    for (size_t i = 0; i < t->slot_count && !t->recalled && atomic_load(&h->awaited) != 0; i++)
        t->recalled = long_hold_is(t->set, t->slots[i]);
    return t->recalled ? ERR_BUSY : OK;
}

bool recall_has_stopped(const struct txn *t)
{
    return t->recalled;
}
