/*
 * rdb_decode.h - one value, from any of the encodings of Redis 1 to 7.2, as a stream of parts (engine/type/common/value_walk.h).
 *
 * rdb_format.c has the encodings that are taken. Others are refused by name.
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_DECODE_H
#define CAIRN_PERSISTENCE_RDB_RDB_DECODE_H

#include "base/err.h"
#include "base/slice.h"
#include "engine/set/object/obj.h"

struct rdb_input;
struct value_part;

enum { RDB_STRING_WHOLE_MAX = OBJ_STRING_PLAIN_MAX }; /* longer strings may come in pieces */

/*
 * Receives the value: begin once, then part for each. An error ends the decoding and is handed on.
 *
 * count: parts to come, as the bytes say (a lie until all has been decoded), 0 if they do not; for a string its bytes.
 * A string comes as one piece, or as several if it is longer than RDB_STRING_WHOLE_MAX. Parts borrow until `part` returns.
 */
struct rdb_sink {
    void *context;
    enum err (*begin)(void *context, enum obj_type type, uint64_t count);
    enum err (*part)(void *context, const struct value_part *part);
};

/*
 * Decodes the value of this RDB type; sink may be NULL: it is checked and passed over.
 * ERR_INVALID: a type that is not taken (text names it); ERR_CORRUPT: does not fit the format, with the offset in the text.
 * A collection without elements is not refused here: begin is called, part is not.
 * Not seen here: whether names are distinct.
 */
enum err rdb_decode(struct rdb_input *in, unsigned type, const struct rdb_sink *sink) WARN_UNUSED;

/* What kind of value an RDB type is; false: none that is taken. */
bool rdb_type_of(unsigned type, enum obj_type *out);

#endif
