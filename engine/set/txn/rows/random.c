/*
 * random.c - a uniformly random element of a BIG object, and a uniformly random key: from memory if it has them, else from the store.
 *
 * The store is read only on a thread that may wait. A draw that started again whenever it met the disk would favour cached rows.
 */
#include "engine/set/txn/rows/random.h"

#include "engine/key/row.h"
#include "engine/set/object/draw.h"
#include "engine/set/txn/rows/rows_priv.h"
#include "engine/set/txn/work_budget.h"

enum {
    CELL_TRIES = 400,
    SLOT_TRIES = 100,           /* the chosen slot may be emptied before it is locked */
    CANDIDATES_MIN = 64,        /* a scan for a live key chooses among so many, if there are as many */
};

/* ---- Rows of the store ---- */

struct source {
    struct cursor *cursor;
    const struct table *known; /* keys: rows that this table has are passed over; NULL: the rows are elements */
    slot_t slot;
    uint64_t id; /* of the elements' object */
    struct row row;
    struct buf from, name, value; /* where to seek; the row that was kept */
    uint32_t hash;                /* of that row */
    struct elements *elements;    /* a batch: the rows that are kept go here, */
    struct buf drawn;             /* and pointers to them here */
};

static enum err source_settle(struct source *s, uint32_t *hash)
{
    for (; cursor_valid(s->cursor); cursor_next(s->cursor)) {
        TRY(row_parse(cursor_key(s->cursor), &s->row));
        if (s->known == NULL || table_find(s->known, s->row.hash, s->row.name) == NULL) {
            *hash = s->row.hash;
            return OK;
        }
    }
    return cursor_error(s->cursor);
}

static enum err source_seek(void *context, uint32_t from, uint32_t *hash)
{
    struct source *s = context;

    if (s->known != NULL)
        row_key(&s->from, s->slot, from, (struct slice){0});
    else
        row_element(&s->from, s->slot, s->id, from, (struct slice){0});
    cursor_seek(s->cursor, buf_slice(&s->from));
    return source_settle(s, hash);
}

static enum err source_next(void *context, uint32_t *hash)
{
    struct source *s = context;

    cursor_next(s->cursor);
    return source_settle(s, hash);
}

static void source_keep(void *context)
{
    struct source *s = context;

    s->hash = s->row.hash;
    buf_clear(&s->name);
    buf_append_slice(&s->name, s->row.name);
    buf_clear(&s->value);
    buf_append_slice(&s->value, cursor_value(s->cursor));
}

static enum err source_draw(struct source *s, uint64_t count, struct rng *rng, uint8_t *crowding)
{
    const struct draw_rows rows = {.count = count, .context = s, .seek = source_seek, .next = source_next, .keep = source_keep};

    return draw_row(&rows, rng, crowding);
}

static void source_fini(struct source *s)
{
    cursor_close(s->cursor);
    buf_free(&s->from);
    buf_free(&s->name);
    buf_free(&s->value);
    buf_free(&s->drawn);
}

/* ---- Elements ---- */

/* NULL: the table is too sparse. */
static const struct element *element_in_memory(struct elements *e, struct rng *rng)
{
    elements_compact(e);
    for (int i = 0; i < CELL_TRIES; i++) {
        const struct segment *s = &e->segments[rng_below(rng, e->segment_count)];
        uint64_t at = rng_below(rng, e->segment_cells); /* of the largest segment, so that each cell is as likely as any other */
        const struct element *el = at < s->capacity ? element_of_cell(s->cells[at]) : NULL;

        if (el != NULL && !el->tomb)
            return el;
    }
    return NULL;
}

static enum err source_open_elements(struct txn *t, struct obj *o, struct source *s)
{
    *s = (struct source){.slot = o->slot, .id = obj_big_get(o).id};
    TRY(work_charge_unbounded(t));
    TRY(rows_down(t, o));
    row_id_start(&t->row2, o->slot, ROW_ELEMENT, s->id);
    TRY(cursor_open_prefix(t->set->store, family_of(t, o), STORE_DISK, buf_slice(&t->row2), &s->cursor));
    permit_watch_cursor(t, s->cursor);
    return OK;
}

static const struct element *find_or_remember(struct elements *e, uint32_t hash, struct slice name, struct slice value)
{
    const struct element *el = elements_find(e, hash, name);

    return el != NULL ? el : elements_remember(e, hash, name, value);
}

static enum err element_in_store(struct txn *t, struct obj *o, const struct element **out)
{
    struct source s;
    enum err e = source_open_elements(t, o, &s);

    if (e == OK)
        e = source_draw(&s, obj_count(o), txn_rng(t), &elements_of(o)->crowding);
    if (e == OK) {
        *out = find_or_remember(obj_elements(o), s.hash, buf_slice(&s.name), buf_slice(&s.value));
        obj_charge(&t->account, o);
    }
    source_fini(&s);
    return e;
}

static void source_keep_element(void *context)
{
    struct source *s = context;
    const void *el = find_or_remember(s->elements, s->row.hash, s->row.name, cursor_value(s->cursor));

    buf_append(&s->drawn, (const void *)&el, sizeof el);
}

enum err random_elements(struct txn *t, struct obj *o, size_t wanted, void *context,
                         void (*visit)(void *context, struct slice name, struct slice value))
{
    struct source s;
    const struct draw_rows rows = {
        .count = obj_count(o), .context = &s, .seek = source_seek, .next = source_next, .keep = source_keep_element};
    enum err e = source_open_elements(t, o, &s);
    const void **drawn;

    if (e == OK) {
        s.elements = elements_of(o);
        e = draw_batch(&rows, wanted, txn_rng(t), &s.elements->crowding);
        obj_charge(&t->account, o);
    }
    drawn = (const void **)(void *)s.drawn.data;
    for (size_t left = s.drawn.size / sizeof *drawn; left > 0 && e == OK; left--) {
        size_t at = rng_below(txn_rng(t), left);

        visit(context, element_name(drawn[at]), element_value(drawn[at]));
        drawn[at] = drawn[left - 1];
    }
    source_fini(&s);
    return e == ERR_AGAIN ? OK : e;
}

enum err txn_element_random(struct txn *t, struct obj *o, struct slice *name, struct slice *value)
{
    const struct element *el = txn_in_memory(o) ? element_in_memory(obj_elements(o), txn_rng(t)) : NULL;

    if (el == NULL)
        TRY(element_in_store(t, o, &el));
    *name = element_name(el);
    *value = element_value(el);
    return OK;
}

/* ---- Keys ---- */

static const struct obj *live_at(const struct table *table, uint32_t cell)
{
    const struct obj *o = table_at(table, cell);

    return o != NULL && (o->state & STATE_TOMB) == 0 ? o : NULL;
}

/* The slot has live objects. */
static const struct obj *key_in_memory(const struct slot *slot, struct rng *rng)
{
    const struct obj *o = NULL;
    uint64_t rank = rng_below(rng, slot->live);

    for (int i = 0; i < CELL_TRIES && o == NULL; i++)
        o = live_at(&slot->table, (uint32_t)rng_below(rng, slot->table.capacity));
    for (uint32_t cell = 0; cell < slot->table.capacity && o == NULL; cell++) /* the table is nearly all tombstones */
        if (live_at(&slot->table, cell) != NULL && rank-- == 0)
            o = table_at(&slot->table, cell);
    return o;
}

/* Chooses between the keys in memory and those that only the store has in proportion to their numbers. */
static enum err key_of_slot(struct set *set, struct space *space, slot_t number, struct rng *rng, struct buf *key)
{
    struct slot *slot = &space->slots[number];
    struct source s = {.known = &slot->table, .slot = number};
    enum err e;

    if (rng_below(rng, slot->keys) < slot->live) {
        const struct obj *o = key_in_memory(slot, rng);

        if (o != NULL)
            buf_append_slice(key, obj_key(o));
        return o != NULL ? OK : ERR_NOT_FOUND;
    }
    e = slot_rows_open(set, space, number, ROW_KEY, STORE_DISK, &s.cursor);
    if (e == OK)
        e = source_draw(&s, slot->keys - slot->live, rng, &slot->crowding);
    if (e == OK)
        buf_append_slice(key, buf_slice(&s.name));
    source_fini(&s);
    return e;
}

/* The slot of the key with that rank among all keys; the last slot if keys have gone meanwhile. `locks` waits for open transactions. */
static slot_t slot_of_rank(struct set *s, unsigned db, uint64_t rank, bool locks)
{
    struct space *space = set_space(s, db);
    unsigned number = 0;

    for (; space != NULL && (number = slot_bits_next(&space->populated, number)) < SLOTS; number++) {
        uint64_t here;

        if (atomic_load(&s->modes.hidden[number]))
            continue;
        here = locks ? set_slot_keys(s, db, (slot_t)number) : atomic_load(&space->slots[number].keys);
        if (rank < here)
            break;
        rank -= here;
    }
    return (slot_t)(number < SLOTS ? number : SLOTS - 1);
}

enum err set_random_key(struct set *s, unsigned db, uint64_t random, struct buf *key)
{
    enum err e = ERR_NOT_FOUND;
    struct rng rng;

    rng_seed(&rng, random);
    buf_clear(key);
    for (int i = 0; i < SLOT_TRIES && e == ERR_NOT_FOUND; i++) {
        uint64_t keys = set_keys_shown(s, db);
        struct space *space;
        slot_t number;

        if (!txn_open_in_this_thread()) /* another transaction may have emptied the database only for a moment */
            TRY(set_keys_committed(s, db, true, &keys));
        if (keys == 0)
            break;
        number = slot_of_rank(s, db, rng_below(&rng, keys), i > 0);
        slot_visit(s, number);
        if ((space = set_space(s, db)) != NULL && space->slots[number].keys > 0 && !atomic_load(&s->modes.hidden[number]))
            e = key_of_slot(s, space, number, &rng, key);
        slot_leave(s, number);
    }
    return e;
}

/* ---- Live keys among expired ones ---- */

struct candidates {
    struct rng rng;
    uint64_t count;
    uint64_t end; /* the cursor at which the scan stops */
    struct buf *chosen;
};

/* Reservoir sampling: all candidates are equally likely to remain. */
static void consider(void *context, const struct obj *o)
{
    struct candidates *c = context;

    if (set_scan_cursor_of(obj_key(o)) < c->end && rng_below(&c->rng, ++c->count) == 0) {
        buf_clear(c->chosen);
        buf_append_slice(c->chosen, obj_key(o));
    }
}

static enum err scan_candidates(struct set *s, unsigned db, uint64_t cursor, msec_t now_ms, struct candidates *c)
{
    while (c->count < CANDIDATES_MIN && cursor < c->end) {
        TRY(set_scan(s, db, SLOTS, cursor, CANDIDATES_MIN, now_ms, consider, c, &cursor));
        if (cursor == 0)
            break;
    }
    return OK;
}

enum err set_random_live_key(struct set *s, unsigned db, uint64_t random, msec_t now_ms, struct buf *key)
{
    struct candidates c = {.end = UINT64_MAX, .chosen = key};
    uint64_t start = set_scan_cursor_of(buf_slice(key));

    rng_seed(&c.rng, random);
    TRY(scan_candidates(s, db, start, now_ms, &c));
    c.end = start;
    TRY(scan_candidates(s, db, 0, now_ms, &c));
    return c.count > 0 ? OK : ERR_NOT_FOUND;
}
