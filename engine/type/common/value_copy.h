/*
 * value_copy.h - a value of any type and form, copied to another key of the same type.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_VALUE_COPY_H
#define CAIRN_ENGINE_TYPE_COMMON_VALUE_COPY_H

#include "base/err.h"
#include "base/slice.h"

struct obj;
struct txn;

/*
 * Call this before anything is changed. It reads a BIG value once, so that ERR_COLD comes in time. ERR_INVALID: the log or the disk has no
 * room for a copy under the key `to`.
 */
enum err value_copy_check(struct txn *t, struct obj *o, struct slice to) WARN_UNUSED;

/*
 * `to` is new and empty, of from's type, and gets its value, count and marks, not its expiry. Emits one-key effects
 * that build it: SET, RPUSH, SADD, HSET or ZADD, in pieces. The key of a BIG value gets rows of its own.
 */
enum err value_copy(struct txn *t, struct obj *from, struct obj *to) WARN_UNUSED;

/* ---- For the rows of types ---- */

/* The copy of types whose BIG values are rows and struct obj_big. */
enum err value_copy_parts(struct txn *t, struct obj *from, struct obj *to) WARN_UNUSED;

/* The effects alone, when `to` has the value already. */
enum err value_copy_effects(struct txn *t, struct obj *from, struct obj *to) WARN_UNUSED;

#endif
