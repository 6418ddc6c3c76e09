/*
 * hash_field.h - decodes the expiry time of a hash field, so that the walks over elements can order fields and hide expired ones.
 *
 * engine/type/hash/hash_timed.h describes the rows.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_HASH_FIELD_H
#define CAIRN_ENGINE_TYPE_COMMON_HASH_FIELD_H

#include "base/err.h"
#include "engine/set/object/obj.h"
#include "engine/set/txn/txn.h"

struct value_walk;

static inline bool hash_is_timed(const struct obj *o)
{
    return o->type == OBJ_HASH_TIMED;
}

struct hash_field {
    struct slice value; /* borrows as hash_get's does */
    msec_t expire_ms;   /* 0: never */
};

/* OK: a field of the hash expires. ERR_NOT_FOUND: none does. The walk must not have started, and is not moved. */
enum err hash_find_expiring_field(const struct value_walk *hash) WARN_UNUSED;

/* A row's value taken apart; false: it is damaged. record: the value of the hash's record (obj_value). */
bool hash_field_split(struct slice record, struct slice row, struct hash_field *out);

/* Whether its time has come, for this transaction. */
bool hash_field_gone(const struct txn *t, const struct hash_field *f);

#endif
