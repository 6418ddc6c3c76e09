/*
 * table.c - a slot's objects by key: open addressing, linear probing, removal by shifting back.
 *
 * (1) Load is at most three quarters.
 * (2) Every object is reachable from its home cell without an empty cell between.
 * (3) An empty cell has no mark.
 */
#include "engine/set/object/table.h"

#include "base/alloc.h"
#include "base/check.h"

#include <stdlib.h>
#include <string.h>

enum { CAPACITY_MIN = 8, WORD_BITS = 64 };

static uint64_t cell_of(struct obj *o)
{
    check((uintptr_t)o >> 48 == 0);
    return (uint64_t)(o->hash >> 16) << 48 | (uint64_t)(uintptr_t)o;
}

struct obj *table_find(const struct table *t, uint32_t hash, struct slice key)
{
    uint32_t mask = t->capacity - 1;

    if (t->used == 0)
        return NULL;
    for (uint32_t i = hash & mask;; i = (i + 1) & mask) {
        uint64_t cell = t->cells[i];

        if (cell == 0)
            return NULL;
        if (cell >> 48 == hash >> 16) {
            struct obj *o = table_at(t, i);

            if (o->hash == hash && o->key_size == key.size && memcmp(o->key, key.data, key.size) == 0)
                return o;
        }
    }
}

static uint32_t index_of(const struct table *t, const struct obj *o)
{
    uint32_t mask = t->capacity - 1, i = o->hash & mask;

    while (table_at(t, i) != o) {
        check(t->cells[i] != 0);
        i = (i + 1) & mask;
    }
    return i;
}

/* ---- Marks ---- */

static bool is_marked(const struct table *t, uint32_t i)
{
    return t->marks != NULL && (t->marks[i / WORD_BITS] >> i % WORD_BITS & 1) != 0;
}

static void mark(struct table *t, uint32_t i)
{
    if (t->marks == NULL)
        t->marks = xcalloc((t->capacity + WORD_BITS - 1) / WORD_BITS, sizeof *t->marks);
    t->marks[i / WORD_BITS] |= UINT64_C(1) << i % WORD_BITS;
}

static void unmark(struct table *t, uint32_t i)
{
    if (t->marks != NULL)
        t->marks[i / WORD_BITS] &= ~(UINT64_C(1) << i % WORD_BITS);
}

void table_mark(struct table *t, const struct obj *o)
{
    mark(t, index_of(t, o));
}

void table_unmark(struct table *t, const struct obj *o)
{
    unmark(t, index_of(t, o));
}

uint32_t table_next_marked(const struct table *t, uint32_t i)
{
    for (; t->marks != NULL && i < t->capacity; i += WORD_BITS - i % WORD_BITS) {
        uint64_t word = t->marks[i / WORD_BITS] >> i % WORD_BITS;

        if (word != 0)
            return i + (uint32_t)__builtin_ctzll(word);
    }
    return t->capacity;
}

/* ---- Adding, removing ---- */

/* Returns where. */
static uint32_t place(struct table *t, uint64_t cell, uint32_t hash)
{
    uint32_t mask = t->capacity - 1, i = hash & mask;

    while (t->cells[i] != 0)
        i = (i + 1) & mask;
    t->cells[i] = cell;
    return i;
}

static void resize(struct table *t, uint32_t capacity)
{
    struct table old = *t;

    *t = (struct table){.cells = xcalloc(capacity, sizeof *t->cells), .capacity = capacity, .used = old.used};
    for (uint32_t i = 0; i < old.capacity; i++) {
        uint32_t at;

        if (old.cells[i] == 0)
            continue;
        at = place(t, old.cells[i], table_at(&old, i)->hash);
        if (is_marked(&old, i))
            mark(t, at);
    }
    table_free(&old);
}

void table_add(struct table *t, struct obj *o)
{
    if (t->capacity == 0)
        resize(t, CAPACITY_MIN);
    else if ((t->used + 1) * 4 > t->capacity * 3)
        resize(t, t->capacity * 2);
    place(t, cell_of(o), o->hash);
    t->used++;
}

void table_remove(struct table *t, const struct obj *o)
{
    uint32_t mask = t->capacity - 1, hole = index_of(t, o);

    check(!is_marked(t, hole));
    /* Each follower moves into the hole unless its home lies behind the hole. */
    for (uint32_t i = (hole + 1) & mask; t->cells[i] != 0; i = (i + 1) & mask) {
        uint32_t home = table_at(t, i)->hash & mask;

        if (((i - home) & mask) < ((i - hole) & mask))
            continue;
        t->cells[hole] = t->cells[i];
        if (is_marked(t, i)) {
            unmark(t, i);
            mark(t, hole);
        }
        hole = i;
    }
    t->cells[hole] = 0;
    t->used--;
    if (t->used == 0)
        table_free(t);
    else if (t->capacity > CAPACITY_MIN && t->used * 8 < t->capacity)
        resize(t, t->capacity / 2);
}

void table_revive(struct table *t, const struct obj *o)
{
    t->cells[index_of(t, o)] &= ~TABLE_CELL_TOMB;
}

void table_free(struct table *t)
{
    free(t->cells);
    free(t->marks);
    *t = (struct table){0};
}
