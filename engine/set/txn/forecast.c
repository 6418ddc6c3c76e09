/*
 * forecast.c - learns from the slot's table and its index of cold keys how much of a key is in memory, and charges for the rest.
 */
#include "engine/set/txn/forecast.h"

#include "engine/set/cache/key_index.h"
#include "engine/set/cache/weight.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/txn_priv.h"

enum { LARGE_BYTES = 1 << 20 };

enum residence {
    RESIDENCE_MEMORY,  /* all of the key is in memory, or it is known not to exist */
    RESIDENCE_STRING,  /* a string on disk that can be replaced without being read */
    RESIDENCE_UNKNOWN, /* only the store can tell whether the key exists, and what it is */
    RESIDENCE_PARTIAL, /* its record is in memory, but some of its elements or chunks may be on disk only */
    RESIDENCE_LARGE,   /* the same, for a large key */
};

static enum residence residence_of(const struct obj *o)
{
    if ((o->state & STATE_TOMB) != 0 || o->form != OBJ_BIG || txn_in_memory(o))
        return RESIDENCE_MEMORY;
    return txn_is_large(o) || weight_bytes(o) >= LARGE_BYTES ? RESIDENCE_LARGE : RESIDENCE_PARTIAL;
}

/* Does not ask the store. */
static enum residence find(struct txn *t, struct slice key)
{
    const struct slot *slot;
    const struct obj *o;
    struct fingerprint f;
    enum key_state state;

    if (t->space == NULL)
        return RESIDENCE_MEMORY;
    slot = &t->space->slots[txn_slot(t, key)];
    if ((o = table_find(&slot->table, txn_hash(t, key), key)) != NULL)
        return residence_of(o);
    if ((state = key_index_find(t->set, slot, key, &f)) == KEY_ABSENT)
        return RESIDENCE_MEMORY;
    return state == KEY_COLD && key_index_is_plain_string(&f) ? RESIDENCE_STRING : RESIDENCE_UNKNOWN;
}

static enum err load(struct txn *t, struct slice key, enum residence *out)
{
    struct obj *o = NULL;
    enum err e = lookup_key(t, key, &o);

    if (e == OK)
        *out = residence_of(o);
    txn_release_loaded(t);
    if (e == OK || e == ERR_NOT_FOUND)
        return OK;
    /* The command that uses the key will meet a read error again and report it. A worker should not wait for such a disk. */
    return e == ERR_BUSY ? e : work_charge_unbounded(t);
}

enum err forecast_charge(struct txn *t, struct forecast *f, struct slice key)
{
    enum residence where = find(t, key);

    if ((where == RESIDENCE_UNKNOWN && f->needs_record) || (where == RESIDENCE_STRING && f->needs_string)) {
        TRY(work_charge(t, WORK_READ, 1));
        if (txn_can_restart(t) && f->loads++ < WORK_READS_MAX) /* a pool thread looks no further than a worker would */
            TRY(load(t, key, &where));
    }
    if (where != RESIDENCE_PARTIAL && where != RESIDENCE_LARGE)
        return OK;
    f->has_large_key |= where == RESIDENCE_LARGE;
    return work_charge(t, WORK_READ, where == RESIDENCE_LARGE ? f->reads_if_large : f->reads_if_small);
}

bool forecast_has_missed(const struct txn *t)
{
    return t->loaded_late;
}
