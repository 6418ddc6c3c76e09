/*
 * value_copy.c - one walk over the source writes the target's rows and its effects.
 */
#include "engine/type/common/value_copy.h"

#include "base/check.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/set/txn/txn.h"
#include "engine/type/common/element_order.h"
#include "engine/type/common/hash_field.h"
#include "engine/type/common/placeholder.h"
#include "engine/type/common/type.h"

enum err value_copy(struct txn *t, struct obj *from, struct obj *to)
{
    const struct type *type = type_of(from->type);

    check(type != NULL && to->type == from->type && obj_count(to) == 0 && to->value_size == 0);
    return type->copy(t, from, to);
}

/* All parts of `from` as effects of `to`, and, with a build, into it. */
static enum err walk(struct txn *t, struct obj *from, struct value_build *build, struct effect_run *run)
{
    const struct type *type = type_of(from->type);
    struct value_part part = {0};
    struct placeholder placeholder;
    struct value_walk w;
    uint64_t bytes = 0;
    enum err e;

    if (type->copy_commands != NULL && build == NULL)
        return type->copy_commands(run, t, from);
    TRY(value_walk_object(t, from, &w));
    w.any_order = w.count > ELEMENT_COMPACT_MAX;
    TRY(placeholder_add(&w, run, &placeholder));
    while ((e = value_next(&w, &part)) == OK) {
        bytes += part.name.size + part.value.size;
        if ((e = txn_permit(t, bytes)) != OK) /* a copy that has to be deferred need not be measured to its end */
            break;
        if (build != NULL && (e = type_of(build->o->type)->build(build, &part)) != OK)
            break;
        if (build != NULL)
            txn_write_early(t, build->o);
        if (type->copy_commands == NULL)
            type->command(run, &part);
        placeholder_remove(&placeholder, run);
    }
    value_walk_end(&w);
    if (e != ERR_NOT_FOUND)
        return e;
    return type->copy_commands != NULL ? type->copy_commands(run, t, from) : OK;
}

enum err value_copy_check(struct txn *t, struct obj *o, struct slice to)
{
    /* Each byte may be an element with two effects. */
    uint64_t bytes = frame_limit_effects(2 * (uint64_t)o->value_size + 2 + PLACEHOLDER_EFFECTS, to.size);
    struct effect_run run;
    enum err e;

    if (o->form != OBJ_BIG && bytes <= txn_frame_room(t))
        return OK;
    bytes = 0;
    effect_run_measure(&run, to, &bytes);
    e = walk(t, o, NULL, &run);
    effect_run_end(&run);
    TRY(e);
    if (type_of(o->type)->copy_bytes != NULL)
        bytes = type_of(o->type)->copy_bytes(o) + to.size;
    return txn_result_text_check(t, bytes + frame_limit_effects(2, to.size));
}

enum err value_copy_effects(struct txn *t, struct obj *from, struct obj *to)
{
    struct effect_run run;
    enum err e;

    effect_run_begin(&run, t, to, NULL);
    e = walk(t, from, NULL, &run);
    effect_run_end(&run);
    return e;
}

/* The rows get an id of their own; what the type keeps beside it comes along. */
static enum err make_big(struct txn *t, const struct obj *from, struct obj *to)
{
    struct obj_big big, source = obj_big_get(from);

    TRY(txn_make_big(t, to));
    big = obj_big_get(to);
    if (obj_rows(from->type) == OBJ_ROWS_INDEXED)
        big.first = source.first;
    if (obj_rows(from->type) != OBJ_ROWS_ORDERED) /* what counts the parts does so as they come */
        big.spare = source.spare;
    obj_big_set(to, &big);
    return OK;
}

/* A small collection grows from nothing, as it does on a replica and in a replay. It then has the same form and order everywhere. */
static enum err begin_small(struct txn *t, struct obj *from, struct obj *to)
{
    struct value_walk w;
    enum err e;

    if (!hash_is_timed(from))
        return OK;
    TRY(value_walk_object(t, from, &w));
    if ((e = hash_find_expiring_field(&w)) != ERR_NOT_FOUND)
        return e;
    txn_reset(t, to, OBJ_HASH);
    return OK;
}

enum err value_copy_parts(struct txn *t, struct obj *from, struct obj *to)
{
    struct value_build build = {.txn = t, .o = to};
    struct effect_run run;
    enum err e;

    if (from->form == OBJ_BIG && type_of(from->type)->distinct && obj_count(from) <= ELEMENT_COMPACT_MAX)
        TRY(begin_small(t, from, to));
    else if (from->form == OBJ_BIG)
        TRY(make_big(t, from, to));
    else
        obj_value_set(to, obj_value(from));
    obj_count_set(to, from->form == OBJ_BIG ? 0 : obj_count(from));
    to->marks = from->marks;
    txn_changed(t, to);
    effect_run_begin(&run, t, to, NULL);
    e = walk(t, from, from->form == OBJ_BIG ? &build : NULL, &run);
    effect_run_end(&run);
    buf_free(&build.last);
    return e;
}
