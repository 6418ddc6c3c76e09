/*
 * order.c - blocks of entries in order.
 *
 * (1) No block is empty; blocks that are full are halved, neighbours that together fill half a block become one.
 * (2) An entry's score is its element's, and members of one score are in byte order.
 */
#include "engine/set/object/order.h"

#include "base/alloc.h"
#include "base/check.h"
#include "engine/set/object/elements.h"

#include <stdlib.h>

enum { FILL = ORDER_BLOCK_MAX * 3 / 4, ROOM_MIN = ORDER_BLOCK_MAX / 16 };

static inline int compare(const struct order_entry *e, double score, struct slice member)
{
    if (e->score != score)
        return e->score < score ? -1 : 1;
    if (member.size == SIZE_MAX)
        return -1;
    return slice_compare(element_name(e->element), member);
}

static int by_order(const void *a, const void *b)
{
    const struct order_entry *y = b;

    return compare(a, y->score, element_name(y->element));
}

static void block_insert(struct order *o, uint32_t at)
{
    if (o->block_count == o->block_capacity) {
        o->block_capacity = o->block_capacity != 0 ? o->block_capacity * 2 : 1;
        o->blocks = xrealloc(o->blocks, o->block_capacity * sizeof *o->blocks);
        o->sizes = xrealloc(o->sizes, o->block_capacity * sizeof *o->sizes);
        o->lasts = xrealloc(o->lasts, o->block_capacity * sizeof *o->lasts);
    }
    memmove(o->blocks + at + 1, o->blocks + at, (o->block_count - at) * sizeof *o->blocks);
    memmove(o->sizes + at + 1, o->sizes + at, (o->block_count - at) * sizeof *o->sizes);
    memmove(o->lasts + at + 1, o->lasts + at, (o->block_count - at) * sizeof *o->lasts);
    o->blocks[at] = xmalloc(o->room * sizeof **o->blocks);
    o->sizes[at] = 0;
    o->block_count++;
}

static void block_remove(struct order *o, uint32_t at)
{
    free(o->blocks[at]);
    o->block_count--;
    memmove(o->blocks + at, o->blocks + at + 1, (o->block_count - at) * sizeof *o->blocks);
    memmove(o->sizes + at, o->sizes + at + 1, (o->block_count - at) * sizeof *o->sizes);
    memmove(o->lasts + at, o->lasts + at + 1, (o->block_count - at) * sizeof *o->lasts);
}

/* The block's entries have changed; there is at least one. */
static void block_resize(struct order *o, uint32_t at, uint32_t size)
{
    o->sizes[at] = size;
    o->lasts[at] = o->blocks[at][size - 1].score;
}

static inline bool block_is_before(const struct order *o, uint32_t at, double score, struct slice member)
{
    if (o->lasts[at] != score)
        return o->lasts[at] < score;
    return compare(&o->blocks[at][o->sizes[at] - 1], score, member) < 0;
}

struct order *order_new(struct order_entry *entries, size_t count)
{
    struct order *o = xcalloc(1, sizeof *o);

    o->room = count > 0 ? ORDER_BLOCK_MAX : ROOM_MIN; /* most streams have only a few rows in memory */
    if (count > 1)
        qsort(entries, count, sizeof *entries, by_order);
    for (size_t i = 0; i < count; i += FILL) {
        uint32_t n = count - i < FILL ? (uint32_t)(count - i) : FILL, last = o->block_count;

        block_insert(o, last);
        memcpy(o->blocks[last], entries + i, n * sizeof *entries);
        block_resize(o, last, n);
    }
    o->count = count;
    return o;
}

void order_free(struct order *o)
{
    if (o == NULL)
        return;
    for (uint32_t i = 0; i < o->block_count; i++)
        free(o->blocks[i]);
    free(o->blocks);
    free(o->sizes);
    free(o->lasts);
    free(o);
}

size_t order_bytes(const struct order *o)
{
    return sizeof *o + (size_t)o->block_count * o->room * sizeof **o->blocks +
           o->block_capacity * (sizeof *o->blocks + sizeof *o->sizes + sizeof *o->lasts);
}

/* ---- Places ---- */

struct order_place order_find(const struct order *o, double score, struct slice member)
{
    uint32_t low = 0, high = o->block_count; /* the first block whose last entry is at or beyond */
    struct order_place place = {0};

    if (high > 0 && block_is_before(o, high - 1, score, member))
        return (struct order_place){.block = high}; /* what grows at its end is asked for that most */
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (block_is_before(o, middle, score, member))
            low = middle + 1;
        else
            high = middle;
    }
    place.block = low;
    if (low == o->block_count)
        return place;
    high = o->sizes[low];
    prefetch_bytes(o->blocks[low], high * sizeof(struct order_entry));
    while (place.at < high) {
        uint32_t middle = place.at + (high - place.at) / 2;

        if (compare(&o->blocks[low][middle], score, member) < 0)
            place.at = middle + 1;
        else
            high = middle;
    }
    return place;
}

struct order_place order_at(const struct order *o, uint64_t rank)
{
    struct order_place place = {0};

    if (rank > o->count / 2) {
        uint64_t before = o->count;

        for (place.block = o->block_count; before > rank;)
            before -= o->sizes[--place.block];
        place.at = (uint32_t)(rank - before);
        return place;
    }
    while (place.block < o->block_count && rank >= o->sizes[place.block])
        rank -= o->sizes[place.block++];
    place.at = (uint32_t)rank;
    return place;
}

uint64_t order_rank(const struct order *o, struct order_place place)
{
    uint64_t rank = place.at;

    if (place.block > o->block_count / 2) {
        rank += o->count;
        for (uint32_t i = place.block; i < o->block_count; i++)
            rank -= o->sizes[i];
        return rank;
    }
    for (uint32_t i = 0; i < place.block; i++)
        rank += o->sizes[i];
    return rank;
}

const struct order_entry *order_next(const struct order *o, struct order_place *place, bool back)
{
    if (back) {
        if (place->at == 0) {
            if (place->block == 0)
                return NULL;
            place->at = o->sizes[--place->block];
        }
        return &o->blocks[place->block][--place->at];
    }
    if (place->block < o->block_count && place->at == o->sizes[place->block])
        *place = (struct order_place){place->block + 1, 0};
    if (place->block == o->block_count)
        return NULL;
    return &o->blocks[place->block][place->at++];
}

void order_prefetch(const struct order *o, struct order_place place, bool back)
{
    const struct order_entry *entry;

    for (int i = 0; i < ORDER_AHEAD && (entry = order_next(o, &place, back)) != NULL; i++)
        element_prefetch(entry->element);
}

/* ---- Changes ---- */

struct order_place order_insert(struct order *o, double score, struct element *el)
{
    struct order_place place = order_find(o, score, element_name(el));
    struct order_entry *entries;

    if (place.block == o->block_count) { /* behind all: at the end of the last block */
        if (o->block_count == 0)
            block_insert(o, 0);
        place.block = o->block_count - 1;
        place.at = o->sizes[place.block];
    }
    if (o->sizes[place.block] == o->room && o->room < ORDER_BLOCK_MAX) {
        o->room *= 2;
        o->blocks[0] = xrealloc(o->blocks[0], o->room * sizeof **o->blocks);
    } else if (o->sizes[place.block] == ORDER_BLOCK_MAX) {
        uint32_t keep = place.at == ORDER_BLOCK_MAX ? FILL : ORDER_BLOCK_MAX / 2; /* growing at the end leaves full blocks */
        struct order_entry *low;

        block_insert(o, place.block + 1);
        low = o->blocks[place.block];
        memcpy(o->blocks[place.block + 1], low + keep, (ORDER_BLOCK_MAX - keep) * sizeof *low);
        block_resize(o, place.block + 1, ORDER_BLOCK_MAX - keep);
        block_resize(o, place.block, keep);
        if (place.at > keep)
            place = (struct order_place){place.block + 1, place.at - keep};
    }
    entries = o->blocks[place.block];
    memmove(entries + place.at + 1, entries + place.at, (o->sizes[place.block] - place.at) * sizeof *entries);
    entries[place.at] = (struct order_entry){score, el};
    block_resize(o, place.block, o->sizes[place.block] + 1);
    o->count++;
    o->version++;
    return place;
}

/* Makes one block of `at` and the next if both are small. */
static bool join(struct order *o, uint32_t at)
{
    if (at + 1 >= o->block_count || o->sizes[at] + o->sizes[at + 1] > ORDER_BLOCK_MAX / 2)
        return false;
    memcpy(o->blocks[at] + o->sizes[at], o->blocks[at + 1],
           o->sizes[at + 1] * sizeof *o->blocks[at]);
    block_resize(o, at, o->sizes[at] + o->sizes[at + 1]);
    block_remove(o, at + 1);
    return true;
}

struct order_place order_remove(struct order *o, double score, const struct element *el)
{
    struct order_place place = order_find(o, score, element_name(el));

    check(place.block < o->block_count && o->blocks[place.block][place.at].element == el);
    return order_remove_at(o, place);
}

struct order_place order_remove_at(struct order *o, struct order_place place)
{
    struct order_entry *entries = o->blocks[place.block];

    o->sizes[place.block]--;
    memmove(entries + place.at, entries + place.at + 1, (o->sizes[place.block] - place.at) * sizeof *entries);
    o->count--;
    o->version++;
    if (o->sizes[place.block] == 0) {
        block_remove(o, place.block);
        return (struct order_place){place.block, 0};
    }
    block_resize(o, place.block, o->sizes[place.block]);
    (void)join(o, place.block);
    if (place.block > 0) {
        uint32_t before = o->sizes[place.block - 1];

        if (join(o, place.block - 1))
            return (struct order_place){place.block - 1, before + place.at};
    }
    return place;
}
