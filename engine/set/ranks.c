/*
 * ranks.c - sorted sets in order from memory: walks by score, ranks, members by rank.
 *
 * The order is made when it is first asked for, in O(n log n), and kept up with every change from then on, until its
 * memory is needed. It needs all members in memory: a set that has grown up there has them; of another they are fetched
 * when a rank is asked for, which would have to walk them all anyway. What would not fit the budget is left to the store.
 */
#include "engine/set/set_priv.h"

#include "base/check.h"
#include "base/hash.h"

enum {
    SMALL = 4096,       /* a larger set keeps no client waiting while its order is made */
    FETCH_MAX = 32768,  /* elements that are kept because somebody has read all of them */
    MEMBER_BYTES = 128, /* about, in memory */
};

static bool fits(struct txn *t, uint64_t more)
{
    int64_t budget = (int64_t)atomic_load_explicit(&t->set->budget_bytes, memory_order_relaxed);

    return (int64_t)more < budget / 8 &&
           atomic_load_explicit(&t->set->bytes, memory_order_relaxed) + (int64_t)more < budget;
}

/* All members into memory. */
static enum err fetch(struct txn *t, struct obj *o)
{
    struct txn_cursor c;
    uint64_t n = 0;
    enum err e;

    TRY(txn_elements(t, o, 0, &c)); /* what memory has beyond the store is there now */
    while ((e = txn_cursor_next(&c)) == OK) {
        if (elements_find(obj_elements(o), c.hash, c.name) == NULL)
            (void)elements_remember(obj_elements(o), c.hash, c.name, c.value);
        n++;
    }
    txn_cursor_close(&c);
    if (e != ERR_NOT_FOUND)
        return e;
    if (n != obj_count(o))
        return err_set(ERR_CORRUPT, "a collection has %llu rows, not %llu", (unsigned long long)n,
                       (unsigned long long)obj_count(o));
    obj_elements(o)->complete = true;
    return OK;
}

enum err elements_fetch(struct txn *t, struct obj *o)
{
    enum obj_rows rows = obj_rows(o->type);

    if (o->form != OBJ_BIG || (rows != OBJ_ROWS_NAMED && rows != OBJ_ROWS_SCORED) || obj_count(o) > FETCH_MAX ||
        !fits(t, obj_count(o) * MEMBER_BYTES))
        return ERR_NOT_FOUND;
    if (obj_elements(o) == NULL)
        obj_elements_set(o, elements_new(o->type, false));
    TRY(fetch(t, o));
    obj_charge(t, o);
    return OK;
}

static enum err order_of(struct txn *t, struct obj *o, bool may_fetch, struct order **out)
{
    struct elements *e = obj_elements(o);

    if (obj_rows(o->type) != OBJ_ROWS_SCORED || (e == NULL && !may_fetch))
        return ERR_NOT_FOUND;
    if (e == NULL)
        obj_elements_set(o, e = elements_new(o->type, false));
    if (e->order == NULL) {
        if (!e->complete && !may_fetch)
            return ERR_NOT_FOUND;
        if (!fits(t, obj_count(o) * (e->complete ? sizeof(struct order_entry) * 2 : MEMBER_BYTES)))
            return ERR_NOT_FOUND;
        if (obj_count(o) > SMALL && !txn_may_wait(t))
            return ERR_COLD;
        if (!e->complete)
            TRY(fetch(t, o));
        (void)elements_order(e);
        obj_charge(t, o);
    }
    *out = elements_order(e);
    if ((*out)->count != obj_count(o))
        return err_set(ERR_CORRUPT, "a sorted set has %llu members in order, not %llu",
                       (unsigned long long)(*out)->count, (unsigned long long)obj_count(o));
    return OK;
}

static void begin(struct txn *t, const struct order *order, struct order_place place, bool reverse, struct txn_cursor *c)
{
    *c = (struct txn_cursor){.txn = t, .reverse = reverse, .order = order, .place = place, .version = order->version};
    order_prefetch(order, place, reverse);
}

enum err order_walk(struct txn *t, struct obj *o, double score, struct slice member, bool reverse, struct txn_cursor *c)
{
    struct order *order = NULL;
    struct order_place place, over;

    TRY(order_of(t, o, false, &order));
    place = over = order_find(order, score, member);
    if (reverse && member.size != SIZE_MAX) { /* backwards from the member itself, if it is there */
        const struct order_entry *entry = order_next(order, &over, false);

        if (entry != NULL && entry->score == score && slice_equal(element_name(entry->element), member))
            place = over;
    }
    begin(t, order, place, reverse, c);
    return OK;
}

enum err txn_scores_at(struct txn *t, struct obj *o, uint64_t rank, bool reverse, struct txn_cursor *c)
{
    struct order *order = NULL;

    TRY(order_of(t, o, true, &order));
    check(rank < order->count);
    begin(t, order, order_at(order, rank + reverse), reverse, c);
    return OK;
}

enum err txn_score_rank(struct txn *t, struct obj *o, double score, struct slice member, uint64_t *below)
{
    struct order *order = NULL;

    TRY(order_of(t, o, true, &order));
    *below = order_rank(order, order_find(order, score, member));
    return OK;
}

enum err order_walk_next(struct txn_cursor *c)
{
    const struct order_entry *entry;

    if (c->version != c->order->version)
        return err_set(ERR_CORRUPT, "a sorted set was changed under a walk");
    if (c->place.at % ORDER_AHEAD == 0)
        order_prefetch(c->order, c->place, c->reverse);
    entry = order_next(c->order, &c->place, c->reverse);
    if (entry == NULL)
        return ERR_NOT_FOUND;
    c->name = element_name(entry->element);
    c->score = entry->score;
    return OK;
}
