/*
 * preload.c - brings keys and elements into memory before their commands run, many with one call of the store.
 *
 * The slots stay locked from the look into their tables until the objects are there, so the records are the current ones. Locks are
 * tried, never waited for. Whatever goes wrong is left to the command, which looks its key up as always.
 *
 * The txn_ functions run before a command is admitted, so they leave alone what no command may look at: hidden slots, and everything
 * during replay.
 */
#include "engine/set/txn/rows/preload.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "engine/key/row.h"
#include "engine/set/cache/key_index.h"
#include "engine/set/cache/weight.h"
#include "engine/set/txn/rows/rows_priv.h"

#include <stdlib.h>

enum {
    ROW_BYTES_MAX = 512 << 10,
    BATCHED_MIN = 4,                  /* fewer names are looked up one by one */
    BATCHED_ELEMENT_BYTES_MAX = 1024, /* on average; a batch holds all its values at once, and asks for no permit */
    SORTED_MAX = 8192,                /* names that are sorted together */
};

/* Rows for one call of the store. Their keys lie one after the other in t->row2. */
struct rows {
    size_t count;
    size_t whose[STORE_LOOKUPS_MAX]; /* of each: its index among the caller's keys or names */
    struct store_lookup lookups[STORE_LOOKUPS_MAX];
};

/* Adds t->row. */
static void rows_add(struct txn *t, struct rows *r, size_t whose)
{
    if (r->count == 0)
        buf_clear(&t->row2);
    buf_append_slice(&t->row2, buf_slice(&t->row));
    r->whose[r->count] = whose;
    r->lookups[r->count++] = (struct store_lookup){.key.size = t->row.size};
}

/* Long rows are left to the command, whose memory is bounded (bounds.h). */
static bool is_kept(const struct store_lookup *lookup)
{
    return lookup->result == OK && lookup->value.bytes.size <= ROW_BYTES_MAX;
}

static void rows_look_up(struct txn *t, struct family *f, struct rows *r, struct txn_preloaded *out)
{
    if (r->count == 0)
        return;
    for (size_t i = 0, at = 0; i < r->count; at += r->lookups[i++].key.size)
        r->lookups[i].key.data = t->row2.data + at;
    store_get_near(t->set->store, f, r->lookups, r->count);
    for (size_t i = 0; i < r->count; i++) {
        out->absent += r->lookups[i].result == ERR_NOT_FOUND;
        out->cold += r->lookups[i].result == ERR_COLD;
        out->bytes += is_kept(&r->lookups[i]) ? 0 : r->lookups[i].value.bytes.size;
    }
}

static void admit(struct txn *t, struct obj *o, struct txn_preloaded *out)
{
    load_admit(t, o);
    o->state |= STATE_REFERENCED;
    out->bytes += obj_memory(o);
}

/* ---- Keys ---- */

enum err preload_key(struct txn *t, slot_t number, struct slice key, enum store_tier tier, struct obj **out, struct txn_preloaded *done)
{
    const struct slot *slot = &t->space->slots[number];
    uint32_t hash = hash_name(key);
    struct obj *o = table_find(&slot->table, hash, key);

    if (o == NULL) {
        if (key_index_excludes(t->set, slot, key))
            return ERR_NOT_FOUND;
        TRY(load_record(t->set, t->space, number, hash, key, tier, &t->row, &o));
        admit(t, o, done);
    }
    *out = o;
    return OK;
}

struct wanted {
    struct slice key;
    uint32_t hash;
    slot_t slot;
    bool locked; /* by this entry */
    bool ours;   /* by this entry or an earlier one */
};

static void lock_slots(struct set *s, struct wanted *w, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        w[i].ours = w[i].locked = lock_table_try(&s->locks, w[i].slot);
        for (size_t k = 0; k < i && !w[i].ours; k++)
            w[i].ours = w[k].locked && w[k].slot == w[i].slot;
    }
}

static bool is_missing(const struct txn *t, const struct wanted *w, size_t i)
{
    const struct slot *slot = &t->space->slots[w[i].slot];

    if (!w[i].ours || slot->live == slot->keys || atomic_load(&t->set->modes.hidden[w[i].slot]) ||
        table_find(&slot->table, w[i].hash, w[i].key) != NULL || key_index_excludes(t->set, slot, w[i].key))
        return false;
    for (size_t k = 0; k < i; k++)
        if (w[k].ours && w[k].hash == w[i].hash && slice_equal(w[k].key, w[i].key))
            return false;
    return true;
}

static void add_missing(struct txn *t, const struct wanted *w, size_t count, struct rows *r)
{
    for (size_t i = 0; i < count; i++) {
        if (!is_missing(t, w, i))
            continue;
        row_key(&t->row, w[i].slot, w[i].hash, w[i].key);
        rows_add(t, r, i);
    }
}

static void load_missing(struct txn *t, const struct wanted *w, size_t count, struct txn_preloaded *out)
{
    struct rows r = {0};

    add_missing(t, w, count, &r);
    rows_look_up(t, set_family(t->set, t->space), &r, out);
    for (size_t i = 0; i < r.count; i++) {
        const struct wanted *key = &w[r.whose[i]];
        struct obj *o;

        if (is_kept(&r.lookups[i]) && load_decode(r.lookups[i].value.bytes, key->slot, key->hash, key->key, &o) == OK)
            admit(t, o, out);
        store_value_free(&r.lookups[i].value);
    }
}

void txn_preload(struct txn *t, unsigned db, const struct slice *keys, size_t count, struct txn_preloaded *out)
{
    struct set *s = t->set;
    struct wanted w[TXN_PRELOAD_MAX];
    struct set_wanted places[TXN_PRELOAD_MAX];

    check(count > 0 && count <= TXN_PRELOAD_MAX && t->locks.slot_count == 0);
    out->named += count;
    if (atomic_load(&s->replaying) != 0)
        return;
    for (size_t i = 0; i < count; i++) {
        w[i] = (struct wanted){.key = keys[i], .hash = hash_name(keys[i]), .slot = hash_slot(keys[i])};
        places[i] = (struct set_wanted){.hash = w[i].hash, .slot = w[i].slot};
    }
    set_prefetch(s, db, places, count, false);
    lock_slots(s, w, count);
    txn_select(t, db); /* under the locks, which a SWAPDB needs too */
    if (t->space != NULL)
        load_missing(t, w, count, out);
    for (size_t i = 0; i < count; i++)
        if (w[i].locked)
            lock_table_unlock(&s->locks, w[i].slot);
    txn_evict(t);
}

void preload_start_reads(struct txn *t, slot_t number, const struct slice *keys, size_t count)
{
    for (size_t at = 0; at < count;) {
        struct wanted w[TXN_PRELOAD_MAX];
        struct rows r = {0};
        size_t some = 0;

        for (; some < TXN_PRELOAD_MAX && at < count; at++)
            w[some++] = (struct wanted){.key = keys[at], .hash = hash_name(keys[at]), .slot = number, .ours = true};
        add_missing(t, w, some, &r);
        rows_look_up(t, set_family(t->set, t->space), &r, &(struct txn_preloaded){0});
        for (size_t i = 0; i < r.count; i++)
            store_value_free(&r.lookups[i].value);
    }
}

/* ---- Elements ---- */

/* An element that a request names. */
struct named {
    struct slice name;
    uint32_t hash;
};

/* Whether the object has elements by name that may be in the store only. */
static bool has_cold_elements(const struct obj *o)
{
    return (o->state & STATE_TOMB) == 0 && o->form == OBJ_BIG && !txn_in_memory(o) &&
           (obj_rows(o->type) == OBJ_ROWS_NAMED || obj_rows(o->type) == OBJ_ROWS_SCORED);
}

static int by_row(const void *a, const void *b)
{
    const struct named *x = a, *y = b;

    return x->hash != y->hash ? (x->hash > y->hash) - (x->hash < y->hash) : slice_compare(x->name, y->name);
}

/* Lists the names that are not in the object's table, in the order of their rows. Returns how many there are. */
static size_t list_unknown(struct obj *o, const struct slice *names, size_t count, size_t step, struct named *out)
{
    size_t unknown = 0;

    for (size_t i = 0; i < count; i++) {
        out[unknown] = (struct named){names[i * step], hash_name(names[i * step])};
        unknown += elements_find(elements_of(o), out[unknown].hash, out[unknown].name) == NULL;
    }
    qsort(out, unknown, sizeof *out, by_row);
    return unknown;
}

/* `list` is sorted, so duplicates are adjacent. An earlier batch may have loaded a name already. */
static void load_elements(struct txn *t, struct obj *o, const struct named *list, size_t count, struct txn_preloaded *out)
{
    struct elements *e = obj_elements(o);
    struct rows r = {0};

    for (size_t i = 0; i < count; i++) {
        if ((i > 0 && by_row(&list[i - 1], &list[i]) == 0) || elements_find(e, list[i].hash, list[i].name) != NULL)
            continue;
        row_element(&t->row, o->slot, obj_big_get(o).id, list[i].hash, list[i].name);
        rows_add(t, &r, i);
    }
    rows_look_up(t, family_of(t, o), &r, out);
    for (size_t i = 0; i < r.count; i++) {
        const struct named *named = &list[r.whose[i]];
        struct slice value = r.lookups[i].value.bytes;

        if (is_kept(&r.lookups[i])) {
            (void)elements_remember(e, named->hash, named->name, value);
            out->bytes += sizeof(struct element) + named->name.size + value.size;
        } else if (r.lookups[i].result == ERR_NOT_FOUND && named->name.size <= ROW_BYTES_MAX) {
            elements_remember_absent(e, named->hash, named->name);
            out->bytes += sizeof(struct element) + named->name.size;
        }
        store_value_free(&r.lookups[i].value);
    }
    obj_charge(&t->account, o);
}

void txn_preload_elements(struct txn *t, unsigned db, struct slice key, const struct slice *names, size_t count, struct txn_preloaded *out)
{
    struct set *s = t->set;
    slot_t number = hash_slot(key);
    struct named list[TXN_PRELOAD_MAX];
    struct obj *o = NULL;

    check(count > 0 && count <= TXN_PRELOAD_MAX && t->locks.slot_count == 0);
    out->named += count;
    if (atomic_load(&s->replaying) != 0 || !lock_table_try(&s->locks, number))
        return;
    txn_select(t, db);
    if (t->space != NULL && !atomic_load(&s->modes.hidden[number]) && preload_key(t, number, key, STORE_DISK_ONCE, &o, out) == OK &&
        has_cold_elements(o))
        load_elements(t, o, list, list_unknown(o, names, count, 1, list), out);
    lock_table_unlock(&s->locks, number);
    txn_evict(t);
}

/* ---- Elements, inside a transaction ---- */

/* Returns whether the transaction has room for more. */
static bool load_in_batches(struct txn *t, struct obj *o, const struct named *list, size_t count)
{
    for (size_t at = 0; at < count; at += STORE_LOOKUPS_MAX) {
        struct txn_preloaded done = {0};

        load_elements(t, o, list + at, count - at < STORE_LOOKUPS_MAX ? count - at : STORE_LOOKUPS_MAX, &done);
        if (!bounds_may_keep(t, done.bytes) || done.bytes > ROW_BYTES_MAX)
            return false;
    }
    return true;
}

/* Neighbouring rows share their files, filters and index blocks, so a sorted batch costs a fraction of single look-ups. */
void preload_named(struct txn *t, struct obj *o, const struct slice *names, size_t count, size_t step)
{
    struct named *list;
    bool has_room = true;

    if (count < BATCHED_MIN || !txn_may_wait(t) || !has_cold_elements(o) || !bounds_may_keep(t, 0) ||
        weight_bytes(o) > obj_count(o) * BATCHED_ELEMENT_BYTES_MAX)
        return;
    list = xmalloc((count < SORTED_MAX ? count : SORTED_MAX) * sizeof *list);
    for (size_t at = 0; at < count && has_room; at += SORTED_MAX) {
        size_t unknown = list_unknown(o, names + at * step, count - at < SORTED_MAX ? count - at : SORTED_MAX, step, list);

        has_room = load_in_batches(t, o, list, unknown);
    }
    free(list);
}

enum err preload_element(struct txn *t, struct obj *o, struct slice name)
{
    struct slice value;
    enum err e = txn_element_get(t, o, name, &value);
    uint32_t hash;

    if (e != ERR_NOT_FOUND || !has_cold_elements(o))
        return e == ERR_NOT_FOUND ? OK : e;
    hash = hash_name(name);
    if (elements_find(obj_elements(o), hash, name) == NULL && bounds_may_keep(t, sizeof(struct element) + name.size)) {
        elements_remember_absent(obj_elements(o), hash, name);
        obj_charge(&t->account, o);
    }
    return OK;
}
