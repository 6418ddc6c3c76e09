/*
 * hash_type.c - the row of hashes. The parts are fields with their values.
 */
#include "engine/type/common/element_walk.h"
#include "engine/type/common/insertion_order.h"
#include "engine/type/common/packed.h"
#include "engine/type/common/type.h"
#include "engine/type/common/value_copy.h"
#include "engine/type/hash/hash.h"

static enum err next(struct value_walk *w, struct value_part *part)
{
    if (w->form != OBJ_BIG) {
        if (!value_run_next(w, &part->name))
            return ERR_NOT_FOUND;
        return value_run_next(w, &part->value) ? OK : value_damaged(w);
    }
    if (!w->started)
        TRY(value_rows_named(w));
    w->started = true;
    TRY(value_row(w));
    part->name = w->row.name;
    part->value = w->row.value;
    return OK;
}

static enum err build(struct value_build *b, const struct value_part *part)
{
    struct obj *o = b->o;

    obj_count_add(o, 1);
    if (obj_count(o) > HASH_LISTPACK_ENTRIES_MAX || part->name.size > HASH_LISTPACK_VALUE_MAX || part->value.size > HASH_LISTPACK_VALUE_MAX)
        o->marks |= OBJ_MARK_LARGE;
    if (o->form == OBJ_BIG) {
        txn_element_put(b->txn, o, part->name, part->value);
        insertion_order_append(o, part->name);
        element_weigh(o, part->name.size + part->value.size, 0);
        return OK;
    }
    packed_append(o, part->name);
    packed_append(o, part->value);
    txn_changed(b->txn, o);
    return element_outgrown(o) ? element_make_big(b->txn, o) : OK;
}

static void command(struct effect_run *run, const struct value_part *part)
{
    effect_run_verb(run, "HSET");
    effect_run_add2(run, part->name, part->value);
}

static void digest(const struct value_digest *d, const struct value_part *part)
{
    d->add_pair(d->sum, part->name, part->value);
}

const struct type hash_type = {
    .id = OBJ_HASH,
    .name = "hash",
    .encoding = hash_encoding,
    .distinct = true,
    .next = next,
    .build = build,
    .command = command,
    .digest = digest,
    .copy = value_copy_parts,
    .packed_sound = packed_pairs_sound,
};
