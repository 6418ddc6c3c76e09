/*
 * elements_flight.c - changes of elements on their way to the store.
 *
 * (1) One flight at a time: what was taken is settled before anything is taken again.
 * (2) What has landed is clean at once, by its generation; only tombs and replaced elements are touched one by one.
 */
#include "engine/set/object/elements.h"

#include "base/check.h"
#include "engine/key/row.h"

#include <stdlib.h>

/* ---- Rows ---- */

uint64_t elements_index_of(struct slice name)
{
    uint64_t index = 0;

    check(name.size == sizeof index);
    for (int i = 0; i < 8; i++)
        index = index << 8 | name.data[i];
    return index;
}

static double score_at(const uint8_t *bytes)
{
    double score;

    memcpy(&score, bytes, sizeof score);
    return score;
}

bool element_score(const struct element *el, enum element_row which, double *score)
{
    const uint8_t *value = el->bytes + el->name_size;
    double stored = el->was ? score_at(value + el->value_size) : 0, is = el->has_score ? score_at(value) : 0;

    if (el->was && el->has_score && row_sortable(stored) == row_sortable(is))
        return false; /* the row stays */
    *score = which == ELEMENT_OLD_SCORE ? stored : is;
    return which == ELEMENT_OLD_SCORE ? el->was : el->has_score;
}

void element_row(const struct element *el, enum element_row which, enum obj_type type, slot_t slot, uint64_t id,
                 struct buf *key, struct slice *value, bool *tomb)
{
    double score = 0;

    *value = (struct slice){0};
    *tomb = which == ELEMENT_OLD_SCORE || el->tomb;
    if (which != ELEMENT_ITSELF) {
        check(element_score(el, which, &score));
        row_score(key, slot, id, score, element_name(el));
        return;
    }
    if (obj_rows_are_numbered(type))
        row_index(key, slot, id, elements_index_of(element_name(el)));
    else if (obj_rows(type) == OBJ_ROWS_ORDERED)
        row_ordered(key, slot, id, element_name(el));
    else
        row_element(key, slot, id, el->hash, element_name(el));
    if (!el->tomb)
        *value = element_value(el);
}

/* ---- Flights ---- */

void elements_take(struct elements *e, struct elements_flight *f)
{
    check(!e->flying && e->change_count > 0 && e->generation < UINT32_MAX);
    f->elements = e;
    f->list = e->changes;
    f->count = e->flying_count = e->change_count;
    f->tombs = NULL;
    f->tomb_count = f->tomb_capacity = 0;
    f->generation = e->generation++;
    f->dirty = e->charged_dirty;
    e->charged_dirty = 0;
    e->flying = true;
    e->changes = NULL;
    e->change_count = e->change_capacity = 0;
    e->change_bytes = e->change_bytes_seen = 0;
}

void elements_settle(struct elements_flight *f)
{
    struct elements *e = f->elements;

    check(e->flying);
    e->flying = false;
    e->flying_count = 0;
    if (!e->orphan) {
        e->landed = f->generation;
        for (size_t i = 0; i < f->tomb_count; i++)
            if (!f->tombs[i]->replaced)
                elements_forget(e, f->tombs[i]);
        for (size_t i = 0; i < e->dead_count; i++)
            element_free(e, e->dead[i]);
        free(e->dead);
        e->dead = NULL;
        e->dead_count = e->dead_capacity = 0;
    } else {
        elements_drop(e);
    }
    free(f->list);
    free(f->tombs);
    f->elements = NULL; /* its slot stays: others read that without this slot's lock */
}

void elements_landed(struct elements *e)
{
    for (size_t i = 0; i < e->change_count; i++) {
        struct element *el = e->changes[i];

        el->generation = 0;
        if (el->tomb)
            elements_forget(e, el);
    }
    e->change_count = 0;
    e->change_bytes = e->change_bytes_seen = 0;
    e->rows = ROWS_NAMED;
}
