/*
 * ordered_walk.c - a walk over the rows of a stream in order: memory where it knows what comes next, the store in the gaps.
 *
 * (1) Memory is right about everything it has; so rows of the store count only in gaps, and only where no tomb hides them. Nothing has to
 *     land first.
 * (2) What the store gives is kept in memory, up to KEEP_MAX for each walk, and gaps that turned out empty are marked as joined.
 * (3) The object does not change under a walk; look-ups may bring more of it into memory.
 */
#include "engine/set/txn/rows/rows_priv.h"

#include "base/check.h"
#include "engine/key/row.h"
#include "engine/set/txn/rows/ordered_peek.h"

enum { KEEP_MAX = 10000 };

enum placed { /* the cursor of the store */
    NOWHERE,  /* not beyond the last name yet */
    BEFORE,   /* on a row that is still to come */
    ON,       /* on the last one */
};

/* Behind what was given; or where the walk begins. */
static void find_place(struct txn_cursor *c)
{
    const struct order *order = obj_elements(c->o)->order;
    struct order_place behind;
    const struct order_entry *entry;

    c->version = order->version;
    c->place = behind = ordered_find(obj_elements(c->o), c->last);
    entry = order_next(order, &behind, false);
    if (c->reverse != c->started && entry != NULL && slice_equal(element_name(entry->element), c->last))
        c->place = behind;
}

enum err txn_ordered(struct txn *t, struct obj *o, struct slice from, bool reverse, struct txn_cursor *c)
{
    check(o->form == OBJ_BIG && obj_rows(o->type) == OBJ_ROWS_ORDERED);
    if (obj_elements(o) == NULL)
        obj_elements_set(o, elements_new((enum obj_type)o->type, false));
    *c = (struct txn_cursor){.txn = t, .o = o, .kind = WALK_ORDERED, .reverse = reverse, .last = from};
    find_place(c);
    return OK;
}

void txn_ordered_at_queue(struct txn_cursor *c, size_t prefix_bytes, bool is_first)
{
    if (obj_elements(c->o)->complete) /* it has no gaps */
        return;
    c->queue = slice_of(c->last.data, prefix_bytes);
    c->touching = is_first;
}

void txn_ordered_leave_queue(struct txn_cursor *c)
{
    c->queue.size = 0;
}

static enum err give(struct txn_cursor *c, struct slice name, struct slice value)
{
    c->last = c->name = name;
    c->value = value;
    c->started = true;
    return OK;
}

static enum err give_element(struct txn_cursor *c, struct element *el)
{
    el->referenced = 1;
    (void)order_next(obj_elements(c->o)->order, &c->place, c->reverse);
    c->touching = true;
    return give(c, element_name(el), element_value(el));
}

static void step(struct txn_cursor *c)
{
    if (c->reverse)
        cursor_back(c->iterator);
    else
        cursor_next(c->iterator);
}

/* The store's next row behind the last name; ERR_NOT_FOUND: there is none. */
static enum err store_next(struct txn_cursor *c, struct row *row)
{
    struct txn *t = c->txn;
    uint64_t id = obj_big_get(c->o).id;

    if (c->iterator == NULL) {
        struct cursor *cursor = NULL;

        row_id_start(&t->row2, c->o->slot, ROW_ELEMENT, id);
        TRY(cursor_open_prefix(t->set->store, family_of(t, c->o), tier_of(t), buf_slice(&t->row2), &cursor));
        permit_watch_cursor(t, cursor);
        c->iterator = cursor;
    }
    if (c->placed == NOWHERE) {
        row_ordered(&t->row, c->o->slot, id, c->last);
        if (c->reverse)
            cursor_seek_back(c->iterator, buf_slice(&t->row));
        else
            cursor_seek(c->iterator, buf_slice(&t->row));
        if (c->started && cursor_valid(c->iterator) && slice_equal(cursor_key(c->iterator), buf_slice(&t->row)))
            step(c);
    } else if (c->placed == ON) {
        step(c);
    }
    c->placed = BEFORE;
    if (!cursor_valid(c->iterator))
        return cursor_error(c->iterator);
    return row_parse_ordered(cursor_key(c->iterator), row);
}

/* A row of the store that memory does not have becomes an element, if there is room. */
static enum err give_row(struct txn_cursor *c, struct slice name)
{
    struct elements *e = obj_elements(c->o);
    struct slice value = cursor_value(c->iterator);
    struct order_place at, behind;
    bool touching = c->touching;
    struct element *el;

    c->placed = ON;
    c->touching = false;
    if (c->kept == KEEP_MAX || !bounds_may_keep(c->txn, sizeof *el + name.size + value.size))
        return give(c, name, value);
    c->kept++;
    at = behind = ordered_remember(e, name, value);
    el = order_next(e->order, &behind, false)->element;
    if (touching)
        ordered_join(e, c->reverse ? behind : at);
    c->place = c->reverse ? at : behind;
    c->version = e->order->version;
    c->touching = true;
    return give(c, element_name(el), element_value(el));
}

static enum err next_row(struct txn_cursor *c)
{
    struct elements *e = obj_elements(c->o);
    const struct order_entry *entry;
    struct order_place over;
    struct element *el;
    struct row row = {0};
    bool exact;
    enum err err;

    if (c->version != e->order->version)
        find_place(c);
    if (c->started && c->place.at % ORDER_AHEAD == 0)
        order_prefetch(e->order, c->place, c->reverse);
    over = c->place;
    entry = order_next(e->order, &over, c->reverse);
    el = entry != NULL ? entry->element : NULL;
    exact = !c->started && el != NULL && slice_equal(element_name(el), c->last);
    if (exact || ordered_joined(e, c->place)) {
        c->placed = NOWHERE;
        return el != NULL ? give_element(c, el) : ERR_NOT_FOUND;
    }
    while ((err = store_next(c, &row)) == OK) {
        int order = el == NULL ? -1 : slice_compare(row.name, element_name(el)) * (c->reverse ? -1 : 1);

        if (order < 0 && elements_find(e, ordered_hash(row.name), row.name) == NULL)
            return give_row(c, row.name);
        if (order >= 0) {
            c->placed = order == 0 ? ON : BEFORE;
            break;
        }
        c->placed = ON; /* a removed one */
    }
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    if (c->touching)
        ordered_join(e, c->place);
    return el != NULL ? give_element(c, el) : ERR_NOT_FOUND;
}

bool ordered_peek(const struct obj *o, struct slice from, struct slice *name, struct slice *value)
{
    const struct elements *e = obj_elements(o);
    const struct order_entry *entry;
    struct order_place place;

    if (e == NULL)
        return false;
    place = ordered_find(e, from);
    if ((entry = order_next(e->order, &place, false)) == NULL)
        return false;
    entry->element->referenced = 1;
    *name = element_name(entry->element);
    *value = element_value(entry->element);
    return true;
}

/* ---- The ends of queues. These reads only save time later, so their errors are not reported. ---- */

/* A walk that starts inside a gap has not seen all of it, and cannot mark it as joined. One step in the other direction does that. */
static enum err anchor(const struct txn_cursor *c)
{
    struct txn_cursor back;
    enum err e;

    TRY(txn_ordered(c->txn, c->o, c->name, !c->reverse, &back));
    if ((e = next_row(&back)) == OK) /* the row itself, from memory */
        e = next_row(&back);
    txn_cursor_close(&back);
    return e == ERR_COLD ? e : OK;
}

enum err ordered_walk_next(struct txn_cursor *c)
{
    bool needs_anchor = c->queue.size > 0 && !c->started && !c->touching;
    enum err e = next_row(c);

    if (e == OK && needs_anchor && c->iterator != NULL && c->touching)
        e = anchor(c);
    if (e != OK || c->name.size < c->queue.size || !slice_equal(slice_of(c->name.data, c->queue.size), c->queue))
        txn_ordered_leave_queue(c);
    return e;
}

/* The caller may delete all rows that it has read from a queue. Their gap stays joined only if the next row is in memory. */
void ordered_walk_close(struct txn_cursor *c)
{
    if (c->queue.size > 0 && c->started && c->touching) {
        struct txn_cursor ahead = *c; /* the caller may still use the last row */

        (void)next_row(&ahead);
        c->iterator = ahead.iterator;
        c->kept = ahead.kept;
    }
    c->queue.size = 0;
    if (c->kept > 0)
        obj_charge(&c->txn->account, c->o);
    c->kept = 0;
}

/* ---- Changes that know more than the name ---- */

void txn_ordered_append(struct txn *t, struct obj *o, struct slice after, struct slice name, struct slice value)
{
    const struct order_entry *before;
    struct order_place place, at;
    struct elements *e;

    txn_element_put(t, o, name, value);
    e = obj_elements(o);
    if (e->complete) /* it has no gaps */
        return;
    place = at = ordered_find(e, name);
    before = order_next(e->order, &place, true);
    if (before != NULL && slice_compare(element_name(before->element), after) >= 0) {
        ordered_join(e, at);
        order_next(e->order, &at, false)->element->sure = 1; /* there was no such row */
    }
}

void txn_ordered_note(struct obj *o, struct slice name, struct slice value)
{
    struct elements *e = obj_elements(o);
    struct element *el = e != NULL ? elements_find(e, ordered_hash(name), name) : NULL;

    if (el != NULL && !el->tomb && el->value_size == value.size)
        elements_note(e, el, value);
}
