/*
 * prefetch.c - lock and slot, then the cell, then the object, then its value: each step needs what the one before it fetched.
 *
 * Among millions of keys every step misses the cache and the TLB. Taking each step for all keys overlaps these misses. Tables are
 * read only under the slot's lock, or they might be freed memory. The locks are tried, never waited for, and kept through all steps:
 * an atomic instruction between two prefetches would wait for the first.
 */
#include "engine/set/cache/cache.h"

enum { PROBES_MAX = 8 };

struct ahead {
    const struct slot *slot; /* NULL: somebody else has it */
    const struct obj *o;
    bool locked; /* here */
};

void set_prefetch_lock(struct set *s, slot_t slot)
{
    prefetch_bytes(&s->locks.lines[slot / LOCKS_PER_WORD], 1);
}

static void fetch_cell(const struct table *t, const struct set_wanted *key)
{
    uint32_t home = key->hash & (t->capacity - 1);

    if (t->used > 0)
        prefetch_bytes(&t->cells[home], 2 * sizeof *t->cells);
    if (key->writes && t->marks != NULL)
        prefetch_bytes(&t->marks[home / 64], 1);
}

/* Probably the key's. */
static const struct obj *fetch_object(const struct table *t, uint32_t hash)
{
    for (uint32_t n = 0; t->used > 0 && n < PROBES_MAX; n++) {
        uint32_t i = (hash + n) & (t->capacity - 1);

        if (t->cells[i] == 0)
            break;
        if (t->cells[i] >> 48 == hash >> 16) {
            obj_prefetch(table_at(t, i));
            return table_at(t, i);
        }
    }
    return NULL;
}

void set_prefetch(struct set *s, unsigned db, const struct set_wanted *keys, size_t count, bool held)
{
    struct space *space = set_space(s, db);
    struct ahead ahead[SET_PREFETCH_MAX];

    check(count <= SET_PREFETCH_MAX);
    if (space == NULL)
        return;
    for (size_t i = 0; i < count; i++) {
        set_prefetch_lock(s, keys[i].slot);
        __builtin_prefetch(&space->slots[keys[i].slot]);
    }
    for (size_t i = 0; i < count; i++) {
        bool ours = held || (i > 0 && keys[i - 1].slot == keys[i].slot && ahead[i - 1].slot != NULL);

        ahead[i].locked = !ours && lock_table_try(&s->locks, keys[i].slot);
        ahead[i].slot = ours || ahead[i].locked ? &space->slots[keys[i].slot] : NULL;
    }
    for (size_t i = 0; i < count; i++)
        if (ahead[i].slot != NULL)
            fetch_cell(&ahead[i].slot->table, &keys[i]);
    for (size_t i = 0; i < count; i++)
        ahead[i].o = ahead[i].slot != NULL ? fetch_object(&ahead[i].slot->table, keys[i].hash) : NULL;
    for (size_t i = 0; i < count; i++)
        if (ahead[i].o != NULL)
            obj_prefetch_value(ahead[i].o);
    for (size_t i = 0; i < count; i++)
        if (ahead[i].locked)
            lock_table_unlock(&s->locks, keys[i].slot);
}
