/*
 * weight.c - how many bytes the data set has.
 *
 * (1) The weight of a key follows from its record alone, and from nothing there that a replay may find otherwise (where a large list
 *     begins): it is the same before a key leaves memory and after it has come back.
 * (2) A slot has the sum of its keys, and the set that of all slots, but for what transactions have not passed on yet.
 * (3) When the weighing begins, and for keys that come from another node, the keys of a slot are weighed in the order of their hashes,
 *     a part at a time. A change counts only for keys that are weighed: those whose hash lies before the last `unweighed` ones.
 */
#include "engine/set/cache/cache.h"

#include "base/clock.h"
#include "base/log.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/cache/weight.h"

#define HASHES (UINT64_C(1) << 32)

enum {
    KEY_BYTES = 32,     /* of a row and its record, beside key and value */
    ELEMENT_BYTES = 16, /* the same for an element, */
    MEMBER_BYTES = 64,  /* and for a member of a large sorted set, which has two rows and whose names are not added up */
    PART_KEYS = 4096,
    PARTS_MAX = 64,
};

static uint64_t weight(const struct record *r, size_t key_size)
{
    uint64_t bytes = KEY_BYTES + key_size, elements = 0;
    struct obj_big big;

    if (r->form != OBJ_BIG || r->value.size < sizeof big)
        return bytes + r->value.size;
    memcpy(&big, r->value.data, sizeof big);
    switch (obj_rows(r->type)) {
    case OBJ_ROWS_CHUNKS: return bytes + r->count;
    case OBJ_ROWS_INDEXED:
    case OBJ_ROWS_ORDERED: elements = big.spare; break;
    case OBJ_ROWS_NAMED: elements = big.first - OBJ_BIG_FIRST; break; /* few, if it is from before they were counted */
    case OBJ_ROWS_SCORED:
        elements = r->count * (MEMBER_BYTES - ELEMENT_BYTES);
        if (r->type == OBJ_HASH_TIMED)
            elements += big.first - OBJ_BIG_FIRST;
        break;
    }
    return bytes + elements + r->count * ELEMENT_BYTES;
}

/* In 32 bits: from 2 GB on in megabytes. */
static uint32_t pack(uint64_t bytes)
{
    if (bytes < UINT64_C(1) << 31)
        return (uint32_t)bytes;
    bytes >>= 20;
    return UINT32_C(1) << 31 | (uint32_t)(bytes < INT32_MAX ? bytes : INT32_MAX);
}

static uint64_t unpack(uint32_t packed)
{
    return packed >> 31 == 0 ? packed : (uint64_t)(packed & INT32_MAX) << 20;
}

inline uint32_t weight_of(const struct obj *o)
{
    if (o->state & STATE_TOMB)
        return 0;
    if (o->form != OBJ_BIG)
        return weight_of_string(o->key_size, o->value_size);
    return pack(weight(&(struct record){.type = o->type, .form = o->form, .count = obj_count(o), .value = obj_value(o)}, o->key_size));
}

uint64_t weight_bytes(const struct obj *o)
{
    return unpack(weight_of(o));
}

uint32_t weight_of_string(size_t key_size, size_t value_size)
{
    return pack(KEY_BYTES + key_size + value_size);
}

/* ---- Changes ---- */

static void pass_on(struct set *s, int64_t delta)
{
    int64_t all = atomic_fetch_add_explicit(&cache_of(s)->data_bytes, delta, memory_order_relaxed) + delta;

    if (all > (int64_t)atomic_load_explicit(&cache_of(s)->maxdata.bytes, memory_order_relaxed) &&
        !atomic_load_explicit(&cache_of(s)->maxdata.overfull, memory_order_relaxed))
        atomic_store(&cache_of(s)->maxdata.overfull, true);
}

void weight_pass_on(struct account *a)
{
    int64_t delta = atomic_load_explicit(&a->weight_delta, memory_order_relaxed);

    atomic_store_explicit(&a->weight_delta, 0, memory_order_relaxed);
    if (delta != 0)
        pass_on(a->set, delta);
}

/* New keys replace those that are evicted at the bound, but not in the same slots at the same time. That must not start compactions. */
static bool makes_room(const struct account *a)
{
    uint64_t bound = atomic_load_explicit(&cache_of(a->set)->maxdata.bytes, memory_order_relaxed);

    return a->role == ACCOUNT_EVICTOR && data_bytes(a->set) < bound + bound / 16;
}

void weigh_change(struct account *a, struct space *space, struct obj *o, bool renamed)
{
    struct slot *slot = &space->slots[o->slot];
    uint32_t before = obj_weight(o), after = weight_of(o);
    int64_t delta = (int64_t)(unpack(after) - unpack(before)), step;

    if (before == 0 && after == 0 && (o->state & STATE_BLIND) != 0)
        atomic_fetch_add_explicit(&space->replayed_deletions, 1, memory_order_relaxed);
    if (delta == 0)
        return;
    obj_weight_set(o, after);
    if (!renamed && (delta > 0 || !makes_room(a))) /* a rename frees no rows but those that the reaper counts */
        reclaim_note_key(space, o, delta);
    if (!atomic_load_explicit(&cache_of(a->set)->maxdata.weighs, memory_order_relaxed) || o->db >= SET_DATABASES_MAX ||
        o->hash >= HASHES - slot->unweighed)
        return;
    step = atomic_load_explicit(&cache_of(a->set)->maxdata.step, memory_order_relaxed);
    slot->weight += (uint64_t)delta;
    delta += atomic_load_explicit(&a->weight_delta, memory_order_relaxed);
    atomic_store_explicit(&a->weight_delta, delta, memory_order_relaxed);
    if (delta > step || delta < -step)
        weight_pass_on(a);
}

void weight_forget(struct set *s, struct slot *slot)
{
    atomic_fetch_sub_explicit(&cache_of(s)->data_bytes, (int64_t)slot->weight, memory_order_relaxed);
    slot->weight = slot->unweighed = 0;
}

void weight_unknown(struct set *s, struct slot *slot)
{
    if (slot->keys == 0 && slot->table.used == 0 && slot->weight == 0)
        return;
    weight_forget(s, slot);
    slot->unweighed = HASHES;
    atomic_store(&cache_of(s)->maxdata.again, true);
    atomic_store(&cache_of(s)->maxdata.unweighed, true);
}

/* ---- Weighing what is there ---- */

/* Keys that only the store has, with hashes from `from` to `last`. */
static enum err weigh_rows(struct set *s, struct space *space, slot_t number, uint32_t from, uint32_t last, uint64_t *bytes)
{
    struct buf first = {0};
    struct cursor *c = NULL;
    enum err e;

    TRY(slot_rows_open(s, space, number, ROW_KEY, STORE_SCAN, &c));
    row_key(&first, number, from, (struct slice){0});
    for (cursor_seek(c, buf_slice(&first)); cursor_valid(c); cursor_next(c)) {
        struct record r;
        struct row row;

        if ((e = row_parse(cursor_key(c), &row)) != OK || (e = record_decode(cursor_value(c), &r)) != OK || row.hash > last)
            goto done;
        if (table_find(&space->slots[number].table, row.hash, row.name) == NULL)
            *bytes += unpack(pack(weight(&r, row.name.size)));
    }
    e = cursor_end(c);
done:
    cursor_close(c);
    buf_free(&first);
    return e;
}

/* A part of a slot, which is locked. */
static enum err weigh_part(struct set *s, struct space *space, slot_t number)
{
    struct slot *slot = &space->slots[number];
    uint64_t part = slot->keys / PARTS_MAX > PART_KEYS ? slot->keys / PARTS_MAX : PART_KEYS;
    uint64_t from = HASHES - slot->unweighed, end = slot->keys <= part ? HASHES : from + HASHES / slot->keys * part, bytes = 0;

    if (end > HASHES)
        end = HASHES;
    if (slot->live != slot->keys)
        TRY(weigh_rows(s, space, number, (uint32_t)from, (uint32_t)(end - 1), &bytes));
    for (uint32_t i = 0; i < slot->table.capacity; i++) {
        struct obj *o = table_at(&slot->table, i);

        if (o == NULL || o->hash < from || o->hash >= end)
            continue;
        obj_weight_set(o, weight_of(o));
        bytes += unpack(obj_weight(o));
    }
    slot->unweighed = HASHES - end;
    slot->weight += bytes;
    pass_on(s, (int64_t)bytes);
    return OK;
}

/* All keys are to be weighed. */
static void begin(struct set *s)
{
    struct space *space;

    atomic_store(&cache_of(s)->maxdata.unweighed, true); /* first, or set_data would report a complete weight of 0 */
    atomic_store(&cache_of(s)->maxdata.weighs, true);
    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;)
        for (unsigned i = 0; i < SLOTS && db < SET_DATABASES_MAX; i++) {
            lock_table_lock(&s->locks, i);
            if (space == set_space(s, db))
                weight_unknown(s, &space->slots[i]);
            else
                atomic_store(&cache_of(s)->maxdata.weighs, false); /* SWAPDB: once more */
            lock_table_unlock(&s->locks, i);
        }
}

static void retry_later(struct set *s, struct weighing *w)
{
    enum { RETRY_MS = 10000 };

    log_event(LOG_WARNING, "evictor: cannot determine the size of slot %u: %s", w->slot, err_text());
    atomic_store(&cache_of(s)->maxdata.again, true);
    w->retry_ms = clock_steady_ms() + RETRY_MS;
}

void weigh_some(struct set *s, struct weighing *w, int64_t until_us)
{
    struct space *space;

    if (!atomic_load(&cache_of(s)->maxdata.weighs))
        begin(s);
    if (!atomic_load(&cache_of(s)->maxdata.unweighed))
        return;
    if (w->slot == 0 && w->turn == 0) {
        if (clock_steady_ms() < w->retry_ms)
            return;
        atomic_store(&cache_of(s)->maxdata.again, false);
    }
    for (; w->slot < SLOTS; w->slot++, w->turn = 0)
        for (unsigned db; (space = set_space_next(s, &w->turn, &db)) != NULL;) {
            enum err e = OK;
            bool more = true;

            while (more && e == OK && db < SET_DATABASES_MAX) {
                if (clock_us(CLOCK_MONOTONIC) > until_us || s->stopping) {
                    w->turn--; /* this one again */
                    return;
                }
                if (!slot_lock_or_give_way(s, (slot_t)w->slot, true)) { /* eviction goes on by the weight of the other slots */
                    atomic_store(&cache_of(s)->maxdata.again, true);
                    break;
                }
                more = set_space(s, db) == space;
                if (!more)
                    atomic_store(&cache_of(s)->maxdata.again, true);
                more = more && space->slots[w->slot].unweighed != 0;
                if (more)
                    e = weigh_part(s, space, (slot_t)w->slot);
                lock_table_unlock(&s->locks, w->slot);
            }
            if (e != OK)
                retry_later(s, w);
        }
    w->slot = w->turn = 0;
    if (!atomic_load(&cache_of(s)->maxdata.again))
        atomic_store(&cache_of(s)->maxdata.unweighed, false);
}
