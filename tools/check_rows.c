/*
 * check_rows.c - one walk over a family: slots in order, inside a slot elements, garbage, keys, scores, hints.
 *
 * (1) The elements of a slot come before its keys and the scores behind them, so that what belongs together is known
 *     when the slot ends. The exceptions are a key that was renamed from another slot and one that MOVE has taken: what is left open
 *     is matched at the end.
 * (2) Only reads.
 */
#include "tools/check_rows.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "engine/key/rank_node.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/object/obj.h"
#include "engine/store/store.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct id_rows { /* one id of the slot */
    uint64_t id, elements, scores, count;
    uint64_t ranked;     /* members that the root of its rank counts has; 0: there is none */
    unsigned slot;
    uint8_t type;
    bool sparse;         /* a hash in which only fields that expire have a row by time */
    bool named, garbage; /* by a record, by a garbage row */
};

struct walk {
    struct check_rows *out;
    check_found *found;
    void *context;
    unsigned slot;
    struct id_rows *ids; /* of the slot: one for each kind of row that an id has */
    size_t count, capacity;
    struct buf open;     /* struct id_rows: rows without a key in their slot, and keys whose rows lie in another slot */
};

static int by_id(const void *a, const void *b)
{
    const struct id_rows *x = a, *y = b;

    return (x->id > y->id) - (x->id < y->id);
}

/* The rows of one kind and id follow each other. */
static struct id_rows *id_get(struct walk *w, uint64_t id)
{
    if (w->count > 0 && w->ids[w->count - 1].id == id)
        return &w->ids[w->count - 1];
    ALLOC_GROW(w->ids, w->count, w->capacity, 64);
    w->ids[w->count] = (struct id_rows){.id = id, .slot = w->slot};
    return &w->ids[w->count++];
}

static struct id_rows id_join(const struct id_rows *a, const struct id_rows *b)
{
    struct id_rows both = a->named ? *a : *b;

    both.elements = a->elements + b->elements;
    both.scores = a->scores + b->scores;
    both.ranked = a->ranked + b->ranked;
    both.garbage = a->garbage || b->garbage;
    return both;
}

/* Whether a BIG value of this type, whose record counts so many, may have these rows. */
static bool is_counted(const struct id_rows *i)
{
    if (i->type == OBJ_JSON) /* its record counts its pages */
        return i->elements == i->count;
    switch (obj_rows(i->type)) {
    case OBJ_ROWS_CHUNKS: return true;                     /* what is all zeros has no row */
    case OBJ_ROWS_INDEXED: return i->elements <= i->count; /* the ends are in the record */
    case OBJ_ROWS_NAMED: return i->elements == i->count;
    case OBJ_ROWS_ORDERED: return i->elements >= i->count; /* groups have rows, too */
    case OBJ_ROWS_SCORED: return i->elements == i->count && (i->sparse ? i->scores <= i->count : i->scores == i->count);
    }
    return true;
}

static void id_end(struct walk *w, const struct id_rows *i)
{
    char text[160];

    if (i->id > w->out->id_max)
        w->out->id_max = i->id;
    w->out->ranked += i->named && i->ranked != 0;
    if (!i->named && !i->garbage) {
        snprintf(text, sizeof text, "id %" PRIu64 " has %" PRIu64 " elements but no key", i->id, i->elements + i->scores);
        w->out->adrift++;
        w->found(w->context, (slot_t)i->slot, text);
    } else if (i->named && !i->garbage && !is_counted(i)) {
        snprintf(text, sizeof text, "id %" PRIu64 ": the record counts %" PRIu64 ", there are %" PRIu64 " elements and %" PRIu64
                 " scores", i->id, i->count, i->elements, i->scores);
        w->out->miscounted++;
        w->found(w->context, (slot_t)i->slot, text);
    } else if (i->named && !i->garbage && i->ranked != 0 && i->ranked != i->count) {
        (void)snprintf(text, sizeof text, "id %" PRIu64 ": the record counts %" PRIu64 ", the rank counts %" PRIu64, i->id, i->count,
                       i->ranked);
        w->out->miscounted++;
        w->found(w->context, (slot_t)i->slot, text);
    }
}

static void slot_end(struct walk *w)
{
    if (w->count > 1)
        qsort(w->ids, w->count, sizeof *w->ids, by_id);
    for (size_t i = 0; i < w->count; i++) {
        if (i + 1 < w->count && w->ids[i + 1].id == w->ids[i].id)
            w->ids[i + 1] = id_join(&w->ids[i], &w->ids[i + 1]);
        else if (w->ids[i].named || w->ids[i].garbage)
            id_end(w, &w->ids[i]);
        else
            buf_append(&w->open, &w->ids[i], sizeof *w->ids);
    }
    w->count = 0;
}

static void open_end(struct walk *w)
{
    struct id_rows *all = (struct id_rows *)w->open.data;
    size_t count = w->open.size / sizeof *all;

    if (count > 1)
        qsort(all, count, sizeof *all, by_id);
    for (size_t i = 0; i < count; i++) {
        struct id_rows one = all[i];

        if (i + 1 < count && all[i + 1].id == one.id && all[i + 1].slot == one.slot && all[i + 1].named != one.named)
            one = id_join(&one, &all[++i]);
        id_end(w, &one);
    }
}

/* The record of a BIG value of that slot names an id. */
static enum err big_take(struct walk *w, slot_t slot, const struct record *r)
{
    struct id_rows elsewhere = {0}, *i;

    if (r->value.size < sizeof(struct obj_big))
        return err_set(ERR_CORRUPT, "slot %u: a record of %zu bytes has no collection ID", slot, r->value.size);
    memcpy(&elsewhere.id, r->value.data, sizeof elsewhere.id);
    row_id_resolve(&slot, &elsewhere.id);
    elsewhere.slot = slot;
    i = slot == w->slot ? id_get(w, elsewhere.id) : &elsewhere;
    i->named = true;
    i->count = r->count;
    i->type = r->type;
    i->sparse = r->type == OBJ_HASH_TIMED && obj_timed_tag(r->value).size > 0;
    if (i == &elsewhere)
        buf_append(&w->open, &elsewhere, sizeof elsewhere);
    w->out->big++;
    return OK;
}

/* A value that MOVE has taken keeps its rows until they are copied. ERR_NOT_FOUND: the row is of another kind. */
static enum err transfer_take(struct walk *w, struct slice key, struct slice value)
{
    struct slice name;
    struct record r;
    lsn_t position;

    TRY(row_parse_transfer(key, &position, &name));
    TRY(record_decode(value, &r));
    if (position > w->out->last_change)
        w->out->last_change = position;
    return r.form == OBJ_BIG ? big_take(w, hash_slot(name), &r) : OK;
}

static enum err key_take(struct walk *w, const struct row *row, struct slice value)
{
    struct check_slot *slot = &w->out->slots[w->slot];
    struct record r;

    TRY(record_decode(value, &r));
    if (hash_slot(row->name) != w->slot || hash_name(row->name) != row->hash)
        return err_set(ERR_CORRUPT, "slot %u: a key belongs to another slot", w->slot);
    if (r.marks & OBJ_MARK_INCOMPLETE)
        return err_set(ERR_CORRUPT, "slot %u: a change to a key was skipped because of a damaged file (see INTEGRITY KEYS)", w->slot);
    w->out->keys++;
    slot->rows_keys++;
    slot->rows_expires += r.expire_ms != 0;
    if (r.last_change > w->out->last_change)
        w->out->last_change = r.last_change;
    return r.form == OBJ_BIG ? big_take(w, row->slot, &r) : OK;
}

static enum err ranks_take(struct walk *w, const struct row *row, struct slice value)
{
    struct id_rows *i = id_get(w, row->id);
    struct rank_node node;

    TRY(rank_node_decode(value, &node));
    if (row->index == 0)
        i->ranked = rank_node_members(&node);
    return OK;
}

/* "floor", 0 or "count", slot: a name, a zero byte, a number in four bytes. */
static enum err node_take(struct walk *w, struct slice key, struct slice value)
{
    uint64_t words[3];
    uint32_t number;
    enum err e = transfer_take(w, key, value);

    if (e != ERR_NOT_FOUND)
        return e;
    if (key.size == 3 + 6 + 4 && memcmp(key.data + 3, "floor", 6) == 0 && value.size == sizeof w->out->floor) {
        memcpy(&w->out->floor, value.data, sizeof w->out->floor);
        return OK;
    }
    if (key.size != 3 + 6 + 4 || memcmp(key.data + 3, "count", 6) != 0 || value.size != sizeof words)
        return OK; /* a row of another kind: not ours to judge */
    memcpy(&number, key.data + 9, sizeof number);
    number = __builtin_bswap32(number);
    if (number >= SLOTS)
        return err_set(ERR_CORRUPT, "a count row of slot %u", number);
    memcpy(words, value.data, sizeof words);
    w->out->slots[number].count_row = true;
    w->out->slots[number].keys = words[0];
    w->out->slots[number].expires = words[1];
    w->out->slots[number].counted_at = words[2];
    return OK;
}

static enum err row_take(struct walk *w, struct slice key, struct slice value)
{
    struct row row;

    w->out->rows++;
    w->out->bytes += key.size + value.size;
    if (key.size > 3 && key.data[0] == 0xff && key.data[1] == 0xff) {
        if (w->slot < SLOTS)
            slot_end(w);
        w->slot = SLOTS;
        return node_take(w, key, value);
    }
    TRY(row_parse(key, &row));
    if (row.slot >= SLOTS)
        return err_set(ERR_CORRUPT, "a row of slot %u", row.slot);
    if (row.slot != w->slot)
        slot_end(w);
    w->slot = row.slot;
    switch (row.kind) {
    case ROW_ELEMENT:
        w->out->elements++;
        id_get(w, row.id)->elements++;
        return OK;
    case ROW_SCORE:
        w->out->scores++;
        id_get(w, row.id)->scores++;
        return OK;
    case ROW_RANKS: return ranks_take(w, &row, value);
    case ROW_GARBAGE:
        w->out->garbage++;
        id_get(w, row.id)->garbage = true;
        return OK;
    case ROW_EXPIRY:
        w->out->hints++;
        return OK;
    case ROW_KEY: return key_take(w, &row, value);
    case ROW_NODE: break;
    }
    return err_set(ERR_CORRUPT, "slot %u: a row of an unknown kind", row.slot);
}

enum err check_rows(struct store *s, struct family *f, struct check_rows *out, check_found *found, void *context)
{
    struct walk w = {.out = out, .found = found, .context = context};
    struct cursor *c = NULL;
    enum err e = cursor_open(s, f, STORE_DISK, SLICE_LITERAL("\0"), SLICE_LITERAL("\xff\xff\xff\xff"), &c);

    if (e != OK)
        return e;
    for (cursor_seek(c, SLICE_LITERAL("\0")); cursor_valid(c) && e == OK; cursor_next(c))
        e = row_take(&w, cursor_key(c), cursor_value(c));
    if (e == OK && (e = cursor_error(c)) == ERR_NOT_FOUND)
        e = OK;
    if (e == OK) {
        slot_end(&w);
        open_end(&w);
    }
    cursor_close(c);
    free(w.ids);
    buf_free(&w.open);
    return e;
}
