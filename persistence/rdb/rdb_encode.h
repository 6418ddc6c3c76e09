/*
 * rdb_encode.h - one value as Redis 7.0 would write it: small collections as listpacks and intsets, large ones as a count
 * and their elements. A large value is taken and written piece by piece.
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_ENCODE_H
#define CAIRN_PERSISTENCE_RDB_RDB_ENCODE_H

#include "base/err.h"
#include "base/slice.h"
#include "engine/type/common/value_walk.h"
#include "persistence/rdb/rdb.h"
#include "persistence/rdb/rdb_output.h"

/* A value to be written. */
struct rdb_value {
    enum obj_type type;
    enum rdb_dialect dialect;
    uint8_t marks;  /* enum obj_mark: of collections, whether the compact form fits */
    uint64_t count; /* parts that will come; of a string its bytes */
    uint64_t entry_bytes; /* of all entries of a stream */
    const struct value_walk *walk; /* that `next` reads, or NULL. Before the first part, a copy of it can read the value in advance */
    void *context;
    /* The next part, borrowed until the one after it; ERR_NOT_FOUND: the end. Of a sorted set in its order, unless it is LARGE. */
    enum err (*next)(void *context, struct value_part *part);
};

/*
 * The value of a walk that has not begun. The walk must stay where it is until the value is written. A hash in which no field expires any
 * more becomes a plain hash. Finding that out reads its fields, so the errors are those of value_next.
 */
enum err rdb_value_of(struct value_walk *w, enum rdb_dialect dialect, struct rdb_value *out) WARN_UNUSED;

/* The RDB type that rdb_encode will use, as rdb_type_number gives it: the low byte is what is written. */
unsigned rdb_encode_type(const struct rdb_value *v);

/* The RDB version that belongs into the footer of a DUMP payload with this value. */
unsigned rdb_encode_version(const struct rdb_value *v);

/* Writes the value, without its type. ERR_CORRUPT: not as many parts came as v->count said. */
enum err rdb_encode(const struct rdb_value *v, struct rdb_output *out) WARN_UNUSED;

#endif
