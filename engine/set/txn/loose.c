/*
 * loose.c - objects that are built beside the tables and given to a key in one step.
 *
 * (1) Nobody but the builder knows a loose object: no lock, no figures, no log, no store. Its elements are all active, as if
 *     they had just been changed, which for everybody else they have.
 * (2) Its id may be given to nobody: ids are never used twice, so a gap does no harm.
 */
#include "engine/set/txn/txn_priv.h"

#include "base/check.h"
#include "base/hash.h"
#include "engine/set/txn/rename_priv.h"

struct obj *txn_loose(struct txn *t, struct slice key, enum obj_type type)
{
    struct obj *o;

    check(t->locks.slot_count == 0 && obj_rows(type) != OBJ_ROWS_CHUNKS); /* a long string would be written early */
    o = obj_new(hash_name(key), key, 0);
    o->slot = hash_slot(key);
    o->db = (uint16_t)t->db;
    o->state = STATE_SURE;
    o->type = (uint8_t)type;
    o->form = OBJ_PACKED;
    return o;
}

void txn_loose_end(struct txn *t)
{
    check(t->locks.slot_count == 0 && t->effects.count == 0 && batch_count(t->batch) == 0);
    t->changes.touched_count = t->changes.unbound = t->memory.passing.size = 0;
    t->changed = t->command_changed = false;
}

void txn_adopt(struct txn *t, struct obj *o, struct obj *loose)
{
    check(o->type == loose->type && obj_elements(o) == NULL && obj_count(o) == 0 && o->value_size == 0);
    o->form = loose->form;
    o->marks = loose->marks;
    obj_count_set(o, obj_count(loose));
    obj_value_set(o, obj_value(loose));
    obj_elements_set(o, obj_elements(loose));
    obj_elements_set(loose, NULL);
    txn_changed(t, o);
    rename_take_expiries(t, o, 0); /* the background thread has not seen those of its fields */
}

void txn_loose_free(struct obj *loose)
{
    if (loose != NULL)
        obj_free(loose);
}
