/*
 * residence.c - answers from the slot's table and its index of cold keys.
 */
#include "engine/set/txn/residence.h"

#include "engine/set/cache/key_index.h"
#include "engine/set/cache/weight.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/txn_priv.h"

enum { LARGE_BYTES = 1 << 20 };

static enum residence residence_of(const struct obj *o)
{
    if ((o->state & STATE_TOMB) != 0 || o->form != OBJ_BIG || txn_in_memory(o))
        return RESIDENCE_MEMORY;
    return txn_is_large(o) || weight_bytes(o) >= LARGE_BYTES ? RESIDENCE_LARGE : RESIDENCE_PARTIAL;
}

enum residence txn_residence(struct txn *t, struct slice key)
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

enum err txn_residence_load(struct txn *t, struct slice key, enum residence *out)
{
    struct obj *o = NULL;
    enum err e = lookup_key(t, key, &o);

    if (e == OK || e == ERR_NOT_FOUND)
        *out = e == OK ? residence_of(o) : RESIDENCE_MEMORY;
    txn_release_loaded(t);
    return e == ERR_NOT_FOUND ? OK : e;
}

bool txn_has_loaded_late(const struct txn *t)
{
    return t->loaded_late;
}
