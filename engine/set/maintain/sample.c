/*
 * sample.c - candidates for eviction.
 *
 * (1) Samples go through the slots in order, so that one cursor reads the store forwards. A small slot offers all its keys. A large one
 *     offers some from a random place, with keys in memory and cold keys in their true proportion.
 * (2) The store is read with no slot locked, so a candidate may be gone by the time it is evicted.
 * (3) A cold key's time of use comes from the slot's index (key_index.h).
 * (4) The first hints of a slot may all be those of hash fields, which tell nothing about the expiry of their keys. Such a slot also offers
 *     the hints after them, and some records. A key whose hint lies between those of fields is found only by its record, so before writes
 *     are refused, a search reads on until it has records that expire.
 */
#include "engine/set/maintain/sample.h"

#include "base/alloc.h"
#include "base/log.h"
#include "engine/key/record.h"
#include "engine/set/cache/key_index.h"

#include <stdlib.h>

enum {
    SLOT_KEYS = 32,     /* that one slot offers, times the width of the sample */
    CELLS_PER_KEY = 16, /* of a table that are looked at */
    WINDOW_KEYS = 2048, /* that one cursor covers; with many more, the usual share of deleted rows would count as dense (dense.c) */
    WINDOW_SLOTS_MIN = 32,
    WINDOW_SLOTS_MAX = 512,
    STEPS_MAX = 8,      /* rows that are stepped over, before a seek is cheaper */
    EXPIRING_PART = 4,  /* where a smaller part of the keys expires, their hints are read in place of the records */
};

/* What to read of one slot. */
struct visit {
    struct space *space;
    unsigned db;
    slot_t number;
    struct cursor *cursor; /* NULL: nothing */
    bool reused;           /* it is at or before the slot's first row, or has passed no row of the slot */
    enum row_kind kind;
    bool whole;     /* else from a random hash on */
    msec_t hint_ms; /* hints are read from this time on */
    msec_t field_hint_ms; /* rule (4) applies to the hints up to this time; 0: it does not */
    bool searches;        /* records that do not expire are not counted */
};

static uint64_t rank_of(struct sample *v, uint32_t usage, msec_t expire_ms)
{
    uint32_t now_s = (uint32_t)(v->now_ms / 1000), idle_s = usage_idle_s(usage, now_s);

    switch (v->policy) {
    case SET_VOLATILE_LFU:
    case SET_ALLKEYS_LFU:
        return (uint64_t)(255 - usage_count(usage, now_s, &v->pace)) << 32 | idle_s;
    case SET_VOLATILE_RANDOM:
    case SET_ALLKEYS_RANDOM:
        return rng_next(v->rng);
    case SET_VOLATILE_TTL:
        return UINT64_MAX - (uint64_t)expire_ms;
    default:
        return (uint64_t)idle_s << 32 | (uint32_t)rng_next(v->rng); /* within one second all are equal */
    }
}

static struct candidate *offer(struct sample *v, const struct visit *at, struct slice key)
{
    ALLOC_GROW(v->list, v->count, v->capacity, 256);
    v->list[v->count] = (struct candidate){.key_at = v->keys.size, .key_size = key.size, .db = at->db, .slot = at->number};
    buf_append_slice(&v->keys, key);
    return &v->list[v->count++];
}

/* ---- With the slot locked ---- */

static void offer_objects(struct sample *v, const struct visit *at)
{
    const struct slot *slot = &at->space->slots[at->number];
    const struct table *table = &slot->table;
    uint32_t from = table->capacity != 0 ? (uint32_t)rng_below(v->rng, table->capacity) : 0;
    uint64_t wanted = (v->slot_keys * (uint64_t)slot->live + slot->keys - 1) / slot->keys;

    for (uint32_t i = 0; i < table->capacity && i < CELLS_PER_KEY * v->slot_keys && wanted > 0; i++) {
        const struct obj *o = table_at(table, (from + i) & (table->capacity - 1));
        struct candidate *c;

        if (o == NULL || (o->state & STATE_TOMB) != 0 || (o->expire_ms == 0 && policy_is_volatile(v->policy)))
            continue;
        c = offer(v, at, obj_key(o));
        c->usage = o->usage;
        c->rank = rank_of(v, c->usage, o->expire_ms);
        wanted--;
    }
}

/* The slot after the last one that a new cursor covers. Opening it reads a block of each file, which small slots should share. */
static unsigned window_end(const struct visit *at)
{
    uint64_t keys = atomic_load_explicit(&at->space->keys, memory_order_relaxed);
    unsigned slots = WINDOW_SLOTS_MIN;

    while (slots < WINDOW_SLOTS_MAX && keys * 2 * slots / SLOTS <= WINDOW_KEYS)
        slots *= 2;
    return (at->number / slots + 1) * slots;
}

/* The lock keeps the database's family from being dropped; an open cursor keeps what it saw. */
static enum err plan_rows(struct sample *v, struct visit *at)
{
    const struct slot *slot = &at->space->slots[at->number];
    struct sample_cursor *c = &v->cursors[at->db % SAMPLE_CURSORS];
    struct buf end = {0};
    enum err e = OK;

    at->reused = c->cursor != NULL && c->space == at->space && c->slot < at->number && at->number < c->end;
    if (!at->reused) {
        cursor_close(c->cursor);
        c->cursor = NULL;
        c->end = window_end(at);
        row_slot(&v->row, at->number);
        row_slot(&end, c->end);
        e = cursor_open(v->set->store, set_family(v->set, at->space), STORE_DISK_ONCE, buf_slice(&v->row), buf_slice(&end), &c->cursor);
        buf_free(&end);
    }
    c->space = at->space;
    c->slot = at->number;
    at->cursor = c->cursor;
    at->kind = v->policy == SET_VOLATILE_TTL || (policy_is_volatile(v->policy) && slot->expires < slot->keys / EXPIRING_PART) ? ROW_EXPIRY
                                                                                                                              : ROW_KEY;
    at->whole = slot->keys <= v->slot_keys;
    at->hint_ms = slot->hint_ms != NEVER_MS ? slot->hint_ms : 0;
    at->field_hint_ms = at->kind == ROW_EXPIRY && slot->field_hint_ms > v->now_ms ? slot->field_hint_ms : 0;
    return e;
}

/* Ranks the candidates from `first` on, which came from rows. Records of keys that are in memory are left out. */
static void rank_rows(struct sample *v, const struct visit *at, size_t first)
{
    const struct slot *slot = &at->space->slots[at->number];
    size_t kept = first;

    for (size_t i = first; i < v->count; i++) {
        struct candidate c = v->list[i];
        struct slice key = sample_key(v, &c);
        const struct obj *o = table_find(&slot->table, hash_name(key), key);

        if (o != NULL && (at->kind == ROW_KEY || (c.hint_ms <= at->field_hint_ms && sample_is_field_hint(v->policy, o, c.hint_ms))))
            continue;
        c.usage = o != NULL ? o->usage : key_index_usage(v->set, slot, key);
        c.rank = rank_of(v, c.usage, c.hint_ms);
        if (at->kind == ROW_KEY) /* offer_rows has put the record's time there */
            c.hint_ms = 0;
        v->list[kept++] = c;
    }
    v->count = kept;
}

/* ---- With no lock ---- */

/* To the first row at or after v->row. */
static void advance(struct sample *v, const struct visit *at)
{
    for (int i = 0; at->reused && i < STEPS_MAX && cursor_valid(at->cursor); i++, cursor_next(at->cursor))
        if (slice_compare(cursor_key(at->cursor), buf_slice(&v->row)) >= 0)
            return;
    cursor_seek(at->cursor, buf_slice(&v->row));
}

/* Reads rows of the slot until it has counted *left of them. */
static enum err offer_rows(struct sample *v, const struct visit *at, unsigned *left)
{
    struct cursor *c = at->cursor;

    for (; *left > 0 && cursor_valid(c); cursor_next(c)) {
        struct record record = {0};
        struct row row;
        bool suits;

        TRY(row_parse(cursor_key(c), &row));
        if (row.slot != at->number || row.kind != at->kind)
            break;
        if (at->kind == ROW_KEY)
            TRY(record_decode(cursor_value(c), &record));
        suits = at->kind == ROW_EXPIRY || record.expire_ms != 0 || !policy_is_volatile(v->policy);
        if (suits)
            offer(v, at, row.name)->hint_ms = at->kind == ROW_KEY ? record.expire_ms : row.expire_ms;
        if (suits || !at->searches)
            --*left;
    }
    return cursor_valid(c) ? OK : cursor_end(c);
}

static enum err read_rows(struct sample *v, const struct visit *at)
{
    unsigned left = at->whole ? 4 * v->slot_keys : v->slot_keys; /* the store may still have keys that were just deleted */

    if (at->kind == ROW_EXPIRY)
        row_expiry(&v->row, at->number, at->hint_ms, (struct slice){0});
    else
        row_key(&v->row, at->number, at->whole ? 0 : (uint32_t)rng_next(v->rng), (struct slice){0});
    advance(v, at);
    TRY(offer_rows(v, at, &left));
    if (left == 0 || at->whole || at->kind == ROW_EXPIRY)
        return OK;
    row_kind_start(&v->row, at->number, ROW_KEY);
    cursor_seek(at->cursor, buf_slice(&v->row));
    return offer_rows(v, at, &left);
}

static bool may_lose_keys(struct sample *v, const struct visit *at)
{
    const struct slot *slot = &at->space->slots[at->number];
    struct set *s = v->set;

    return at->space == set_space(s, at->db) && slot->keys > 0 && (slot->expires > 0 || !policy_is_volatile(v->policy)) &&
           !atomic_load(&s->modes.still[at->number]) && !atomic_load(&s->modes.hidden[at->number]);
}

static enum err offer_cold_keys(struct sample *v, struct visit *at)
{
    size_t first = v->count;
    enum err e = read_rows(v, at);

    at->reused = false;
    if (v->count > first && slot_lock_or_give_way(v->set, at->number, v->gives_way)) {
        rank_rows(v, at, first);
        lock_table_unlock(&v->set->locks, at->number);
    } else {
        v->count = first;
    }
    return e;
}

static enum err offer_beyond_field_hints(struct sample *v, struct visit *at)
{
    at->hint_ms = at->field_hint_ms + 1;
    TRY(offer_cold_keys(v, at));
    at->kind = ROW_KEY;
    at->searches = v->searches;
    v->passed_hints = true;
    return offer_cold_keys(v, at);
}

static void look_at(struct sample *v, struct visit *at)
{
    const struct slot *slot = &at->space->slots[at->number];
    enum err e = OK;

    if (!slot_lock_or_give_way(v->set, at->number, v->gives_way))
        return;
    if (may_lose_keys(v, at)) {
        offer_objects(v, at);
        if (slot->live != slot->keys)
            e = plan_rows(v, at);
        v->partial |= slot->keys > 4 * (uint64_t)v->slot_keys && (at->cursor == NULL || at->kind == ROW_KEY);
    }
    lock_table_unlock(&v->set->locks, at->number);
    if (e == OK && at->cursor != NULL)
        e = offer_cold_keys(v, at);
    if (e == OK && at->field_hint_ms != 0)
        e = offer_beyond_field_hints(v, at);
    if (e != OK)
        log_event(LOG_WARNING, "evictor: cannot evict keys from slot %u: %s", at->number, err_text());
}

/* Goes on through slots and databases until it has seen enough, at most once around. */
static void look_around(struct sample *v, size_t enough)
{
    struct space *space;

    for (unsigned slots = 0; slots < SLOTS && v->count < enough; slots++, v->slot = (v->slot + 1) % SLOTS) {
        size_t before = v->count;

        if (v->empty[v->slot] || v->set->stopping)
            continue;
        for (unsigned turn = 0, db; (space = set_space_next(v->set, &turn, &db)) != NULL;)
            if (db < SET_DATABASES_MAX && atomic_load_explicit(&space->keys, memory_order_relaxed) > 0)
                look_at(v, &(struct visit){.space = space, .db = db, .number = (slot_t)v->slot});
        v->empty[v->slot] = v->count == before;
    }
}

static int by_rank(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;

    return (x->rank < y->rank) - (x->rank > y->rank);
}

void sample_take(struct sample *v, enum set_policy policy, size_t enough, unsigned width)
{
    enough *= width;
    v->slot_keys = SLOT_KEYS * width;
    v->count = 0;
    buf_clear(&v->keys);
    v->policy = policy;
    v->pace = usage_pace_of(v->set);
    v->now_ms = clock_ms(CLOCK_REALTIME);
    v->partial = v->gives_way = true;
    v->passed_hints = false;
    for (size_t turns = 0; v->partial && v->count < enough && turns <= enough / v->slot_keys; turns++) { /* few slots: several places */
        v->partial = false;
        look_around(v, enough);
    }
    if (v->count == 0) { /* writers are refused if nothing is found, so look everywhere first */
        v->gives_way = false;
        sample_rest(v);
        look_around(v, enough);
    }
    if (v->count > 0)
        qsort(v->list, v->count, sizeof *v->list, by_rank);
}

void sample_search(struct sample *v, enum set_policy policy, size_t enough, unsigned width)
{
    sample_rest(v);
    v->searches = true;
    sample_take(v, policy, enough, width);
    v->searches = false;
}

bool sample_was_used(const struct sample *v, const struct candidate *c, const struct space *space)
{
    const struct slot *slot = &space->slots[c->slot];
    struct slice key = sample_key(v, c);
    const struct obj *o = table_find(&slot->table, hash_name(key), key);

    return (o != NULL ? o->usage : key_index_usage(v->set, slot, key)) != c->usage;
}

void sample_rest(struct sample *v)
{
    memset(v->empty, 0, sizeof v->empty);
    for (size_t i = 0; i < SAMPLE_CURSORS; i++) {
        cursor_close(v->cursors[i].cursor);
        v->cursors[i].cursor = NULL;
    }
}

void sample_fini(struct sample *v)
{
    sample_rest(v);
    free(v->list);
    buf_free(&v->keys);
    buf_free(&v->row);
}
