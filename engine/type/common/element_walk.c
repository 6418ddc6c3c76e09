/*
 * element_walk.c - one walk over both forms, and the way from one to the other.
 */
#include "engine/type/common/element_walk.h"

#include "base/buf.h"
#include "engine/set/txn/rows/preload.h"
#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_order.h"
#include "engine/type/common/hash_field.h"
#include "engine/type/common/intset.h"

bool element_shown(const struct txn *t, const struct obj *o, struct slice *value)
{
    struct hash_field f;

    if (!hash_field_split(obj_value(o), *value, &f) || hash_field_gone(t, &f))
        return false;
    *value = f.value;
    return true;
}

static enum err begin(struct txn *t, struct obj *o, struct element_walk *w)
{
    w->pairs = element_has_value(o);
    w->big = o->form == OBJ_BIG;
    w->timed = hash_is_timed(o) ? o : NULL;
    w->value = (struct slice){0};
    w->sorted = NULL;
    w->packed = packed_begin(obj_value(o));
    return w->big ? work_charge(t, WORK_ROW, obj_count(o)) : OK;
}

enum err element_walk_begin_unordered(struct txn *t, struct obj *o, struct element_walk *w)
{
    TRY(begin(t, o, w));
    return w->big ? txn_elements_all(t, o, &w->cursor) : OK;
}

static enum err sort(struct txn *t, struct obj *o, struct element_walk *w)
{
    const struct element_order_options options = {
        .type = (enum obj_type)o->type, .marks = o->marks, .count = obj_count(o), .record = obj_value(o), .use = ORDER_FOR_REPLY};
    struct element_order_context context;
    sequence_key *key = element_order_key(&options, &context);

    if (w->big)
        return txn_elements_sorted(t, o, &context, key, &w->cursor);
    w->sorted = sequence_new();
    while (packed_next(&w->packed))
        sequence_add_copy(w->sorted, 0, w->packed.entry, (struct slice){0});
    sequence_sort(w->sorted, &context, key);
    return OK;
}

enum err element_walk_begin(struct txn *t, struct obj *o, struct element_walk *w)
{
    TRY(begin(t, o, w));
    return w->big || (intset_is(o->type, o->marks) && !intset_is_sorted(obj_value(o))) ? sort(t, o, w) : OK;
}

enum err element_walk_next(struct element_walk *w)
{
    if (w->big) {
        do {
            TRY(txn_cursor_next(&w->cursor));
            w->name = w->cursor.name;
            w->value = w->cursor.value;
        } while (w->timed != NULL && !element_shown(w->cursor.txn, w->timed, &w->value));
        return OK;
    }
    if (w->sorted != NULL)
        return sequence_next(w->sorted, &w->name, &w->value) ? OK : ERR_NOT_FOUND;
    if (!packed_next(&w->packed))
        return ERR_NOT_FOUND;
    w->name = w->packed.entry;
    if (w->pairs) {
        if (!packed_next(&w->packed))
            return err_set(ERR_CORRUPT, "a packed collection has a name without a value");
        w->value = w->packed.entry;
    }
    return OK;
}

void element_walk_end(struct element_walk *w)
{
    if (w->big)
        txn_cursor_close(&w->cursor);
    sequence_free(w->sorted);
    w->sorted = NULL;
}

enum err element_make_big(struct txn *t, struct obj *o)
{
    uint64_t count = obj_count(o);
    struct buf run = {0};
    struct packed p;
    enum err e;

    buf_append_slice(&run, obj_value(o));
    e = txn_make_big(t, o);
    if (e == OK)
        insertion_order_begin(o);
    p = packed_begin(buf_slice(&run));
    while (e == OK && packed_next(&p)) {
        struct slice name = p.entry, value = {0};

        if (element_has_value(o) && packed_next(&p))
            value = p.entry;
        txn_element_put(t, o, name, value);
        insertion_order_append(o, name);
        element_weigh(o, name.size + value.size, 0);
    }
    obj_count_set(o, count);
    buf_free(&run);
    return e;
}

enum { SHRINK_COUNT_MAX = OBJ_PACKED_ENTRIES_MAX / 2, SHRINK_BYTES_MAX = OBJ_PACKED_BYTES_MAX / 2 };

/* All elements as a packed run; false: they are too many bytes, or cannot be read. */
static bool pack(struct txn *t, struct obj *o, struct buf *run)
{
    struct element_walk w;
    size_t count = 0;
    enum err e;

    if (element_walk_begin(t, o, &w) != OK)
        return false;
    while ((e = element_walk_next(&w)) == OK && run->size <= SHRINK_BYTES_MAX && count < SHRINK_COUNT_MAX + 1) {
        packed_write(run, w.name);
        if (w.pairs)
            packed_write(run, w.value);
        count++;
    }
    element_walk_end(&w);
    return e == ERR_NOT_FOUND && count == obj_count(o) && run->size <= SHRINK_BYTES_MAX;
}

void element_shrink(struct txn *t, struct obj *o)
{
    bool power_of_two = (obj_count(o) & (obj_count(o) - 1)) == 0;
    struct buf run = {0};

    if (o->form != OBJ_BIG || hash_is_timed(o) || obj_count(o) == 0 || obj_count(o) > SHRINK_COUNT_MAX || !power_of_two)
        return;
    if (pack(t, o, &run)) {
        msec_t expire_ms = o->expire_ms;
        uint64_t count = obj_count(o);
        uint8_t marks = o->marks;

        txn_reset(t, o, (enum obj_type)o->type);
        obj_value_set(o, buf_slice(&run));
        obj_count_set(o, count);
        o->marks = marks;
        if (expire_ms != 0)
            txn_expire(t, o, expire_ms);
    }
    buf_free(&run);
}

enum err element_warm(struct txn *t, struct obj *o, const struct slice *names, size_t count, size_t step)
{
    if (o->form != OBJ_BIG || count < 2 || txn_in_memory(o))
        return OK;
    preload_named(t, o, names, count, step);
    for (size_t i = 0; i < count && !txn_has_changes(t); i++)
        TRY(preload_element(t, o, names[i * step]));
    return OK;
}
