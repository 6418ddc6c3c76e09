/*
 * hash.h - hashes: fields with values, in one packed run (PACKED) or a row each (BIG). obj_count is the number of
 * fields.
 *
 * Objects passed in are hashes found by txn_read (for reading) or hash_write / txn_create (for changing). A function
 * that changes reads first: ERR_COLD means that nothing was changed. None emits effects, except through txn_delete.
 * Fields and values passed in must not point into the object. Cost: PACKED O(bytes of the run), BIG one row.
 */
#ifndef CAIRN_ENGINE_TYPE_HASH_HASH_H
#define CAIRN_ENGINE_TYPE_HASH_HASH_H

#include "base/err.h"
#include "base/num.h"
#include "base/slice.h"
#include "engine/set/object/obj.h"
#include "engine/set/txn/txn.h"
#include "engine/type/common/encoding_limits.h"

/* OBJECT ENCODING: "listpack" or "hashtable". */
const char *hash_encoding(const struct obj *o);

/* The fields that a command names: words[0], words[step], words[2 * step] ... */
struct hash_names {
    const struct slice *words;
    size_t count, step;
};

/*
 * txn_write for a command that is about to set or remove these fields. Those that have expired are removed first, with effects of their
 * own, so that a replica or a replay, where nothing expires by the clock, applies the command to the same fields. If they were the last
 * ones, the key is deleted with its TTL, and the result is ERR_NOT_FOUND. Call it before the command's first change.
 */
enum err hash_write(struct txn *t, struct slice key, const struct hash_names *names, struct obj **out) WARN_UNUSED;
enum err hash_write_or_create(struct txn *t, struct slice key, const struct hash_names *names, struct obj **out) WARN_UNUSED;

/* ERR_NOT_FOUND: no such field. *value borrows until the object changes or the next row function. */
enum err hash_get(struct txn *t, struct obj *o, struct slice field, struct slice *value) WARN_UNUSED;

/* o may be new and empty. *created: the field is new. */
enum err hash_set(struct txn *t, struct obj *o, struct slice field, struct slice value, bool *created) WARN_UNUSED;

/* Sets `pairs` fields from words field, value, field, value ...; *created counts the new ones. */
enum err hash_set_many(struct txn *t, struct obj *o, const struct slice *words, size_t pairs,
                       uint64_t *created) WARN_UNUSED;

/* Removes these fields; *removed counts those that were there. If none is left the key is deleted and o is gone. */
enum err hash_delete(struct txn *t, struct obj *o, const struct slice *fields, size_t count,
                     uint64_t *removed) WARN_UNUSED;

/* Removes one field; the key stays, even without any: who calls this sees to it. */
enum err hash_remove(struct txn *t, struct obj *o, struct slice field, bool *removed) WARN_UNUSED;

/* Adds to the number in the field (absent: 0). ERR_NOT_INTEGER: the field holds something else. ERR_OVERFLOW. */
enum err hash_increment(struct txn *t, struct obj *o, struct slice field, int64_t by, int64_t *result) WARN_UNUSED;

/* The same for long doubles; ERR_NOT_FLOAT, ERR_NAN. Emits the effect HSET key field result. `out` gets the text. */
enum err hash_increment_float(struct txn *t, struct obj *o, struct slice field, long double by,
                              char out[NUM_LONG_TEXT_MAX], size_t *size) WARN_UNUSED;

#endif
