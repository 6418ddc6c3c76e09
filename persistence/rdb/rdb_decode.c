/*
 * rdb_decode.c - one function for each shape that the encodings have; rdb_format.c says which encoding has which.
 */
#include "persistence/rdb/rdb_decode.h"

#include "base/num.h"
#include "engine/type/common/value_walk.h"
#include "persistence/rdb/rdb_format.h"

enum { RUN_BYTES = 64 << 10, NODE_PLAIN = 1, NODE_PACKED = 2 };

enum err rdb_begin(struct rdb_decoding *d, enum obj_type type, uint64_t count)
{
    return d->sink == NULL ? OK : d->sink->begin(d->sink->context, type, count);
}

enum err rdb_part(struct rdb_decoding *d, const struct value_part *part)
{
    return d->sink == NULL ? OK : d->sink->part(d->sink->context, part);
}

enum err rdb_decode_string(struct rdb_decoding *d, const struct rdb_format *f)
{
    struct value_part part = {0};
    uint64_t rest;

    TRY(rdb_get_string_head(d->in, RDB_STRING_WHOLE_MAX, &d->name, &part.name, &rest));
    if (rest == 0) {
        TRY(rdb_begin(d, f->type, part.name.size));
        return rdb_part(d, &part);
    }
    if (rest > RDB_STRING_BYTES_MAX)
        return rdb_bad(d->in, "a string of %llu bytes", (unsigned long long)rest);
    TRY(rdb_begin(d, f->type, rest));
    while (rest > 0) {
        TRY(rdb_get_run(d->in, rest < RUN_BYTES ? rest : RUN_BYTES, &part.name));
        TRY(rdb_part(d, &part));
        rest -= part.name.size;
    }
    return OK;
}

/* A name must outlive the reading of what follows it: out of the window, into scratch. */
static enum err get_kept(struct rdb_decoding *d, struct slice *out)
{
    TRY(rdb_get_string(d->in, &d->name, out));
    if (out->data != d->name.data) {
        buf_clear(&d->name);
        buf_append_slice(&d->name, *out);
        *out = buf_slice(&d->name);
    }
    return OK;
}

enum err rdb_decode_elements(struct rdb_decoding *d, const struct rdb_format *f)
{
    struct value_part part = {0};
    uint64_t count;

    TRY(rdb_get_length(d->in, &count));
    TRY(rdb_begin(d, f->type, count));
    for (uint64_t i = 0; i < count; i++) {
        if (f->second == RDB_ALONE)
            TRY(rdb_get_string(d->in, &d->name, &part.name));
        else
            TRY(get_kept(d, &part.name));
        if (f->second == RDB_VALUE)
            TRY(rdb_get_string(d->in, &d->value, &part.value));
        else if (f->second == RDB_SCORE_TEXT)
            TRY(rdb_get_double_text(d->in, &part.score));
        else if (f->second == RDB_SCORE)
            TRY(rdb_get_double(d->in, &part.score));
        TRY(rdb_part(d, &part));
    }
    return OK;
}

/* ---- Runs ---- */

static enum err blob_pair(struct rdb_decoding *d, struct rdb_blob *b, bool scored)
{
    struct value_part part = {0};
    enum err e;

    buf_clear(&d->value);
    buf_append_slice(&d->value, b->entry); /* a number's text does not outlive the next step */
    part.name = buf_slice(&d->value);
    e = rdb_blob_next(b);
    if (e != OK)
        return e == ERR_NOT_FOUND ? err_set(ERR_CORRUPT, "a field has no value") : e;
    if (!scored)
        part.value = b->entry;
    else if (b->is_number)
        part.score = (double)b->number;
    else if (!num_parse_double(b->entry, &part.score))
        return err_set(ERR_CORRUPT, "a score is not a number");
    return rdb_part(d, &part);
}

static enum err blob_elements(struct rdb_decoding *d, const struct rdb_format *f, struct slice bytes)
{
    struct rdb_blob b;
    enum err e;

    TRY(rdb_blob_open(&b, f->blob, bytes));
    while ((e = rdb_blob_next(&b)) == OK) {
        if (f->second != RDB_ALONE)
            TRY(blob_pair(d, &b, f->second == RDB_SCORE));
        else
            TRY(rdb_part(d, &(struct value_part){.name = b.entry}));
    }
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err placed(struct rdb_decoding *d, enum err e)
{
    return e == ERR_CORRUPT ? err_context(e, "before offset %llu", (unsigned long long)rdb_input_offset(d->in)) : e;
}

enum err rdb_decode_blob(struct rdb_decoding *d, const struct rdb_format *f)
{
    struct slice bytes;
    size_t entries = 0;
    enum err e;

    TRY(rdb_get_string(d->in, &d->name, &bytes));
    e = rdb_blob_check(f->blob, bytes, &entries);
    if (e == OK && f->second != RDB_ALONE) {
        if (entries % 2 != 0)
            e = err_set(ERR_CORRUPT, "a field has no value");
        entries /= 2;
    }
    if (e == OK)
        e = rdb_begin(d, f->type, entries);
    if (e == OK)
        e = blob_elements(d, f, bytes);
    return placed(d, e);
}

enum err rdb_decode_quicklist(struct rdb_decoding *d, const struct rdb_format *f)
{
    bool says_container = f->blob == RDB_BLOB_LISTPACK;
    uint64_t nodes;

    TRY(rdb_get_length(d->in, &nodes));
    TRY(rdb_begin(d, f->type, 0));
    for (uint64_t i = 0; i < nodes; i++) {
        uint64_t container = NODE_PACKED;
        struct slice bytes;
        size_t entries = 0;
        enum err e;

        if (says_container)
            TRY(rdb_get_length(d->in, &container));
        if (container != NODE_PLAIN && container != NODE_PACKED)
            return rdb_bad(d->in, "a list node of unknown kind %llu", (unsigned long long)container);
        TRY(rdb_get_string(d->in, &d->name, &bytes));
        if (container == NODE_PLAIN) {
            TRY(rdb_part(d, &(struct value_part){.name = bytes}));
            continue;
        }
        e = rdb_blob_check(f->blob, bytes, &entries);
        if (e == OK)
            e = blob_elements(d, f, bytes);
        TRY(placed(d, e));
    }
    return OK;
}

enum err rdb_decode(struct rdb_input *in, unsigned type, const struct rdb_sink *sink)
{
    struct rdb_decoding d = {.in = in, .sink = sink};
    const struct rdb_format *f = rdb_format(type);
    enum err e;

    if (f == NULL || f->decode == NULL)
        return err_set(ERR_INVALID, "values of type %s (%u) are not supported", rdb_type_name(type), type);
    e = f->decode(&d, f);
    buf_free(&d.name);
    buf_free(&d.value);
    return e;
}
