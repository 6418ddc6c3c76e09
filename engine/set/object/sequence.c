/*
 * sequence.c - sorts elements for a reply.
 *
 * A comparison sort would take several times as long as writing the reply. The keys are hashes, positions and other numbers that are
 * mostly spread evenly, so they are distributed into buckets, and an insertion sort does the little that is left.
 */
#include "engine/set/object/sequence.h"

#include "base/alloc.h"
#include "base/array.h"
#include "base/check.h"
#include "engine/set/object/elements.h"

#include <stdlib.h>

enum {
    INSERTION_ITEMS_MAX = 16,
    BUCKETS_MAX = 1024,
    CELL_HASH_BITS = 16, /* a cell begins with so many upper bits of its element's hash */
    PREFETCH_ITEMS = 12,
};

struct item {
    uint64_t key; /* before the sort, the offset of a copy */
    const struct element *element;
};

struct sequence {
    struct item *items;
    size_t count, capacity, next;
    struct buf copies; /* struct element */
};

struct sequence *sequence_new(void)
{
    return xcalloc(1, sizeof(struct sequence));
}

void sequence_free(struct sequence *s)
{
    if (s == NULL)
        return;
    array_free(s->items);
    buf_free(&s->copies);
    free(s);
}

/* ---- Filling ---- */

static void reserve(struct sequence *s, size_t more)
{
    if (s->count + more <= s->capacity)
        return;
    s->capacity = s->count + (more > s->count ? more : s->count) + INSERTION_ITEMS_MAX;
    s->items = array_grow(s->items, s->capacity, sizeof *s->items);
}

void sequence_add_copy(struct sequence *s, uint32_t hash, struct slice name, struct slice value)
{
    size_t units = (sizeof(struct element) + name.size + value.size) / alignof(struct element) + 1;
    struct element *copy = (void *)buf_reserve(&s->copies, units * alignof(struct element));

    *copy = (struct element){.hash = hash, .name_size = (uint32_t)name.size, .value_size = (uint32_t)value.size};
    if (name.size > 0)
        memcpy(copy->bytes, name.data, name.size);
    if (value.size > 0)
        memcpy(copy->bytes + name.size, value.data, value.size);
    reserve(s, 1);
    s->items[s->count++].key = s->copies.size;
    s->copies.size += units * alignof(struct element);
}

void sequence_fill(struct sequence *s, const struct elements *e, uint32_t part, uint32_t parts)
{
    uint64_t first = (uint64_t)((part << CELL_HASH_BITS) / parts) << (64 - CELL_HASH_BITS);
    uint64_t last = ((uint64_t)(((part + 1) << CELL_HASH_BITS) / parts) << (64 - CELL_HASH_BITS)) - 1;

    first += first == 0; /* leaves out the empty cells */
    s->count = 0;
    reserve(s, 2 * e->count / parts);
    for (const struct segment *segment = e->segments; segment < e->segments + e->segment_count; segment++) {
        const uint64_t *cells = segment->cells;
        struct item *item;

        reserve(s, segment->used + 1);
        item = s->items + s->count;
        for (uint32_t i = 0, capacity = segment->capacity; i < capacity; i++) { /* a branch here could not be predicted */
            uint64_t cell = cells[i];

            item->element = element_of_cell(cell);
            item += cell - first <= last - first;
        }
        s->count = (size_t)(item - s->items);
    }
}

/* ---- Sorting ---- */

static int by_name(const void *a, const void *b)
{
    return slice_compare(element_name(((const struct item *)a)->element), element_name(((const struct item *)b)->element));
}

static void insertion_sort(struct item *items, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        const struct item moved = items[i];
        size_t at = i;

        for (; at > 0 && items[at - 1].key >= moved.key && (items[at - 1].key > moved.key || by_name(&items[at - 1], &moved) > 0); at--)
            items[at] = items[at - 1];
        items[at] = moved;
    }
}

/* Brings each item within INSERTION_ITEMS_MAX of its place. Each level uses up at least five bits of the keys, which limits the depth. */
static void distribute(struct item *items, size_t count, struct item *spare)
{
    uint64_t low = UINT64_MAX, high = 0, most = count < BUCKETS_MAX / 4 ? 4 * count : BUCKETS_MAX;
    uint32_t next[BUCKETS_MAX], fullest = 0;
    unsigned shift = 0;
    size_t buckets;

    for (size_t i = 0; i < count; i++) {
        low = items[i].key < low ? items[i].key : low;
        high = items[i].key > high ? items[i].key : high;
    }
    if (low == high) {
        array_sort(items, count, sizeof *items, by_name);
        return;
    }
    while ((high - low) >> shift >= most)
        shift++;
    buckets = ((high - low) >> shift) + 1;
    memset(next, 0, buckets * sizeof *next);
    for (size_t i = 0; i < count; i++)
        next[(items[i].key - low) >> shift]++;
    for (uint32_t bucket = 0, begin = 0; bucket < buckets; bucket++) {
        uint32_t size = next[bucket];

        fullest = size > fullest ? size : fullest;
        next[bucket] = begin;
        begin += size;
    }
    for (size_t i = 0; i < count; i++)
        spare[next[(items[i].key - low) >> shift]++] = items[i];
    memcpy(items, spare, count * sizeof *items);
    for (uint32_t bucket = 0, begin = 0; fullest > INSERTION_ITEMS_MAX && bucket < buckets; begin = next[bucket++])
        if (next[bucket] - begin > INSERTION_ITEMS_MAX)
            distribute(items + begin, next[bucket] - begin, spare);
}

void sequence_sort(struct sequence *s, void *context, sequence_key *key)
{
    size_t live = 0;

    check(s->count <= UINT32_MAX);
    for (size_t i = 0; i < s->count; i++) {
        const struct element *el = s->copies.size > 0 ? (const void *)(s->copies.data + s->items[i].key) : s->items[i].element;

        if (s->copies.size == 0 && i + PREFETCH_ITEMS < s->count)
            element_prefetch(s->items[i + PREFETCH_ITEMS].element);
        if (!el->tomb)
            s->items[live++] = (struct item){key != NULL ? key(context, el->hash, element_name(el), element_value(el)) : el->hash, el};
    }
    s->count = live;
    s->next = 0;
    if (live > INSERTION_ITEMS_MAX) {
        reserve(s, live);
        distribute(s->items, live, s->items + live);
    }
    insertion_sort(s->items, live);
}

/* ---- Reading ---- */

const struct element *sequence_next_element(struct sequence *s)
{
    if (s->next + PREFETCH_ITEMS < s->count)
        element_prefetch(s->items[s->next + PREFETCH_ITEMS].element);
    return s->next < s->count ? s->items[s->next++].element : NULL;
}

bool sequence_next(struct sequence *s, struct slice *name, struct slice *value)
{
    const struct element *el = sequence_next_element(s);

    if (el == NULL)
        return false;
    *name = element_name(el);
    *value = element_value(el);
    return true;
}
