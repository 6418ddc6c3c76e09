/*
 * walks.c - walks over the elements of BIG objects: in memory where all that is walked over is there, else in the store.
 *
 * (1) A walk in the store sees the rows as they were when it was opened; what memory had beyond the store landed first.
 * (2) A walk in memory ends with an error when the object is changed under it: no type does that.
 * (3) A list is walked from memory as far as its elements are there, and goes on in the store.
 * (4) A string is walked in memory and in the store side by side, and nothing lands for it. Its chunks are never deleted.
 */
#include "engine/set/txn/rows/rows_priv.h"

#include "base/check.h"
#include "engine/key/row.h"
#include "engine/set/txn/recall.h"

enum { LARGE_BYTES = 1 << 20, LARGE_COUNT = 5000 };

/* Opens over all rows of the object's kind and seeks to t->row (or backwards from it). */
static enum err walk(struct txn *t, struct obj *o, int kind, bool reverse, struct txn_cursor *c)
{
    enum row_kind rows = kind == WALK_SCORES ? ROW_SCORE : ROW_ELEMENT;
    struct cursor *cursor = NULL;

    row_id_start(&t->row2, o->slot, rows, obj_big_get(o).id);
    TRY(cursor_open_prefix(t->set->store, family_of(t, o), tier_of(t), buf_slice(&t->row2), &cursor));
    permit_watch_cursor(t, cursor);
    if (reverse)
        cursor_seek_back(cursor, buf_slice(&t->row));
    else
        cursor_seek(cursor, buf_slice(&t->row));
    *c = (struct txn_cursor){.txn = t, .iterator = cursor, .kind = kind, .reverse = reverse};
    /* A cold walk is noticed here, before the command has done anything. */
    if (!cursor_valid(cursor) && cursor_error(cursor) == ERR_COLD) {
        txn_cursor_close(c);
        return ERR_COLD;
    }
    return OK;
}

/* Clients empty a collection by scanning from cursor 0 and deleting what they get. hash_min lets the next walk start after those rows. */
enum err txn_elements(struct txn *t, struct obj *o, uint32_t from_hash, struct txn_cursor *c)
{
    struct elements *e;
    struct row first;
    bool is_from_start;

    TRY(rows_down(t, o));
    e = obj_elements(o);
    is_from_start = e != NULL && from_hash <= e->hash_min;
    row_element(&t->row, o->slot, obj_big_get(o).id, is_from_start ? e->hash_min : from_hash, (struct slice){0});
    TRY(walk(t, o, WALK_NAMES, false, c));
    if (is_from_start && cursor_valid(c->iterator) && row_parse(cursor_key(c->iterator), &first) == OK)
        e->hash_min = first.hash;
    return OK;
}

enum err store_elements(struct txn *t, struct obj *o, struct txn_cursor *c)
{
    rows_land(t);
    row_element(&t->row, o->slot, obj_big_get(o).id, obj_elements(o)->hash_min, (struct slice){0});
    return walk(t, o, WALK_NAMES, false, c);
}

static enum err store_indexes(struct txn *t, struct obj *o, uint64_t index, bool reverse, struct txn_cursor *c)
{
    TRY(rows_down(t, o));
    row_index(&t->row, o->slot, obj_big_get(o).id, index);
    return walk(t, o, WALK_INDEXES, reverse, c);
}

static struct element *list_element(const struct obj *o, uint64_t index)
{
    return elements_at(obj_elements(o), index);
}

static enum err chunks_open(struct txn *t, struct obj *o, uint64_t index, struct txn_cursor *c)
{
    *c = (struct txn_cursor){.txn = t, .kind = WALK_CHUNKS};
    if (!obj_elements(o)->complete) {
        row_index(&t->row, o->slot, obj_big_get(o).id, index);
        TRY(walk(t, o, WALK_CHUNKS, false, c));
    }
    c->o = o;
    c->version = index;
    return OK;
}

/* Moves the store's cursor forward to the chunk c->index. ERR_NOT_FOUND: the store does not have it. */
static enum err stored_chunk(struct txn_cursor *c)
{
    struct row row;

    for (; cursor_valid(c->iterator); cursor_next(c->iterator)) {
        TRY(row_parse_index(cursor_key(c->iterator), &row));
        if (row.index >= c->index) {
            c->value = cursor_value(c->iterator);
            return row.index == c->index ? OK : ERR_NOT_FOUND;
        }
    }
    return cursor_error(c->iterator);
}

static enum err chunks_next(struct txn_cursor *c)
{
    enum err e = ERR_NOT_FOUND;

    while (e == ERR_NOT_FOUND && c->version * OBJ_CHUNK_BYTES < obj_count(c->o)) {
        struct element *el = list_element(c->o, c->version);

        c->index = c->version++;
        if (el != NULL) {
            el->referenced = 1;
            c->value = element_value(el);
            return OK;
        }
        if (c->iterator != NULL)
            e = stored_chunk(c);
    }
    return e;
}

enum err txn_indexes(struct txn *t, struct obj *o, uint64_t index, bool reverse, struct txn_cursor *c)
{
    const struct elements *e = obj_elements(o);
    const struct element *el = e != NULL ? list_element(o, index) : NULL;

    if (obj_rows(o->type) == OBJ_ROWS_CHUNKS && e != NULL && (e->count > 0 || e->complete)) {
        check(!reverse);
        return chunks_open(t, o, index, c);
    }
    if (el == NULL || el->tomb) /* also where a walk begins in front of the first */
        return store_indexes(t, o, index, reverse, c);
    *c = (struct txn_cursor){.txn = t, .o = o, .kind = WALK_LIST, .reverse = reverse, .version = index};
    return OK;
}

static enum err list_next(struct txn_cursor *c)
{
    struct element *el = list_element(c->o, c->version);

    if (el == NULL && !obj_elements(c->o)->complete) {
        TRY(store_indexes(c->txn, c->o, c->version, c->reverse, c));
        return txn_cursor_next(c);
    }
    if (el == NULL || el->tomb)
        return ERR_NOT_FOUND;
    c->index = c->version;
    c->value = element_value(el);
    c->version = c->reverse ? c->version - 1 : c->version + 1;
    return OK;
}

enum err txn_scores(struct txn *t, struct obj *o, double score, struct slice member, bool reverse, struct txn_cursor *c)
{
    enum err e = order_walk(t, o, score, member, reverse, c);

    if (e == ERR_NOT_FOUND)
        e = windows_walk(t, o, score, member, reverse, c);
    if (e != ERR_NOT_FOUND)
        return e;
    order_note_read(o, ORDER_QUERY_ROWS);
    TRY(store_scores(t, o, score, member, reverse, c));
    windows_watch(c, o, score, member);
    return OK;
}

enum err store_scores(struct txn *t, struct obj *o, double score, struct slice member, bool reverse, struct txn_cursor *c)
{
    bool last = member.size == SIZE_MAX;

    TRY(rows_down(t, o));
    row_score(&t->row, o->slot, obj_big_get(o).id, score, last ? (struct slice){0} : member);
    if (last)
        row_successor(&t->row); /* behind every member of that score */
    return walk(t, o, WALK_SCORES, reverse, c);
}

/* ---- All, in no order ---- */

bool txn_in_memory(const struct obj *o)
{
    return o->form == OBJ_BIG && obj_elements(o) != NULL && obj_elements(o)->complete;
}

bool txn_has_order(const struct obj *o)
{
    return txn_in_memory(o) && obj_elements(o)->order != NULL;
}

bool txn_is_large(const struct obj *o)
{
    const struct elements *e = obj_elements(o);

    if (o->form != OBJ_BIG)
        return false;
    if (obj_rows(o->type) == OBJ_ROWS_CHUNKS)
        return obj_count(o) >= LARGE_BYTES;
    return (e != NULL && e->bytes >= LARGE_BYTES) || ((e == NULL || !e->complete) && obj_count(o) >= LARGE_COUNT);
}

enum err txn_elements_all(struct txn *t, struct obj *o, struct txn_cursor *c)
{
    enum err e = txn_in_memory(o) ? OK : elements_fetch(t, o); /* once: who asks for all of them does so again */

    if (e == ERR_NOT_FOUND)
        return txn_elements(t, o, 0, c);
    TRY(e);
    *c = (struct txn_cursor){.txn = t, .o = o, .kind = WALK_ALL, .version = obj_elements(o)->changed};
    return OK;
}

static enum err all_next(struct txn_cursor *c)
{
    const struct elements *e = obj_elements(c->o);

    if (e == NULL || c->version != e->changed)
        return err_set(ERR_CORRUPT, "a collection was changed under a walk");
    for (; c->place.block < e->segment_count; c->place = (struct order_place){c->place.block + 1, 0}) {
        const struct segment *s = &e->segments[c->place.block];

        while (c->place.at < s->capacity) {
            const struct element *el = element_of_cell(s->cells[c->place.at++]);

            if (el == NULL || el->tomb)
                continue;
            c->name = element_name(el);
            c->value = element_value(el);
            c->hash = el->hash;
            return OK;
        }
    }
    return ERR_NOT_FOUND;
}

/* ---- Steps ---- */

enum err txn_cursor_next(struct txn_cursor *c)
{
    struct cursor *cursor = c->iterator;
    struct row row;

    /* Only reads are recalled here. On a pool thread, a write command does not expect its walk to be interrupted. */
    if (c->txn->options.may_wait && !c->txn->options.permits.writes)
        TRY(recall_check(c->txn));
    if (c->order != NULL)
        return order_walk_next(c);
    if (c->kind == WALK_SORTED)
        return sorted_walk_next(c);
    if (c->kind == WALK_ALL)
        return all_next(c);
    if (c->kind == WALK_LIST)
        return list_next(c);
    if (c->kind == WALK_CHUNKS)
        return chunks_next(c);
    if (c->kind == WALK_ORDERED)
        return ordered_walk_next(c);
    if (c->kind == WALK_WINDOW)
        return windows_walk_next(c);
    if (c->started) {
        if (c->reverse)
            cursor_back(cursor);
        else
            cursor_next(cursor);
    }
    c->started = true;
    if (c->kind == WALK_SCORES && c->o != NULL)
        windows_note_step(c);
    if (!cursor_valid(cursor))
        return cursor_error(cursor);
    TRY(c->kind == WALK_INDEXES ? row_parse_index(cursor_key(cursor), &row) : row_parse(cursor_key(cursor), &row));
    c->name = row.name;
    c->hash = row.hash;
    c->index = row.index;
    c->score = row.score;
    c->value = cursor_value(cursor);
    return OK;
}

void txn_cursor_close(struct txn_cursor *c)
{
    if (c->kind == WALK_ORDERED)
        ordered_walk_close(c);
    if (c->kind == WALK_SORTED)
        sequence_free(c->sequence);
    c->sequence = NULL;
    cursor_close(c->iterator);
    c->iterator = NULL;
}
