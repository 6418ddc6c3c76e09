/*
 * value_copy.c - one walk over the source writes the target's rows and its effects.
 */
#include "engine/type/value_copy.h"

#include "base/check.h"
#include "engine/set/bounds.h"
#include "engine/set/txn.h"
#include "engine/type/type.h"

enum err value_warm(struct txn *t, struct obj *o)
{
    struct value_part part = {0};
    struct value_walk w;
    uint64_t count = 0, bytes = 0;
    enum err e;

    if (o->form != OBJ_BIG)
        return OK;
    TRY(value_walk_object(t, o, &w));
    w.any_order = true;
    for (; (e = value_next(&w, &part)) == OK; count++)
        bytes += part.name.size + part.value.size;
    value_walk_end(&w);
    return e == ERR_NOT_FOUND ? txn_result_check(t, count, bytes) : e;
}

enum err value_copy(struct txn *t, struct obj *from, struct obj *to)
{
    const struct type *type = type_of(from->type);

    check(type != NULL && to->type == from->type && obj_count(to) == 0 && to->value_size == 0);
    return type->copy(t, from, to);
}

/* All parts of `from` as effects of `to`, and, with a build, into it. */
static enum err walk(struct txn *t, struct obj *from, struct value_build *build, struct effect_run *run)
{
    struct value_part part = {0};
    struct value_walk w;
    enum err e;

    TRY(value_walk_object(t, from, &w));
    w.any_order = true;
    while ((e = value_next(&w, &part)) == OK) {
        if (build != NULL && (e = w.type->build(build, &part)) != OK)
            break;
        if (build != NULL)
            txn_write_early(t, build->o);
        w.type->command(run, &part);
    }
    value_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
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

enum err value_copy_parts(struct txn *t, struct obj *from, struct obj *to)
{
    struct value_build build = {.txn = t, .o = to};
    struct effect_run run;
    enum err e;

    if (from->form == OBJ_BIG)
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
