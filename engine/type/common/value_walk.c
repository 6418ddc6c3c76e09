/*
 * value_walk.c - one walk over a value, whoever has it: an object with its elements in memory or in the store, or a view.
 */
#include "engine/type/common/value_walk.h"

#include "base/hash.h"
#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_order.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/common/packed.h"
#include "engine/type/common/type.h"

enum { NAME_SHOWN_MAX = 100 };

static enum err unknown(unsigned type)
{
    return err_set(ERR_INVALID, "a value has the unknown type %u", type);
}

/* Rows of a BIG object, as many as a walk over it passes. */
static uint64_t rows_of(const struct obj *o)
{
    return obj_rows(o->type) == OBJ_ROWS_CHUNKS ? obj_count(o) / OBJ_CHUNK_BYTES : obj_count(o);
}

enum err value_walk_object(struct txn *t, struct obj *o, struct value_walk *w)
{
    const struct type *type = type_of(o->type);
    bool plain = o->form == OBJ_PLAIN;

    if (type == NULL)
        return unknown(o->type);
    if (o->form == OBJ_BIG)
        TRY(work_charge(t, WORK_ROW, rows_of(o)));
    *w = (struct value_walk){.type = type, .key = obj_key(o), .form = (enum obj_form)o->form, .marks = o->marks,
                             .count = plain ? o->value_size : obj_count(o), .value = obj_value(o), .run = obj_value(o), .txn = t, .o = o};
    return OK;
}

enum err value_walk_key(struct set_view *view, const struct set_view_key *key, struct value_walk *w)
{
    const struct type *type = type_of(key->type);
    bool plain = key->form == OBJ_PLAIN;

    if (type == NULL)
        return unknown(key->type);
    *w = (struct value_walk){.type = type, .key = key->name, .form = key->form, .marks = key->marks,
                             .count = plain ? key->value.size : key->count, .value = key->value, .run = key->value, .view = view,
                             .view_key = key};
    return OK;
}

enum err value_next(struct value_walk *w, struct value_part *part)
{
    return w->type->next(w, part);
}

void value_walk_end(struct value_walk *w)
{
    if (w->open)
        txn_cursor_close(&w->cursor);
    w->open = false;
    sequence_free(w->sorted);
    w->sorted = NULL;
    buf_free(&w->whole);
}

/* ---- Rows ---- */

static enum err sort_view_rows(struct value_walk *w, void *context, sequence_key *key)
{
    enum err e;

    w->sorted = sequence_new();
    while ((e = set_view_row(w->view, &w->row)) == OK)
        sequence_add_copy(w->sorted, hash_name(w->row.name), w->row.name, w->row.value);
    sequence_sort(w->sorted, context, key);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err value_rows_named(struct value_walk *w)
{
    const struct element_order_options options = {
        .type = w->type->id, .marks = w->marks, .count = w->count, .record = w->value, .use = ORDER_FOR_REBUILD};
    struct element_order_context context;
    sequence_key *key = element_order_key(&options, &context);

    value_walk_end(w);
    if (w->txn == NULL) {
        set_view_rows(w->view, w->view_key, ROW_ELEMENT);
        return key == NULL || w->any_order ? OK : sort_view_rows(w, &context, key);
    }
    TRY(w->any_order ? txn_elements_all(w->txn, w->o, &w->cursor) : txn_elements_sorted(w->txn, w->o, &context, key, &w->cursor));
    w->open = true;
    return OK;
}

enum err value_rows_indexed(struct value_walk *w, uint64_t first)
{
    value_walk_end(w);
    if (w->txn != NULL)
        TRY(txn_indexes(w->txn, w->o, first, false, &w->cursor));
    else
        set_view_rows(w->view, w->view_key, ROW_ELEMENT);
    w->open = w->txn != NULL;
    return OK;
}

enum err value_rows_scored(struct value_walk *w, double score, struct slice member)
{
    value_walk_end(w);
    if (w->txn != NULL)
        TRY(txn_scores(w->txn, w->o, score, member, false, &w->cursor));
    else
        set_view_rows(w->view, w->view_key, ROW_SCORE);
    w->open = w->txn != NULL;
    return OK;
}

enum err value_rows_ordered(struct value_walk *w)
{
    value_walk_end(w);
    if (w->txn != NULL)
        TRY(txn_ordered(w->txn, w->o, SLICE_LITERAL(""), false, &w->cursor));
    else
        set_view_rows(w->view, w->view_key, ROW_ELEMENT);
    w->open = w->txn != NULL;
    return OK;
}

enum err value_row(struct value_walk *w)
{
    if (w->sorted != NULL)
        return sequence_next(w->sorted, &w->row.name, &w->row.value) ? OK : ERR_NOT_FOUND;
    if (w->txn == NULL)
        return set_view_row(w->view, &w->row);
    TRY(txn_cursor_next(&w->cursor));
    w->row.name = w->cursor.name;
    w->row.value = w->cursor.value;
    w->row.index = w->cursor.index;
    w->row.score = w->cursor.score;
    return OK;
}

enum err value_damaged(const struct value_walk *w)
{
    return err_set(ERR_CORRUPT, "key \"%.*s\": its value is damaged", (int)(w->key.size < NAME_SHOWN_MAX ? w->key.size : NAME_SHOWN_MAX),
                   (const char *)w->key.data);
}

bool value_run_next(struct value_walk *w, struct slice *entry)
{
    struct packed p = packed_begin(w->run);

    p.next = w->at;
    if (!packed_next(&p))
        return false;
    w->at = p.next;
    *entry = p.entry;
    return true;
}
