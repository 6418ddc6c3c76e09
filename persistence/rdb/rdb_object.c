/*
 * rdb_object.c - DUMP payloads: written, checked, and made objects of.
 */
#include "persistence/rdb/rdb_object.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/check.h"
#include "base/hash.h"
#include "engine/set/txn/bounds.h"
#include "engine/type/common/packed.h"
#include "engine/type/common/type.h"
#include "persistence/rdb/rdb.h"
#include "persistence/rdb/rdb_blob.h"
#include "persistence/rdb/rdb_encode.h"
#include "persistence/rdb/rdb_input.h"
#include "persistence/rdb/rdb_module.h"
#include "persistence/rdb/rdb_output.h"

/* ---- Dump ---- */

static void put_footer(struct buf *out, size_t from, uint16_t version)
{
    uint64_t crc;

    buf_append(out, &version, sizeof version);
    crc = hash_crc64(0, slice_of(out->data + from, out->size - from));
    buf_append(out, &crc, sizeof crc);
}

enum err rdb_object_dump(struct txn *t, struct obj *o, enum rdb_dialect dialect, struct buf *out)
{
    struct rdb_output bytes;
    struct value_walk w;
    struct rdb_value v;
    enum err e;

    TRY(value_walk_object(t, o, &w));
    TRY(rdb_value_of(&w, dialect, &v));
    rdb_output_init(&bytes, NULL, NULL, true);
    bytes.txn = t;
    bytes.buf.numerous = out->numerous;
    rdb_put_byte(&bytes, (uint8_t)rdb_encode_type(&v));
    e = rdb_encode(&v, &bytes);
    value_walk_end(&w);
    if (e == OK) {
        put_footer(&bytes.buf, 0, (uint16_t)rdb_encode_version(&v));
        buf_append_slice(out, buf_slice(&bytes.buf));
    }
    rdb_output_fini(&bytes);
    return e;
}

void rdb_payload_finish(struct buf *out, size_t from)
{
    put_footer(out, from, RDB_VERSION);
}

/* ---- Names ---- */

void rdb_names_free(struct rdb_names *n)
{
    buf_free(&n->cells);
    *n = (struct rdb_names){0};
}

void rdb_names_clear(struct rdb_names *n)
{
    if (n->capacity > 4096 || n->is_list)
        rdb_names_free(n);
    else if (n->count > 0)
        memset(n->cells.data, 0, n->cells.size);
    n->count = 0;
    n->has_zero = false;
}

/* False: it is there already. */
static bool cells_add(const struct buf *table, size_t capacity, uint64_t sum)
{
    uint64_t *cells = (uint64_t *)(void *)table->data;
    size_t i = sum & (capacity - 1);

    for (; cells[i] != 0; i = (i + 1) & (capacity - 1))
        if (cells[i] == sum)
            return false;
    cells[i] = sum;
    return true;
}

bool rdb_names_add(struct rdb_names *n, struct slice name)
{
    uint64_t sum = hash_sum(name);

    if (n->count * 4 >= n->capacity * 3) {
        size_t capacity = n->capacity != 0 ? n->capacity * 2 : 64;
        const uint64_t *old = (const uint64_t *)(const void *)n->cells.data;
        struct buf cells = {0};

        memset(buf_reserve(&cells, capacity * sizeof *old), 0, capacity * sizeof *old);
        cells.size = capacity * sizeof *old;
        for (size_t i = 0; i < n->capacity; i++)
            if (old[i] != 0)
                (void)cells_add(&cells, capacity, old[i]);
        buf_free(&n->cells);
        n->cells = cells;
        n->capacity = capacity;
    }
    if (sum == 0) {
        bool first = !n->has_zero;

        n->has_zero = true;
        return first;
    }
    if (!cells_add(&n->cells, n->capacity, sum))
        return false;
    n->count++;
    return true;
}

/* Random writes to a spooled table are slow. Its empty cells stay in the list as zeros. */
static bool names_note(struct rdb_names *n, struct slice name)
{
    if (n->cells.place != BUF_SPOOLED && !n->is_list)
        return rdb_names_add(n, name);
    n->is_list = true;
    buf_append(&n->cells, &(uint64_t){hash_sum(name)}, sizeof(uint64_t));
    return true;
}

enum err rdb_names_finish(struct rdb_names *n)
{
    uint64_t *sums = (uint64_t *)(void *)n->cells.data;
    size_t count = n->cells.size / sizeof *sums;
    enum err e = OK;

    if (!n->is_list)
        return OK;
    array_sort(sums, count, sizeof *sums, array_compare_u64);
    for (size_t i = 1; i < count && e == OK; i++)
        if (sums[i] != 0 && sums[i] == sums[i - 1])
            e = err_set(ERR_CORRUPT, "duplicate field or member");
    rdb_names_free(n);
    return e;
}

/* ---- Building ---- */

enum err rdb_build_part(struct value_build *b, struct rdb_names *names, const struct value_part *part)
{
    const struct type *type = type_of(b->o->type);

    if (names != NULL && type->distinct && !names_note(names, part->name))
        return err_set(ERR_CORRUPT, "duplicate field or member");
    txn_write_early(b->txn, b->o);
    return txn_loose_is_full(b->txn) ? ERR_NO_MEMORY : type->build(b, part);
}

/* ---- Payloads ---- */

enum { VERSION_WITH_OPTIONAL_SUM = 12 }; /* Redis 8 may leave the checksum out, as it does when it replicates HIMPORT */

static unsigned payload_version(struct slice payload)
{
    const uint8_t *footer = payload.data + payload.size - RDB_FOOTER_BYTES;

    return (unsigned)(footer[0] | footer[1] << 8);
}

enum err rdb_payload_verify(struct slice payload)
{
    const uint8_t *footer;
    uint64_t crc;

    if (payload.size < RDB_FOOTER_BYTES)
        return ERR_INVALID;
    footer = payload.data + payload.size - RDB_FOOTER_BYTES;
    memcpy(&crc, footer + 2, sizeof crc);
    if (crc == 0 && payload_version(payload) >= VERSION_WITH_OPTIONAL_SUM && payload_version(payload) < RDB_VERSION_VALKEY)
        return OK;
    if (crc != hash_crc64(0, slice_of(payload.data, payload.size - sizeof crc)))
        return ERR_INVALID;
    return OK;
}

struct checker {
    const struct type *type;
    uint64_t count;
    struct rdb_payload_sizes sizes;
    struct rdb_names names;
};

static enum err check_begin(void *context, enum obj_type type, uint64_t count)
{
    struct checker *c = context;

    c->type = type_of(type);
    if (c->type->count_max != 0 && count > c->type->count_max)
        return err_set(ERR_CORRUPT, "a %s of %llu %s", c->type->name, (unsigned long long)count, c->type->pieces ? "bytes" : "elements");
    return OK;
}

/* The parts of the other types are pieces, which are not stored as they come. */
static void note_sizes(struct checker *c, const struct value_part *part)
{
    bool has_names = c->type->distinct || c->type->id == OBJ_STREAM;
    size_t value_bytes = has_names ? part->value.size : c->type->id == OBJ_LIST ? part->name.size : 0;

    if (has_names && part->name.size > c->sizes.name_bytes)
        c->sizes.name_bytes = part->name.size;
    if (value_bytes > c->sizes.value_bytes)
        c->sizes.value_bytes = value_bytes;
    if (c->type->id == OBJ_STREAM && part->kind == 0)
        for (struct packed p = packed_begin(part->value); packed_next(&p);)
            c->sizes.has_two_forms |= rdb_listpack_has_two_forms(p.entry.size);
    else if (!c->type->pieces)
        c->sizes.has_two_forms |= rdb_listpack_has_two_forms(part->name.size) || rdb_listpack_has_two_forms(part->value.size);
}

static enum err check_part(void *context, const struct value_part *part)
{
    struct checker *c = context;

    c->count++;
    note_sizes(c, part);
    if (!c->type->distinct || names_note(&c->names, part->name))
        return OK;
    return err_set(ERR_CORRUPT, "duplicate field or member");
}

static struct slice payload_body(struct slice payload)
{
    check(payload.size >= RDB_FOOTER_BYTES);
    return slice_of(payload.data, payload.size - RDB_FOOTER_BYTES);
}

/* Newer versions than RDB_VERSION are read as far as their types are known. */
static unsigned payload_type(struct slice payload)
{
    unsigned type = rdb_type_number(payload.data[0], payload_version(payload));
    struct rdb_input in;

    rdb_input_memory(&in, slice_of(payload.data + 1, payload.size - 1));
    return rdb_module_type(&in, &type) == OK ? type : RDB_MODULE_2;
}

enum rdb_portability rdb_payload_portability(struct slice payload, const struct rdb_payload_sizes *sizes)
{
    if (sizes->has_two_forms || payload_type(payload) > RDB_STREAM_LISTPACKS_2) /* the last type of Redis 7.0 */
        return RDB_NEWER_TYPE;
    return payload_version(payload) > RDB_VERSION ? RDB_NEWER_FOOTER : RDB_PORTABLE;
}

enum err rdb_payload_check(struct slice payload, struct rdb_payload_sizes *sizes)
{
    struct slice body = payload_body(payload);
    struct checker c = {0};
    const struct rdb_sink sink = {.context = &c, .begin = check_begin, .part = check_part};
    struct rdb_input in;
    enum err e;

    if (body.size == 0)
        return err_set(ERR_CORRUPT, "no value");
    rdb_input_memory(&in, slice_of(body.data + 1, body.size - 1));
    e = rdb_decode(&in, payload_type(payload), &sink);
    if (e == OK && c.count == 0)
        e = err_set(ERR_CORRUPT, "a collection is empty");
    if (e == OK)
        e = rdb_names_finish(&c.names);
    rdb_names_free(&c.names);
    rdb_input_fini(&in);
    if (e == OK)
        *sizes = c.sizes;
    return e;
}

enum err rdb_payload_type(struct slice payload, enum obj_type *out)
{
    struct slice body = payload_body(payload);

    return body.size > 0 && rdb_type_of(payload_type(payload), out) ? OK : ERR_INVALID;
}

struct measurer {
    const struct type *type;
    struct effect_run run;
};

static enum err measure_begin(void *context, enum obj_type type, uint64_t count)
{
    struct measurer *m = context;

    (void)count;
    m->type = type_of(type);
    return OK;
}

static enum err measure_part(void *context, const struct value_part *part)
{
    struct measurer *m = context;

    m->type->command(&m->run, part);
    return OK;
}

enum err rdb_payload_measure(struct slice payload, struct slice key, uint64_t *bytes)
{
    struct slice body = payload_body(payload);
    struct measurer m;
    const struct rdb_sink sink = {.context = &m, .begin = measure_begin, .part = measure_part};
    struct rdb_input in;
    enum err e;

    *bytes = 0;
    effect_run_measure(&m.run, key, bytes);
    rdb_input_memory(&in, slice_of(body.data + 1, body.size - 1));
    e = rdb_decode(&in, payload_type(payload), &sink);
    effect_run_end(&m.run);
    rdb_input_fini(&in);
    return e;
}

struct builder {
    struct value_build build;
    uint64_t long_bytes; /* of a long string; else 0 */
    struct buf pieces;   /* of that string */
};

static enum err apply_begin(void *context, enum obj_type type, uint64_t count)
{
    struct builder *b = context;

    check(b->build.o->type == type);
    if (type == OBJ_STRING && txn_string_is_large(b->build.txn, count))
        b->long_bytes = count;
    return OK;
}

/* A long string is set in one step, which writes it as files. Appended piece by piece, it would stay in the memtable until the commit. */
static enum err apply_part(void *context, const struct value_part *part)
{
    struct builder *b = context;

    if (b->long_bytes <= part->name.size)
        return rdb_build_part(&b->build, NULL, part);
    (void)buf_reserve(&b->pieces, b->long_bytes - b->pieces.size);
    buf_append_slice(&b->pieces, part->name);
    return b->pieces.size < b->long_bytes ? OK : rdb_build_part(&b->build, NULL, &(struct value_part){.name = buf_slice(&b->pieces)});
}

enum err rdb_payload_apply(struct txn *t, struct obj *o, struct slice payload)
{
    struct slice body = payload_body(payload);
    struct builder b = {.build = {.txn = t, .o = o}};
    const struct rdb_sink sink = {.context = &b, .begin = apply_begin, .part = apply_part};
    struct rdb_input in;
    enum err e;

    rdb_input_memory(&in, slice_of(body.data + 1, body.size - 1));
    e = rdb_decode(&in, payload_type(payload), &sink);
    if (e == OK)
        txn_changed(t, o);
    buf_free(&b.build.last);
    buf_free(&b.pieces);
    rdb_input_fini(&in);
    return e;
}
