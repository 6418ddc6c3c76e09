/*
 * sorted_walk.c - walks over all named elements of a BIG object, in an order that does not depend on where they are.
 *
 *   where the elements are          how they are walked
 *   in memory, up to KEPT_MAX       The table keeps a sorted list of them until an element is replaced or evicted.
 *   in memory, more                 One range of hashes is sorted at a time, so that the walk needs little memory.
 *   in the store, by hash           The rows already have this order.
 *   in the store, by another key    They are copied and sorted. Only small collections have such an order.
 */
#include "engine/set/txn/rows/rows_priv.h"

#include "base/alloc.h"
#include "engine/set/object/sequence.h"

#include <stdlib.h>

enum {
    KEPT_MAX = 1 << 16,
    RANGES_MAX = 8, /* each range costs a pass over the cells of the table */
    PREFETCH_ELEMENTS = 8,
};

static void keep_sorted(struct elements *e, void *context, sequence_key *key)
{
    size_t bytes = sizeof *e->sorted + e->count * sizeof(void *);
    struct elements_sorted *sorted = xmalloc(bytes);
    struct sequence *s = sequence_new();

    *sorted = (struct elements_sorted){.key = key, .bytes = bytes};
    sequence_fill(s, e, 0, 1);
    sequence_sort(s, context, key);
    for (const struct element *el; (el = sequence_next_element(s)) != NULL;)
        sorted->list[sorted->count++] = el;
    sequence_free(s);
    elements_sorted_drop(e);
    e->sorted = sorted;
    e->bytes += bytes;
}

/* Turns a walk in the store into one over sorted copies of its rows. A failure closes it. */
static enum err sort_copies(struct txn_cursor *c, void *context, sequence_key *key)
{
    struct sequence *s = sequence_new();
    enum err e;

    while ((e = txn_cursor_next(c)) == OK)
        sequence_add_copy(s, c->hash, c->name, c->value);
    txn_cursor_close(c);
    if (e != ERR_NOT_FOUND) {
        sequence_free(s);
        return e;
    }
    sequence_sort(s, context, key);
    *c = (struct txn_cursor){.txn = c->txn, .kind = WALK_SORTED, .sequence = s};
    return OK;
}

enum err txn_elements_sorted(struct txn *t, struct obj *o, void *context, sequence_key *key, struct txn_cursor *c)
{
    struct elements *e;

    TRY(txn_elements_all(t, o, c));
    if (c->kind != WALK_ALL)
        return key != NULL ? sort_copies(c, context, key) : OK;
    c->kind = WALK_SORTED;
    e = obj_elements(o);
    if (key == NULL && e->count > KEPT_MAX) {
        c->sequence = sequence_new();
    } else if (e->sorted == NULL || e->sorted->key != key) {
        keep_sorted(e, context, key);
        obj_charge(&t->account, o);
    }
    return OK;
}

/* c->index counts the elements. */
static const struct element *next_kept(struct txn_cursor *c, const struct elements_sorted *sorted)
{
    if (c->index + PREFETCH_ELEMENTS < sorted->count)
        element_prefetch(sorted->list[c->index + PREFETCH_ELEMENTS]);
    return c->index < sorted->count ? sorted->list[c->index++] : NULL;
}

/* c->index counts the ranges. */
static const struct element *next_by_ranges(struct txn_cursor *c, const struct elements *e)
{
    const struct element *el;

    while ((el = sequence_next_element(c->sequence)) == NULL) {
        uint64_t ranges = obj_count(c->o) / KEPT_MAX < RANGES_MAX ? obj_count(c->o) / KEPT_MAX + 1 : RANGES_MAX;

        if (c->index >= ranges)
            break;
        sequence_fill(c->sequence, e, (uint32_t)c->index++, (uint32_t)ranges);
        sequence_sort(c->sequence, NULL, NULL);
    }
    return el;
}

enum err sorted_walk_next(struct txn_cursor *c)
{
    const struct element *el;

    if (c->o == NULL) {
        el = sequence_next_element(c->sequence);
    } else {
        const struct elements *e = obj_elements(c->o);

        if (e == NULL || c->version != e->changed || !e->complete || (c->sequence == NULL && e->sorted == NULL))
            return err_set(ERR_CORRUPT, "a collection was changed under a walk");
        el = c->sequence == NULL ? next_kept(c, e->sorted) : next_by_ranges(c, e);
    }
    if (el == NULL)
        return ERR_NOT_FOUND;
    c->name = element_name(el);
    c->value = element_value(el);
    c->hash = el->hash;
    return OK;
}
