/*
 * element_order.h - the one order of a BIG hash, set or sorted set. It follows from the record and the elements alone.
 *
 *   OBJECT ENCODING          order
 *   listpack (hash, set)     by insertion (insertion_order.h); by hash if it was stored without that order
 *   listpackex               by expiry time, and the last to get a time first among equals; then the other fields by insertion
 *   intset                   ascending
 *   listpack (sorted set)    by score, and so is a skiplist with as few members, because a copy of it may be PACKED
 *   hashtable, skiplist      by the hash of the name, as the rows are
 *
 * The first four are the orders of Redis. A PACKED collection has the order of its run, except that an intset is always ascending.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_ELEMENT_ORDER_H
#define CAIRN_ENGINE_TYPE_COMMON_ELEMENT_ORDER_H

#include "engine/set/object/sequence.h"
#include "engine/type/common/insertion_order.h"

enum { ELEMENT_COMPACT_MAX = 512 }; /* a collection with more elements is always ordered by hash */

enum element_order_use {
    ORDER_FOR_REPLY,
    ORDER_FOR_REBUILD, /* Adding the elements in this order to an empty key reproduces the order of the replies. */
};

struct element_order_options {
    enum obj_type type;
    unsigned marks;
    uint64_t count;
    struct slice record; /* the object's value */
    enum element_order_use use;
};

/* The context of the function that element_order_key returns. The fields are private. */
struct element_order_context {
    struct slice record;
    bool is_indexed;
    struct insertion_index index;
};

/* Returns the function to sort by, which is NULL for the order by hash, and prepares its context. */
sequence_key *element_order_key(const struct element_order_options *o, struct element_order_context *context);

#endif
