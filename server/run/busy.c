/*
 * busy.c - a small hash table of names under one lock. Empty on a node from which nothing moves: then only its count is read.
 */
#include "server/run/busy.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/thread.h"

struct busy_entry {
    struct busy_entry *next;
    uint32_t hash;
    unsigned db;
    size_t size;
    uint8_t key[];
};

void busy_init(struct busy *b)
{
    *b = (struct busy){0};
    pthread_mutex_init(&b->lock, NULL);
    thread_cond_init(&b->released);
}

void busy_fini(struct busy *b)
{
    check(atomic_load(&b->count) == 0);
    pthread_cond_destroy(&b->released);
    pthread_mutex_destroy(&b->lock);
}

static struct busy_entry **find(struct busy *b, unsigned db, struct slice key, uint32_t hash)
{
    struct busy_entry **at = &b->buckets[hash % BUSY_BUCKETS];

    while (*at != NULL &&
           ((*at)->hash != hash || ((*at)->db != db && db != BUSY_ANY_DB) || !slice_equal(slice_of((*at)->key, (*at)->size), key)))
        at = &(*at)->next;
    return at;
}

bool busy_mark(struct busy *b, unsigned db, struct slice key)
{
    uint32_t hash = hash_name(key);
    struct busy_entry **at, *entry;
    bool new;

    pthread_mutex_lock(&b->lock);
    at = find(b, db, key, hash);
    new = *at == NULL;
    if (new) {
        entry = xmalloc(sizeof *entry + key.size);
        *entry = (struct busy_entry){.hash = hash, .db = db, .size = key.size};
        if (key.size > 0)
            memcpy(entry->key, key.data, key.size);
        *at = entry;
        atomic_fetch_add(&b->count, 1);
    } else {
        b->refused = true;
    }
    pthread_mutex_unlock(&b->lock);
    return new;
}

static bool slot_marked(const struct busy *b, slot_t slot)
{
    return (b->slots[slot / 8] >> slot % 8 & 1) != 0;
}

bool busy_has_slot(struct busy *b, slot_t slot)
{
    bool has;

    if (!busy_any(b))
        return false;
    pthread_mutex_lock(&b->lock);
    has = slot_marked(b, slot);
    pthread_mutex_unlock(&b->lock);
    return has;
}

static void slot_flip(struct busy *b, slot_t slot)
{
    b->slots[slot / 8] = (uint8_t)(b->slots[slot / 8] ^ 1u << slot % 8);
}

void busy_mark_slots(struct busy *b, const slot_t *slots, size_t count)
{
    pthread_mutex_lock(&b->lock);
    for (size_t i = 0; i < count; i++) {
        check(!slot_marked(b, slots[i]));
        slot_flip(b, slots[i]);
    }
    atomic_fetch_add(&b->count, count);
    pthread_mutex_unlock(&b->lock);
}

static bool slot_closed(const struct busy *b, slot_t slot)
{
    return (b->closed[slot / 8] >> slot % 8 & 1) != 0;
}

/* Under lock. */
static void set_closed(struct busy *b, slot_t slot, bool closed)
{
    if (slot_closed(b, slot) == closed)
        return;
    b->closed[slot / 8] = (uint8_t)(b->closed[slot / 8] ^ 1u << slot % 8);
    if (closed)
        atomic_fetch_add(&b->closed_count, 1);
    else
        atomic_fetch_sub(&b->closed_count, 1);
}

void busy_close_slots(struct busy *b, const slot_t *slots, size_t count)
{
    pthread_mutex_lock(&b->lock);
    for (size_t i = 0; i < count; i++) {
        check(slot_marked(b, slots[i]));
        set_closed(b, slots[i], true);
    }
    pthread_mutex_unlock(&b->lock);
}

bool busy_slot_closed(struct busy *b, slot_t slot)
{
    bool closed;

    pthread_mutex_lock(&b->lock);
    closed = slot_closed(b, slot);
    pthread_mutex_unlock(&b->lock);
    return closed;
}

bool busy_meets_closed(struct busy *b, const struct slice *keys, size_t count, uint64_t *generation)
{
    bool met = false;

    if (atomic_load(&b->closed_count) == 0)
        return false;
    pthread_mutex_lock(&b->lock);
    for (size_t i = 0; i < count && !met; i++)
        met = slot_closed(b, hash_slot(keys[i]));
    if (met)
        b->refused = true;
    *generation = b->generation;
    pthread_mutex_unlock(&b->lock);
    return met;
}

/* Under lock: the marks are gone. */
static bool released(struct busy *b, size_t count)
{
    bool refused = b->refused;

    atomic_fetch_sub(&b->count, count);
    b->generation++;
    b->refused = false;
    pthread_cond_broadcast(&b->released);
    return refused;
}

bool busy_release_slots(struct busy *b, const slot_t *slots, size_t count)
{
    bool refused;

    pthread_mutex_lock(&b->lock);
    for (size_t i = 0; i < count; i++) {
        check(slot_marked(b, slots[i]));
        slot_flip(b, slots[i]);
        set_closed(b, slots[i], false);
    }
    refused = released(b, count);
    pthread_mutex_unlock(&b->lock);
    return refused;
}

static bool meets(struct busy *b, unsigned db, const struct slice *keys, size_t count, bool with_slots, uint64_t *generation)
{
    bool met;

    pthread_mutex_lock(&b->lock);
    met = count == 0 && atomic_load(&b->count) > 0;
    for (size_t i = 0; i < count && !met; i++)
        met = (with_slots && slot_marked(b, hash_slot(keys[i]))) || *find(b, db, keys[i], hash_name(keys[i])) != NULL;
    if (met)
        b->refused = true;
    *generation = b->generation;
    pthread_mutex_unlock(&b->lock);
    return met;
}

bool busy_meets(struct busy *b, unsigned db, const struct slice *keys, size_t count, uint64_t *generation)
{
    return meets(b, db, keys, count, true, generation);
}

bool busy_meets_keys(struct busy *b, unsigned db, const struct slice *keys, size_t count, uint64_t *generation)
{
    return meets(b, db, keys, count, false, generation);
}

bool busy_meets_slots(struct busy *b, uint64_t *generation)
{
    static const uint8_t none[sizeof b->slots];
    bool met;

    pthread_mutex_lock(&b->lock);
    met = memcmp(b->slots, none, sizeof none) != 0;
    b->refused |= met;
    *generation = b->generation;
    pthread_mutex_unlock(&b->lock);
    return met;
}

bool busy_release(struct busy *b, unsigned db, const struct slice *keys, size_t count)
{
    bool refused;

    pthread_mutex_lock(&b->lock);
    for (size_t i = 0; i < count; i++) {
        struct busy_entry **at = find(b, db, keys[i], hash_name(keys[i])), *entry = *at;

        check(entry != NULL);
        *at = entry->next;
        free(entry);
    }
    refused = released(b, count);
    pthread_mutex_unlock(&b->lock);
    return refused;
}

bool busy_wait(struct busy *b, uint64_t generation, msec_t at_most_ms)
{
    msec_t until_ms = clock_steady_ms() + at_most_ms;
    bool released;

    pthread_mutex_lock(&b->lock);
    while (b->generation == generation && thread_wait_until(&b->released, &b->lock, until_ms))
        ;
    released = b->generation != generation;
    pthread_mutex_unlock(&b->lock);
    return released;
}
