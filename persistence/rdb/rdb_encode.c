/*
 * rdb_encode.c - compact forms are put together in memory (they are small by definition), others stream.
 */
#include "persistence/rdb/rdb_encode.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/num.h"
#include "engine/type/common/type.h"
#include "engine/type/hash/hash_timed.h"
#include "persistence/rdb/rdb_format.h"
#include "persistence/rdb/rdb_lzf.h"

enum { INTSET_HEAD = 8, NODE_PACKED = 2, STRING_WHOLE_MAX = 1 << 20, SPARSE_STRING_MIN = 64 << 20 };

static enum err next_part(void *context, struct value_part *part)
{
    struct value_walk *w = context;

    return w->type->next(w, part);
}

enum err rdb_value_of(struct value_walk *w, enum rdb_dialect dialect, struct rdb_value *out)
{
    enum err e = w->type->id == OBJ_HASH_TIMED ? hash_find_expiring_field(w) : OK;

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *out = (struct rdb_value){.type = e == OK ? w->type->id : OBJ_HASH, .dialect = dialect, .marks = w->marks, .count = w->count,
                              .walk = w, .context = w, .next = next_part};
    if (out->type == OBJ_STREAM && w->value.size >= sizeof(struct obj_big))
        memcpy(&out->entry_bytes, w->value.data + offsetof(struct obj_big, spare), sizeof out->entry_bytes);
    return OK;
}

unsigned rdb_encode_type(const struct rdb_value *v)
{
    return v->type == OBJ_HASH_TIMED && rdb_dialect_is_valkey(v->dialect) ? RDB_HASH_VALKEY : rdb_format_for(v->type, v->marks);
}

unsigned rdb_encode_version(const struct rdb_value *v)
{
    return rdb_encode_type(v) == RDB_HASH_VALKEY ? RDB_VERSION_VALKEY : RDB_VERSION;
}

enum err rdb_encode_ended(const struct rdb_value *v, enum err e, uint64_t seen)
{
    if (e != ERR_NOT_FOUND)
        return e;
    return seen == v->count ? OK
                            : err_set(ERR_CORRUPT, "a value has %llu elements, and its record says %llu", (unsigned long long)seen,
                                      (unsigned long long)v->count);
}

/* A bitmap of the largest size fits into a request only if its zeros are compressed. Shorter strings are not worth being read twice. */
static enum err begin_long_string(const struct rdb_value *v, struct rdb_output *out, struct rdb_sparse *sparse)
{
    struct rdb_sparse counter = {0};

    if (out->compress && v->walk != NULL && v->count >= SPARSE_STRING_MIN) {
        struct value_walk ahead = *v->walk;
        struct value_part x = {0};
        enum err e;

        while ((e = value_next(&ahead, &x)) == OK && (e = rdb_sparse_add(&counter, x.name)) == OK)
            continue;
        value_walk_end(&ahead);
        if (e != ERR_NOT_FOUND)
            return e;
        rdb_sparse_end(&counter);
    }
    *sparse = rdb_sparse_begin(out, v->count, counter.packed_bytes);
    return OK;
}

/* What is short is collected, for the forms of numbers and compression; what is long goes as it comes. */
enum err rdb_encode_string(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out)
{
    bool whole = v->count <= STRING_WHOLE_MAX, direct = false;
    struct value_part x = {0};
    struct rdb_sparse sparse = {0};
    struct buf text = {0};
    uint64_t seen = 0;
    enum err e;

    (void)f;
    if (!whole)
        TRY(begin_long_string(v, out, &sparse));
    while ((e = v->next(v->context, &x)) == OK) {
        seen += x.name.size;
        if (seen > v->count || direct)
            break;
        if (whole && x.name.size == v->count) {
            direct = true;
            rdb_put_string(out, x.name);
        } else if (whole) {
            buf_append_slice(&text, x.name);
        } else if ((e = rdb_sparse_add(&sparse, x.name)) != OK) {
            break;
        }
    }
    if (!whole)
        rdb_sparse_end(&sparse);
    e = rdb_encode_ended(v, e == OK ? ERR_NOT_FOUND : e, seen);
    if (e == OK && whole && !direct)
        rdb_put_string(out, buf_slice(&text));
    buf_free(&text);
    return e;
}

enum err rdb_encode_elements(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out)
{
    struct value_part x = {0};
    uint64_t seen = 0;
    enum err e;

    rdb_put_length(out, v->count);
    while ((e = v->next(v->context, &x)) == OK) {
        seen++;
        rdb_put_string(out, x.name);
        if (f->second == RDB_VALUE)
            rdb_put_string(out, x.value);
        else if (f->second == RDB_SCORE)
            rdb_put_double(out, x.score);
        TRY(rdb_output_flush_some(out));
    }
    return rdb_encode_ended(v, e, seen);
}

/* All parts as one listpack, which becomes a string. */
enum err rdb_encode_listpack(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out)
{
    struct value_part x = {0};
    struct buf pack = {0};
    uint64_t seen = 0;
    enum err e;

    rdb_listpack_begin(&pack);
    while ((e = v->next(v->context, &x)) == OK) {
        seen++;
        rdb_listpack_add(&pack, x.name);
        if (f->second == RDB_VALUE)
            rdb_listpack_add(&pack, x.value);
        else if (f->second == RDB_SCORE)
            rdb_listpack_add_score(&pack, x.score);
    }
    e = rdb_encode_ended(v, e, seen);
    if (e == OK) {
        rdb_listpack_end(&pack, f->second != RDB_ALONE ? 2 * seen : seen);
        rdb_put_string(out, buf_slice(&pack));
    }
    buf_free(&pack);
    return e;
}

enum err rdb_encode_quicklist(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out)
{
    rdb_put_length(out, 1); /* nodes */
    rdb_put_length(out, NODE_PACKED);
    return rdb_encode_listpack(v, f, out);
}

static int ascending(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

static void put_intset(struct rdb_output *out, const int64_t *numbers, size_t count)
{
    int64_t low = count > 0 ? numbers[0] : 0, high = count > 0 ? numbers[count - 1] : 0;
    uint32_t width = low >= INT16_MIN && high <= INT16_MAX ? 2 : low >= INT32_MIN && high <= INT32_MAX ? 4 : 8;
    uint32_t head[2] = {width, (uint32_t)count};
    struct buf bytes = {0};

    buf_append(&bytes, head, INTSET_HEAD);
    for (size_t i = 0; i < count; i++)
        buf_append(&bytes, &numbers[i], width);
    rdb_put_string(out, buf_slice(&bytes));
    buf_free(&bytes);
}

enum err rdb_encode_intset(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out)
{
    struct value_part x = {0};
    struct buf numbers = {0};
    uint64_t seen = 0;
    enum err e;

    (void)f;
    while ((e = v->next(v->context, &x)) == OK) {
        int64_t number;

        if (!num_parse_i64(x.name, &number)) {
            e = err_set(ERR_CORRUPT, "an integer set contains a value that is not an integer");
            break;
        }
        buf_append(&numbers, &number, sizeof number);
        seen++;
    }
    e = rdb_encode_ended(v, e, seen);
    if (e == OK) {
        if (seen > 1)
            qsort(numbers.data, seen, sizeof(int64_t), ascending);
        put_intset(out, (const int64_t *)(const void *)numbers.data, seen);
    }
    buf_free(&numbers);
    return e;
}

enum err rdb_encode(const struct rdb_value *v, struct rdb_output *out)
{
    const struct rdb_format *f = rdb_format(rdb_encode_type(v));

    check(f != NULL && f->type == v->type && f->encode != NULL);
    return f->encode(v, f, out);
}
