/*
 * order.h - elements by (score, name) in memory, with ranks: the members of a sorted set, the rows of a stream.
 *
 * That of a sorted set exists only while all members are in memory and somebody asks for them in order; a stream always has one.
 * Entries lie in blocks, in order; a place is a binary search over blocks and one inside; a rank adds up the sizes of the blocks
 * from the nearer end, side by side in memory: 1 M members are some 10,000 blocks, a microsecond or two.
 * Guarded by the slot's lock. Elements are borrowed: whoever replaces or frees one tells the order first.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_ORDER_H
#define CAIRN_ENGINE_SET_OBJECT_ORDER_H

#include "base/slice.h"

#include <stddef.h>
#include <stdint.h>

struct element;

struct order_entry {
    double score;
    struct element *element;
};

enum { ORDER_BLOCK_MAX = 128 };

struct order {
    struct order_entry **blocks;
    uint32_t *sizes; /* of the blocks; none is empty */
    double *lasts;   /* the score of each block's last entry: a search for the block stays in the processor's cache */
    uint32_t block_count, block_capacity;
    uint32_t room; /* for entries in each block; below ORDER_BLOCK_MAX only while there has never been a second block */
    uint64_t count;
    uint64_t version; /* of the last change */
};

/* Between two entries, in front of the one at `at` of `block`; block == block_count: at the end. */
struct order_place {
    uint32_t block, at;
};

/* Takes `entries` in any order; they are sorted in place. */
struct order *order_new(struct order_entry *entries, size_t count);
void order_free(struct order *o);
size_t order_bytes(const struct order *o);

struct order_place order_insert(struct order *o, double score, struct element *el); /* its place: in front of it */
struct order_place order_remove(struct order *o, double score, const struct element *el); /* must be there; where it was */
struct order_place order_remove_at(struct order *o, struct order_place place);            /* not the end of a block */

/* In front of the first entry at or beyond (score, member). member.size == SIZE_MAX: behind all members of the score. */
struct order_place order_find(const struct order *o, double score, struct slice member);
struct order_place order_at(const struct order *o, uint64_t rank); /* rank <= count */
uint64_t order_rank(const struct order *o, struct order_place place);

/* The entry behind (or, back, in front of) the place, which moves over it; NULL at the end. */
const struct order_entry *order_next(const struct order *o, struct order_place *place, bool back);

/* For a walk that goes on from the place: prefetches the next ORDER_AHEAD elements. */
enum { ORDER_AHEAD = 8 };
void order_prefetch(const struct order *o, struct order_place place, bool back);

#endif
