/*
 * hash.c - fields of a hash in either form.
 *
 * (1) A hash beyond OBJ_PACKED_ENTRIES_MAX fields or OBJ_PACKED_BYTES_MAX bytes becomes BIG; far below (half of both)
 *     it may become PACKED again.
 * (2) OBJ_MARK_LARGE is set once a field count or a size goes beyond Redis' listpack limits, and stays set.
 */
#include "engine/type/hash/hash.h"

#include <math.h>

#include "engine/type/common/element_walk.h"
#include "engine/type/common/insertion_order.h"
#include "engine/type/common/packed.h"
#include "engine/type/hash/hash_timed.h"

const char *hash_encoding(const struct obj *o)
{
    return (o->marks & OBJ_MARK_LARGE) != 0 ? "hashtable" : "listpack";
}

enum err hash_write(struct txn *t, struct slice key, const struct hash_names *names, struct obj **out)
{
    struct obj *o;

    TRY(txn_write(t, key, OBJ_HASH, &o));
    if (__builtin_expect(hash_is_timed(o), 0))
        TRY(hash_fields_settle(t, o, names));
    *out = o;
    return OK;
}

enum err hash_write_or_create(struct txn *t, struct slice key, const struct hash_names *names, struct obj **out)
{
    enum err e = hash_write(t, key, names, out);

    if (e != ERR_NOT_FOUND)
        return e;
    *out = txn_create(t, key, OBJ_HASH);
    return OK;
}

/* The places of a field and its value in a PACKED hash. */
static bool find(const struct obj *o, struct slice field, struct packed *name, struct packed *value)
{
    if (!packed_find(obj_value(o), field, 2, name))
        return false;
    *value = *name;
    return packed_next(value);
}

enum err hash_get(struct txn *t, struct obj *o, struct slice field, struct slice *value)
{
    struct packed name, place;

    if (__builtin_expect(o->form == OBJ_BIG, 0)) {
        struct hash_field f;

        if (!hash_is_timed(o))
            return txn_element_get(t, o, field, value);
        TRY(hash_field_get(t, o, field, &f));
        *value = f.value;
        return OK;
    }
    if (!find(o, field, &name, &place))
        return ERR_NOT_FOUND;
    *value = place.entry;
    return OK;
}

static void mark(struct obj *o, struct slice field, struct slice value)
{
    if (obj_count(o) > HASH_LISTPACK_ENTRIES_MAX || field.size > HASH_LISTPACK_VALUE_MAX ||
        value.size > HASH_LISTPACK_VALUE_MAX)
        o->marks |= OBJ_MARK_LARGE;
}

static enum err set_packed(struct txn *t, struct obj *o, struct slice field, struct slice value, bool *created)
{
    struct packed name, place;

    if (find(o, field, &name, &place)) {
        packed_replace(o, &place, value);
        *created = false;
    } else {
        (void)obj_value_reserve(o, o->value_size + packed_entry_bytes(field.size) + packed_entry_bytes(value.size));
        packed_append(o, field);
        packed_append(o, value);
        obj_count_add(o, 1);
        *created = true;
    }
    mark(o, field, value);
    txn_changed(t, o);
    return __builtin_expect(element_outgrown(o), 0) ? element_make_big(t, o) : OK;
}

enum err hash_set(struct txn *t, struct obj *o, struct slice field, struct slice value, bool *created)
{
    struct slice old;
    enum err e;

    if (__builtin_expect(o->form != OBJ_BIG, 1))
        return set_packed(t, o, field, value, created);
    if (hash_is_timed(o))
        return hash_field_put(t, o, field, &(struct hash_field){.value = value}, created);
    e = txn_element_get(t, o, field, &old);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *created = e == ERR_NOT_FOUND;
    element_weigh(o, value.size + (*created ? field.size : 0), *created ? 0 : old.size);
    txn_element_put(t, o, field, value);
    obj_count_add(o, *created);
    mark(o, field, value);
    if (*created)
        insertion_order_append(o, field);
    txn_changed(t, o);
    return OK;
}

enum err hash_set_many(struct txn *t, struct obj *o, const struct slice *words, size_t pairs, uint64_t *created)
{
    uint64_t n = 0;

    TRY(element_warm(t, o, words, pairs, 2));
    for (size_t i = 0; i < pairs; i++) {
        bool one = false;

        TRY(hash_set(t, o, words[2 * i], words[2 * i + 1], &one));
        n += one;
    }
    if (pairs > HASH_LISTPACK_ENTRIES_MAX)
        o->marks |= OBJ_MARK_LARGE;
    *created = n;
    return OK;
}

enum err hash_remove(struct txn *t, struct obj *o, struct slice field, bool *removed)
{
    struct packed name, place;
    struct slice old;
    enum err e;

    *removed = false;
    if (hash_is_timed(o))
        return hash_field_delete(t, o, field, removed);
    if (o->form == OBJ_BIG) {
        e = txn_element_get(t, o, field, &old);
        if (e != OK)
            return e == ERR_NOT_FOUND ? OK : e;
        element_weigh(o, 0, field.size + old.size);
        insertion_order_remove(o, field);
        txn_element_delete(t, o, field);
    } else {
        if (!find(o, field, &name, &place))
            return OK;
        packed_remove(o, name.at, place.next);
    }
    obj_count_subtract(o, 1);
    txn_changed(t, o);
    element_shrink(t, o);
    *removed = true;
    return OK;
}

enum err hash_delete(struct txn *t, struct obj *o, const struct slice *fields, size_t count, uint64_t *removed)
{
    return element_remove_many(t, o, fields, count, removed, hash_remove);
}

/* As hash_set, but the field keeps its time. */
static enum err replace(struct txn *t, struct obj *o, struct slice field, struct slice value, msec_t *expire_ms)
{
    struct hash_field old = {0};
    bool created;
    enum err e;

    *expire_ms = 0;
    if (!hash_is_timed(o))
        return hash_set(t, o, field, value, &created);
    e = hash_field_get(t, o, field, &old);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *expire_ms = old.expire_ms;
    return hash_field_put(t, o, field, &(struct hash_field){value, old.expire_ms}, &created);
}

enum err hash_increment(struct txn *t, struct obj *o, struct slice field, int64_t by, int64_t *result)
{
    char text[NUM_TEXT_MAX];
    struct slice old;
    int64_t number = 0;
    msec_t expire_ms;
    enum err e = hash_get(t, o, field, &old);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    if (e == OK && !num_parse_i64(old, &number))
        return ERR_NOT_INTEGER;
    if (__builtin_add_overflow(number, by, &number))
        return ERR_OVERFLOW;
    TRY(replace(t, o, field, slice_of(text, num_format_i64(text, number)), &expire_ms));
    *result = number;
    return OK;
}

enum err hash_increment_float(struct txn *t, struct obj *o, struct slice field, long double by,
                              char out[NUM_LONG_TEXT_MAX], size_t *size)
{
    long double number = 0;
    struct slice old;
    msec_t expire_ms;
    enum err e = hash_get(t, o, field, &old);
    size_t n;

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    if (e == OK && !num_parse_long_double(old, &number))
        return ERR_NOT_FLOAT;
    number += by;
    if (isnan(number) || isinf(number))
        return ERR_NAN;
    n = num_format_long_double(out, number);
    TRY(replace(t, o, field, slice_of(out, n), &expire_ms));
    if (expire_ms != 0)
        TXN_EFFECT(t, o, SLICE_LITERAL("HSETEX"), obj_key(o), SLICE_LITERAL("KEEPTTL"), SLICE_LITERAL("FIELDS"), SLICE_LITERAL("1"), field,
                   slice_of(out, n));
    else
        TXN_EFFECT(t, o, SLICE_LITERAL("HSET"), obj_key(o), field, slice_of(out, n));
    *size = n;
    return OK;
}
