/*
 * key_index.c - keeps the indexes of cold keys in step with the slots' tables, and answers from them.
 *
 * The indexes take their memory from the objects' budget, up to a limit (set_index_limit). When that is reached, a new entry replaces an
 * old one, so the keys without an entry are those that were not used for longest.
 */
#include "engine/set/cache/key_index.h"

#include "base/placement.h"
#include "engine/key/record.h"
#include "engine/set/cache/memory.h"
#include "engine/set/cache/weight.h"

#include <stdlib.h>

/* fingerprint.facts: whether the key expires, and a plain string's size class. Class 0 is for keys that must be read to be replaced. */
enum { FACTS_SIZE = 0x7f, FACTS_EXPIRES = 0x80 };
enum { REPLACE_AMONG = 8, SHRINK_CELLS_MIN = 32 };

/* ---- Entries ---- */

/* Four classes for each doubling; never 0. */
static uint8_t size_class(size_t size)
{
    unsigned doublings = 61 - (unsigned)__builtin_clzll(size + 4);

    return (uint8_t)(1 + 4 * doublings + ((size + 4) >> doublings) % 4);
}

static size_t size_in_class(unsigned class)
{
    unsigned doublings = (class - 1) / 4;

    return ((size_t)(9 + 2 * ((class - 1) % 4)) << doublings) / 2 - 4;
}

static struct fingerprint identify(const struct set *s, struct slice key)
{
    struct siphash hash = siphash_of(&cache_of(s)->key_index.secret, key);

    return (struct fingerprint){.id = hash.low != 0 ? hash.low : 1, .more = (uint8_t)hash.high};
}

struct fingerprint key_index_entry(struct set *s, struct slice key, const struct record *r)
{
    struct fingerprint f = identify(s, key);

    f.facts = r->expire_ms != 0 ? FACTS_EXPIRES : 0;
    if (r->type == OBJ_STRING && r->form == OBJ_PLAIN && r->value.size <= OBJ_STRING_PLAIN_MAX) {
        f.facts |= size_class(r->value.size);
        f.weight = weight_of_string(key.size, r->value.size);
    }
    return f;
}

/* ---- Memory ---- */

int64_t key_index_bytes_max(struct set *s)
{
    return atomic_load_explicit(&cache_of(s)->key_index.bytes_max, memory_order_relaxed);
}

void set_index_limit(struct set *s, uint64_t bytes)
{
    atomic_store(&cache_of(s)->key_index.bytes_max, (int64_t)bytes);
}

static void charge(struct set *s, int64_t bytes)
{
    atomic_fetch_add(&cache_of(s)->key_index.bytes, bytes);
    budget_refresh(s);
}

static bool can_afford(struct set *s, size_t bytes)
{
    return atomic_load_explicit(&cache_of(s)->key_index.bytes, memory_order_relaxed) + (int64_t)bytes <= key_index_bytes_max(s);
}

static void resize(struct set *s, struct fingerprints *table, size_t count)
{
    int64_t before = (int64_t)fingerprints_bytes(table);

    fingerprints_resize(table, count);
    charge(s, (int64_t)fingerprints_bytes(table) - before);
}

bool key_index_reserve(struct set *s, struct key_index *index, size_t count)
{
    struct fingerprints *table = &index->table;

    if (count <= fingerprints_room(table))
        return true;
    if (count > FINGERPRINTS_MAX || !can_afford(s, fingerprints_bytes_for(table, count) - fingerprints_bytes(table)))
        return false;
    resize(s, table, count);
    return true;
}

static bool needs_details(struct set *s)
{
    return atomic_load_explicit(&cache_of(s)->maxdata.bytes, memory_order_relaxed) != 0;
}

struct key_index *key_index_make(struct set *s, struct space *space, slot_t number)
{
    struct slot *slot = &space->slots[number];

    if (slot->index != NULL && !slot->index->table.details && needs_details(s))
        key_index_drop(s, slot);
    if (slot->index == NULL && can_afford(s, sizeof *slot->index)) {
        slot->index = placement_lasting(sizeof *slot->index);
        *slot->index = (struct key_index){.table.details = needs_details(s), .counted = slot->live == slot->keys};
        charge(s, sizeof *slot->index);
        slot_bits_set(&space->indexed, number);
    }
    return slot->index;
}

void key_index_drop(struct set *s, struct slot *slot)
{
    struct key_index *index = slot->index;

    if (index == NULL)
        return;
    if (index->table.details && index->table.count > 0) /* their times of use are lost, and any of them may be recent */
        cold_note(slot, usage_of((uint32_t)(clock_ms(CLOCK_REALTIME) / 1000), 0));
    charge(s, -(int64_t)(sizeof *index + fingerprints_bytes(&index->table)));
    placement_free(index->table.cells);
    placement_free(index);
    slot->index = NULL;
}

/* ---- Objects that come and go ---- */

/* Removes the least recently used of a few entries. */
static void make_room(struct slot *slot, uint64_t id)
{
    struct fingerprint some[REPLACE_AMONG];
    size_t count = fingerprints_near(&slot->index->table, id, some, REPLACE_AMONG), oldest = 0;

    for (size_t i = 1; i < count; i++)
        if (usage_is_before(some[i].usage, some[oldest].usage))
            oldest = i;
    check(count > 0 && fingerprints_remove(&slot->index->table, &some[oldest]));
    if (slot->index->table.details)
        cold_note(slot, some[oldest].usage);
}

void key_index_remember(struct set *s, struct space *space, const struct obj *o)
{
    const struct record r = {.type = o->type, .form = o->form, .expire_ms = o->expire_ms, .value = obj_value(o)};
    struct slot *slot = &space->slots[o->slot];
    /* Replay and the stage count keys apart from their objects. */
    bool wanted = o->db < SET_DATABASES_MAX && atomic_load_explicit(&s->replaying, memory_order_relaxed) == 0;
    struct key_index *index = wanted ? key_index_make(s, space, o->slot) : NULL;
    struct fingerprint f;

    if (index == NULL || !index->table.details)
        cold_note(slot, o->usage);
    if (index == NULL)
        return;
    f = key_index_entry(s, obj_key(o), &r);
    f.usage = o->usage;
    if (!key_index_reserve(s, index, index->table.count + 1)) {
        index->filling = false;
        if (index->table.count == 0) {
            cold_note(slot, o->usage);
            return;
        }
        make_room(slot, f.id);
    }
    fingerprints_add(&index->table, &f);
}

void key_index_admit(struct set *s, struct slot *slot, struct obj *o)
{
    struct fingerprints *table = &slot->index->table;
    struct fingerprint f = identify(s, obj_key(o));

    if (!fingerprints_remove(table, &f))
        return;
    if (table->details)
        o->usage = f.usage;
    if (table->capacity >= SHRINK_CELLS_MIN && table->count < table->capacity / 4 && !slot->index->filling)
        resize(s, table, (size_t)table->count * 2);
}

void key_index_deleted(struct slot *slot)
{
    slot->index->filling = false;
}

/* ---- Questions ---- */

static bool has_all(const struct slot *slot)
{
    return slot->index != NULL && slot->index->counted && slot->live + (uint64_t)slot->index->table.count == slot->keys;
}

bool key_index_is_complete(struct set *s, const struct slot *slot)
{
    return slot->live == slot->keys || (has_all(slot) && (slot->index->table.details || !needs_details(s)));
}

enum key_state key_index_find(struct set *s, const struct slot *slot, struct slice key, struct fingerprint *out)
{
    if (slot->live == slot->keys)
        return KEY_ABSENT;
    if (slot->index == NULL)
        return KEY_UNKNOWN;
    *out = identify(s, key);
    if (fingerprints_find(&slot->index->table, out))
        return KEY_COLD;
    return has_all(slot) ? KEY_ABSENT : KEY_UNKNOWN;
}

bool key_index_is_plain_string(const struct fingerprint *f)
{
    return (f->facts & FACTS_SIZE) != 0;
}

bool key_index_expires(const struct fingerprint *f)
{
    return (f->facts & FACTS_EXPIRES) != 0;
}

size_t key_index_value_size(const struct fingerprint *f, size_t likely)
{
    unsigned class = f->facts & FACTS_SIZE;

    return class == size_class(likely) ? likely : size_in_class(class);
}

bool key_index_excludes(struct set *s, const struct slot *slot, struct slice key)
{
    struct fingerprint f;

    return slot->live == slot->keys || (has_all(slot) && key_index_find(s, slot, key, &f) == KEY_ABSENT);
}

uint32_t key_index_usage(struct set *s, const struct slot *slot, struct slice key)
{
    struct fingerprint f;

    if (slot->index != NULL && slot->index->table.details && key_index_find(s, slot, key, &f) == KEY_COLD)
        return f.usage;
    return cold_usage(s, slot);
}

uint32_t key_index_random_usage(struct set *s, const struct slot *slot, struct rng *rng, bool *expires)
{
    struct fingerprint f;

    if (slot->index == NULL || !slot->index->table.details || rng_below(rng, slot->keys - slot->live) >= slot->index->table.count) {
        *expires = rng_below(rng, slot->keys) < slot->expires;
        return cold_usage(s, slot);
    }
    check(fingerprints_near(&slot->index->table, rng_next(rng), &f, 1) == 1);
    *expires = (f.facts & FACTS_EXPIRES) != 0;
    return f.usage;
}
