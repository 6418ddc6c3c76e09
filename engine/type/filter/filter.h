/*
 * filter.h - what Bloom and cuckoo filters share: a head, and one or more layers of bytes. A filter that is full grows by a layer.
 *
 * A filter is always BIG. Its record holds the head, in the form in which SCANDUMP gives it. Each row is a chunk of a layer. What has no
 * row, or lies behind a row's end, is zeros, so an empty filter of any size costs nothing. obj_count is the number of rows.
 *
 * The parts of a filter (value_walk.h) are the head, then its bytes that are not zeros, in order. Building takes them in any order.
 */
#ifndef CAIRN_ENGINE_TYPE_FILTER_FILTER_H
#define CAIRN_ENGINE_TYPE_FILTER_FILTER_H

#include "engine/set/txn/txn.h"

enum { FILTER_CHUNK_BYTES = 1024 }; /* On disk: never change. */

enum filter_part {
    FILTER_PART_BYTES, /* name: the bytes; value: a struct filter_place */
    FILTER_PART_HEAD,  /* name: the head */
};

struct filter_place {
    uint64_t layer, offset;
    uint64_t position; /* among the bytes of all layers. Building does not need it */
};

/* The row of a chunk. Number 0 is never used, so a walk from there reads the store, where it passes the gaps. */
static inline uint64_t filter_row(uint64_t layer, uint64_t offset)
{
    return (layer + 1) << 32 | offset / FILTER_CHUNK_BYTES;
}

/* How a kind of filter reads its head. */
struct filter_kind {
    enum obj_type type;
    const char *load_command;
    bool (*is_sound)(struct slice head); /* for a head from outside; the others rely on it */
    size_t (*layers)(struct slice head);
    uint64_t (*layer_bytes)(struct slice head, size_t layer);
};

extern const struct filter_kind bloom_kind, cuckoo_kind;

static inline const struct filter_kind *filter_kind_of(unsigned type)
{
    return type == OBJ_BLOOM ? &bloom_kind : &cuckoo_kind;
}

/* Borrowed until the head is set. */
static inline struct slice filter_head(const struct obj *o)
{
    return slice_of(obj_bytes(o) + sizeof(struct obj_big), o->value_size - sizeof(struct obj_big));
}

/* For a key that txn_write has found absent. ERR_COLD changes nothing. */
enum err filter_create(struct txn *t, struct slice key, enum obj_type type, struct slice head, struct obj **out) WARN_UNUSED;

/* Replaces the head from `at` on, which may lengthen it. */
void filter_head_write(struct txn *t, struct obj *o, size_t at, const void *bytes, size_t size);

enum err filter_read(struct txn *t, struct obj *o, size_t layer, uint64_t offset, uint8_t *out, size_t size) WARN_UNUSED;
enum err filter_write(struct txn *t, struct obj *o, size_t layer, uint64_t offset, struct slice bytes) WARN_UNUSED;

/* Finds a position among the bytes of all layers, and how many bytes its layer has from there on. False: it is beyond the end. */
bool filter_locate(const struct obj *o, uint64_t position, struct filter_place *place, uint64_t *rest);

/* Of all layers. */
uint64_t filter_bytes(const struct obj *o);

#endif
