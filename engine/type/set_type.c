/*
 * set_type.c - the row of sets. The parts are the members.
 */
#include "base/num.h"
#include "engine/type/element_walk.h"
#include "engine/type/packed.h"
#include "engine/type/sets.h"
#include "engine/type/type.h"
#include "engine/type/value_copy.h"

enum { INTEGER_TEXT_MAX = 20 };

static enum err next(struct value_walk *w, struct value_part *part)
{
    if (w->form != OBJ_BIG)
        return value_run_next(w, &part->name) ? OK : ERR_NOT_FOUND;
    if (!w->started)
        TRY(value_rows_named(w));
    w->started = true;
    TRY(value_row(w));
    part->name = w->row.name;
    return OK;
}

static enum err build(struct value_build *b, const struct value_part *part)
{
    struct obj *o = b->o;
    struct slice member = part->name;
    int64_t number;

    obj_count_add(o, 1);
    if (member.size > INTEGER_TEXT_MAX || !num_parse_i64(member, &number)) {
        o->marks |= OBJ_MARK_MIXED;
        if (member.size > SETS_LISTPACK_VALUE_MAX)
            o->marks |= OBJ_MARK_LARGE;
    }
    if (obj_count(o) > (o->marks & OBJ_MARK_MIXED ? SETS_LISTPACK_ENTRIES_MAX : SETS_INTSET_ENTRIES_MAX))
        o->marks |= OBJ_MARK_LARGE;
    if (o->form == OBJ_BIG) {
        txn_element_put(b->txn, o, member, (struct slice){0});
        element_weigh(o, member.size, 0);
        return OK;
    }
    packed_append(o, member);
    txn_changed(b->txn, o);
    return element_outgrown(o) ? element_make_big(b->txn, o) : OK;
}

static void command(struct effect_run *run, const struct value_part *part)
{
    effect_run_verb(run, "SADD");
    effect_run_add(run, part->name);
}

static void digest(const struct value_digest *d, const struct value_part *part)
{
    d->add(d->sum, part->name);
}

const struct type set_type = {
    .id = OBJ_SET,
    .name = "set",
    .encoding = sets_encoding,
    .distinct = true,
    .next = next,
    .build = build,
    .command = command,
    .digest = digest,
    .copy = value_copy_parts,
    .packed_sound = packed_names_sound,
};
