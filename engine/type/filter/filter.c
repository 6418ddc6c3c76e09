/*
 * filter.c - the chunks of a filter's layers.
 */
#include "engine/type/filter/filter.h"

#include "engine/set/txn/move.h"

enum { ROW_STEP_BYTES = 128 }; /* a row grows by so much, so that it is seldom allocated anew */

enum err filter_create(struct txn *t, struct slice key, enum obj_type type, struct slice head, struct obj **out)
{
    TRY(txn_format(t, type));
    *out = txn_create(t, key, type);
    TRY(txn_make_big(t, *out));
    filter_head_write(t, *out, 0, head.data, head.size);
    return OK;
}

void filter_head_write(struct txn *t, struct obj *o, size_t at, const void *bytes, size_t size)
{
    size_t there = filter_head(o).size - at;

    obj_value_splice(o, sizeof(struct obj_big) + at, there < size ? there : size, slice_of(bytes, size));
    txn_changed(t, o);
}

/* Empty if there is no row. Borrowed until the next row function. */
static enum err chunk_get(struct txn *t, struct obj *o, uint64_t row, struct slice *out)
{
    enum err e = txn_index_get(t, o, row, out);

    if (e == ERR_NOT_FOUND)
        *out = (struct slice){0};
    else if (e == OK && out->size > FILTER_CHUNK_BYTES)
        return err_set(ERR_CORRUPT, "a chunk of a filter has %zu bytes", out->size);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err filter_read(struct txn *t, struct obj *o, size_t layer, uint64_t offset, uint8_t *out, size_t size)
{
    while (size > 0) {
        size_t skip = offset % FILTER_CHUNK_BYTES, want = size < FILTER_CHUNK_BYTES - skip ? size : FILTER_CHUNK_BYTES - skip;
        struct slice chunk = {0};

        TRY(chunk_get(t, o, filter_row(layer, offset), &chunk));
        memset(out, 0, want);
        if (chunk.size > skip)
            memcpy(out, chunk.data + skip, want < chunk.size - skip ? want : chunk.size - skip);
        out += want;
        offset += want;
        size -= want;
    }
    return OK;
}

static bool is_zeros(const uint8_t *bytes, size_t size)
{
    return size == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0);
}

/* The weight of a key (engine/set/cache/weight.c) takes the bytes of its rows from `spare`. */
static void rows_set(struct obj *o, uint64_t rows)
{
    struct obj_big big = obj_big_get(o);

    big.spare = rows * FILTER_CHUNK_BYTES;
    obj_big_set(o, &big);
    obj_count_set(o, rows);
}

static enum err chunk_write(struct txn *t, struct obj *o, uint64_t row, size_t skip, struct slice bytes)
{
    size_t size = (skip + bytes.size + ROW_STEP_BYTES - 1) / ROW_STEP_BYTES * ROW_STEP_BYTES;
    uint8_t chunk[FILTER_CHUNK_BYTES];
    struct slice old = {0};
    bool empty;

    TRY(txn_own_rows(t, o));
    TRY(chunk_get(t, o, row, &old));
    size = size > old.size ? size : old.size;
    if (old.size > 0)
        memcpy(chunk, old.data, old.size);
    memset(chunk + old.size, 0, size - old.size);
    memcpy(chunk + skip, bytes.data, bytes.size);
    empty = is_zeros(bytes.data, bytes.size) && is_zeros(chunk, size);
    if (!empty)
        txn_index_put(t, o, row, slice_of(chunk, size));
    else if (old.size > 0)
        txn_index_delete(t, o, row);
    if (empty != (old.size == 0))
        rows_set(o, empty ? obj_count(o) - 1 : obj_count(o) + 1);
    return OK;
}

enum err filter_write(struct txn *t, struct obj *o, size_t layer, uint64_t offset, struct slice bytes)
{
    while (bytes.size > 0) {
        size_t skip = offset % FILTER_CHUNK_BYTES, size = bytes.size < FILTER_CHUNK_BYTES - skip ? bytes.size : FILTER_CHUNK_BYTES - skip;

        TRY(chunk_write(t, o, filter_row(layer, offset), skip, slice_of(bytes.data, size)));
        bytes = slice_of(bytes.data + size, bytes.size - size);
        offset += size;
    }
    return OK;
}

bool filter_locate(const struct obj *o, uint64_t position, struct filter_place *place, uint64_t *rest)
{
    const struct filter_kind *kind = filter_kind_of(o->type);

    *place = (struct filter_place){.offset = position, .position = position};
    for (; place->layer < kind->layers(filter_head(o)); place->layer++) {
        uint64_t bytes = kind->layer_bytes(filter_head(o), place->layer);

        if (place->offset < bytes) {
            *rest = bytes - place->offset;
            return true;
        }
        place->offset -= bytes;
    }
    return false;
}

uint64_t filter_bytes(const struct obj *o)
{
    const struct filter_kind *kind = filter_kind_of(o->type);
    uint64_t bytes = 0;

    for (size_t layer = 0; layer < kind->layers(filter_head(o)); layer++)
        bytes += kind->layer_bytes(filter_head(o), layer);
    return bytes;
}
