/*
 * bloom.h - scalable Bloom filters that set the same bits as RedisBloom's. filter.h says how they are stored.
 *
 * The head is a struct bloom_head and a struct bloom_layer for each layer, little-endian. Items go into the last layer. When that is full,
 * a larger one with half its error rate follows, so the rates of all layers add up to less than the wanted one.
 */
#ifndef CAIRN_ENGINE_TYPE_FILTER_BLOOM_H
#define CAIRN_ENGINE_TYPE_FILTER_BLOOM_H

#include "engine/type/filter/filter.h"

enum bloom_option { BLOOM_EXACT_SIZE = 1, BLOOM_SIZE_IN_BITS = 2, BLOOM_HASH_64 = 4, BLOOM_NO_SCALING = 8 };

enum { BLOOM_LAYERS_MAX = 1024, BLOOM_HASHES_MAX = 1100 };
#define BLOOM_LAYER_BYTES_MAX (UINT64_C(1) << 40)

struct __attribute__((packed)) bloom_head {
    uint64_t items;
    uint32_t layers;
    uint32_t options; /* enum bloom_option */
    uint32_t expansion;
};

struct __attribute__((packed)) bloom_layer {
    uint64_t bytes, bits, items;
    double error_rate, bits_per_item;
    uint32_t hashes;
    uint64_t capacity;
    uint8_t bits_log2; /* not 0: only so many bits are used, as in filters of early versions */
};

struct bloom_head bloom_head_of(struct slice head);
struct bloom_layer bloom_layer_of(struct slice head, size_t layer);

struct bloom_shape {
    uint64_t capacity;
    double error_rate; /* between 0 and 1 */
    uint32_t expansion;
    bool scales;
};

/* For a key that txn_write has found absent. ERR_TOO_BIG: no filter has that shape. */
enum err bloom_create(struct txn *t, struct slice key, const struct bloom_shape *shape, struct obj **out) WARN_UNUSED;

enum err bloom_contains(struct txn *t, struct obj *o, struct slice item, bool *contains) WARN_UNUSED;

/* Reads all that bloom_add will need, so that ERR_COLD or a read error comes before the first change. */
enum err bloom_warm(struct txn *t, struct obj *o, struct slice item) WARN_UNUSED;

enum bloom_added { BLOOM_WAS_THERE, BLOOM_ADDED, BLOOM_IS_FULL, BLOOM_CANNOT_GROW };
enum err bloom_add(struct txn *t, struct obj *o, struct slice item, enum bloom_added *result) WARN_UNUSED;

#endif
