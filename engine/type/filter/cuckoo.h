/*
 * cuckoo.h - cuckoo filters that hold the same bytes as RedisBloom's. filter.h says how they are stored.
 *
 * A layer is a row of buckets. An item is one byte, its fingerprint, in one of two buckets of any layer; 0 is a free place. Layer i has
 * `buckets` times `expansion` to the power of i buckets.
 */
#ifndef CAIRN_ENGINE_TYPE_FILTER_CUCKOO_H
#define CAIRN_ENGINE_TYPE_FILTER_CUCKOO_H

#include "engine/type/filter/filter.h"

enum { CUCKOO_BUCKET_MAX = 255, CUCKOO_EXPANSION_MAX = 32768, CUCKOO_LAYERS_MAX = 1024 };
#define CUCKOO_LAYER_BYTES_MAX (UINT64_C(1) << 32)

struct __attribute__((packed)) cuckoo_head { /* little-endian */
    uint64_t items, buckets;
    uint64_t deletes; /* since the last compaction */
    uint64_t layers;
    uint16_t bucket_size, iterations;
    uint16_t expansion; /* 0: it does not grow */
};

struct cuckoo_head cuckoo_head_of(struct slice head);

struct cuckoo_shape {
    uint64_t capacity;
    uint16_t bucket_size, iterations, expansion;
};

/* For a key that txn_write has found absent. ERR_TOO_BIG: no filter has that shape. */
enum err cuckoo_create(struct txn *t, struct slice key, const struct cuckoo_shape *shape, struct obj **out) WARN_UNUSED;

/* It reads all buckets of the item, so after it cuckoo_add seldom needs the disk. */
enum err cuckoo_count(struct txn *t, struct obj *o, struct slice item, uint64_t *count) WARN_UNUSED;

/* If there is no room, nothing is changed. After an error, *added tells whether a part of the change may have been made. */
enum err cuckoo_add(struct txn *t, struct obj *o, struct slice item, bool *added) WARN_UNUSED;

/* After many deletions it also compacts. */
enum err cuckoo_delete(struct txn *t, struct obj *o, struct slice item, bool *deleted) WARN_UNUSED;

/* Moves fingerprints into earlier layers, and drops the last layers if that empties them. */
enum err cuckoo_compact(struct txn *t, struct obj *o) WARN_UNUSED;

#endif
