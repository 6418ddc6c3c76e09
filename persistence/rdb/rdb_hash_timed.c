/*
 * rdb_hash_timed.c - hashes whose fields expire: Redis 7.4 has two forms, Valkey 9 another. Types 24 and 22 are written.
 *
 *   Redis, 24    least time u64, count, then each: time, field, value. time 0: never; else the time less the least one, plus 1
 *   Redis, 25    least time u64, one listpack: field, value, time ... 0: never
 *   Valkey, 22   count, then each: field, value, time i64; -1: never
 */
#include <math.h>

#include "engine/type/common/value_walk.h"
#include "engine/type/hash/hash_timed.h"
#include "persistence/rdb/rdb_blob.h"
#include "persistence/rdb/rdb_format.h"

enum { TIMED_LEAST = 1 }; /* written: any that is not above the others will do */

#define STORED_MS_MAX (0x1p52 - 1)

/* A time in ms is kept as a double, and ends at about the year 144,000. 0: never. */
static enum err time_take(struct rdb_decoding *d, uint64_t ms, struct value_part *part)
{
    if (ms > INT64_MAX)
        return rdb_bad(d->in, "a field expires at %llu", (unsigned long long)ms);
    part->score = ms != 0 ? fmin((double)ms, STORED_MS_MAX) : INFINITY;
    return OK;
}

/* Field and value; the first must outlive the reading of the second. */
static enum err get_pair(struct rdb_decoding *d, struct value_part *part)
{
    struct slice field;

    TRY(rdb_get_string(d->in, &d->name, &field));
    if (field.data != d->name.data) {
        buf_clear(&d->name);
        buf_append_slice(&d->name, field);
    }
    TRY(rdb_get_string(d->in, &d->value, &part->value));
    part->name = buf_slice(&d->name);
    return OK;
}

enum err rdb_decode_hash_timed(struct rdb_decoding *d, const struct rdb_format *f)
{
    struct value_part part = {0};
    uint64_t least, count, time;

    TRY(rdb_get_u64(d->in, &least));
    TRY(rdb_get_length(d->in, &count));
    TRY(rdb_begin(d, f->type, count));
    for (uint64_t i = 0; i < count; i++) {
        TRY(rdb_get_length(d->in, &time));
        if (time != 0 && __builtin_add_overflow(time - 1, least, &time))
            return rdb_bad(d->in, "a field's time is out of range");
        TRY(time_take(d, time, &part));
        TRY(get_pair(d, &part));
        TRY(rdb_part(d, &part));
    }
    return OK;
}

enum err rdb_decode_hash_valkey(struct rdb_decoding *d, const struct rdb_format *f)
{
    struct value_part part = {0};
    uint64_t count, time;

    TRY(rdb_get_length(d->in, &count));
    TRY(rdb_begin(d, f->type, count));
    for (uint64_t i = 0; i < count; i++) {
        struct slice value;

        TRY(get_pair(d, &part));
        if (part.value.data != d->value.data) { /* the time is still to be read */
            buf_clear(&d->value);
            buf_append_slice(&d->value, part.value);
        }
        value = buf_slice(&d->value);
        TRY(rdb_get_u64(d->in, &time));
        part.value = value;
        TRY(time_take(d, time == UINT64_MAX ? 0 : time != 0 ? time : 1, &part));
        TRY(rdb_part(d, &part));
    }
    return OK;
}

static enum err triples(struct rdb_decoding *d, struct slice bytes)
{
    struct value_part part = {.kind = HASH_PART_IN_REPLY_ORDER};
    struct rdb_blob b;
    enum err e;

    TRY(rdb_blob_open(&b, RDB_BLOB_LISTPACK, bytes));
    while ((e = rdb_blob_next(&b)) == OK) {
        size_t size = b.entry.size;

        buf_clear(&d->value); /* a number's text does not outlive the next step */
        buf_append_slice(&d->value, b.entry);
        TRY(rdb_blob_next(&b));
        buf_append_slice(&d->value, b.entry);
        TRY(rdb_blob_next(&b));
        if (!b.is_number || b.number < 0)
            return err_set(ERR_CORRUPT, "a field's expiry time is not a number");
        TRY(time_take(d, (uint64_t)b.number, &part));
        part.name = slice_of(d->value.data, size);
        part.value = slice_of(d->value.data + size, d->value.size - size);
        TRY(rdb_part(d, &part));
    }
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err rdb_decode_hash_timed_pack(struct rdb_decoding *d, const struct rdb_format *f)
{
    struct slice bytes;
    size_t entries = 0;
    uint64_t least;

    TRY(rdb_get_u64(d->in, &least));
    TRY(rdb_get_string(d->in, &d->name, &bytes));
    TRY(rdb_blob_check(RDB_BLOB_LISTPACK, bytes, &entries));
    if (entries % 3 != 0)
        return rdb_bad(d->in, "a field without its time");
    TRY(rdb_begin(d, f->type, entries / 3));
    return triples(d, bytes);
}

enum err rdb_encode_hash_timed(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out)
{
    struct value_part x = {0};
    uint64_t seen = 0;
    enum err e;

    (void)f;
    rdb_put_u64(out, TIMED_LEAST);
    rdb_put_length(out, v->count);
    while ((e = v->next(v->context, &x)) == OK) {
        seen++;
        rdb_put_length(out, isinf(x.score) ? 0 : (uint64_t)x.score - TIMED_LEAST + 1);
        rdb_put_string(out, x.name);
        rdb_put_string(out, x.value);
        TRY(rdb_output_flush_some(out));
    }
    return rdb_encode_ended(v, e, seen);
}

enum err rdb_encode_hash_valkey(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out)
{
    struct value_part x = {0};
    uint64_t seen = 0;
    enum err e;

    (void)f;
    rdb_put_length(out, v->count);
    while ((e = v->next(v->context, &x)) == OK) {
        seen++;
        rdb_put_string(out, x.name);
        rdb_put_string(out, x.value);
        rdb_put_u64(out, isinf(x.score) ? UINT64_MAX : (uint64_t)x.score);
        TRY(rdb_output_flush_some(out));
    }
    return rdb_encode_ended(v, e, seen);
}
