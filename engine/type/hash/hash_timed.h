/*
 * hash_timed.h - hashes some of whose fields expire.
 *
 * The first field that is given a time makes the hash one of another type (OBJ_HASH_TIMED), which it then stays. Each field is a row
 * that begins with its time; a second row by time is there for who looks for what is due: no walk over the fields is needed. A field
 * whose time has come is not there for anybody who looks, and is removed, with an HDEL of its own, by the background thread or by
 * hash_write, before the first change of a command that names it.
 *
 * A large hash is not rewritten for that. It gets a random tag in its record (obj_timed_tag), and rows that are written from then on have
 * the tag between time and value. A row without it is an older one: all of it is the value, which does not expire. The older values were
 * chosen before the tag was, so one of them has it at that place with a chance of 2^-64. Only fields that expire have a row by time.
 *
 * o: as in hash.h, always OBJ_HASH_TIMED but for hash_field_expire.
 */
#ifndef CAIRN_ENGINE_TYPE_HASH_HASH_TIMED_H
#define CAIRN_ENGINE_TYPE_HASH_HASH_TIMED_H

#include "base/err.h"
#include "engine/set/object/obj.h"
#include "engine/set/txn/txn.h"
#include "engine/type/common/hash_field.h"
#include "engine/type/hash/hash.h"

/* A value_part.kind. Such a field comes after earlier parts with the same expiry time; otherwise it comes before them, as with HEXPIRE. */
enum { HASH_PART_IN_REPLY_ORDER = 1 };

/* ERR_NOT_FOUND: no such field, or its time has come. Of a hash of either type. */
enum err hash_field_get(struct txn *t, struct obj *o, struct slice field, struct hash_field *out) WARN_UNUSED;

/* The part of hash_write that removes expired fields. ERR_NOT_FOUND: they were the last ones, and the key is deleted. */
enum err hash_fields_settle(struct txn *t, struct obj *o, const struct hash_names *names) WARN_UNUSED;

/* Sets value and time. *created: the field is new. */
enum err hash_field_put(struct txn *t, struct obj *o, struct slice field, const struct hash_field *value, bool *created) WARN_UNUSED;
enum err hash_field_delete(struct txn *t, struct obj *o, struct slice field, bool *removed) WARN_UNUSED;

/* Before the first change of a command that gives fields a time. ERR_COLD. */
enum err hash_may_expire(struct txn *t, const struct obj *o) WARN_UNUSED;
/* Converts a hash to the form whose fields can expire, unless it has that form. This may read all fields; a failure changes nothing. */
enum err hash_make_timed(struct txn *t, struct obj *o) WARN_UNUSED;

/* Gives a field that there is a time, or takes it away (0). The hash becomes OBJ_HASH_TIMED by it. */
enum err hash_field_expire(struct txn *t, struct obj *o, struct slice field, msec_t expire_ms) WARN_UNUSED;

/* set_expire_fields: what the background thread calls. */
enum err hash_expire_due(struct txn *t, struct obj *o, size_t most, msec_t *next) WARN_UNUSED;

#endif
