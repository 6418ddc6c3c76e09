/*
 * rdb_filter.c - Bloom and cuckoo filters as RedisBloom writes them. The bytes of a layer are read and written in pieces.
 *
 *   Bloom    items, layers, options, expansion; for each layer: capacity, error rate, hashes, bits per item, bits, bits_log2, bytes, items
 *   cuckoo   layers, buckets, items, deletes, bucket size, iterations, expansion; for each layer: buckets, bytes
 */
#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/filter/bloom.h"
#include "engine/type/filter/cuckoo.h"
#include "persistence/rdb/rdb_lzf.h"
#include "persistence/rdb/rdb_module.h"

enum { RUN_BYTES = 64 << 10, WHOLE_BYTES_MAX = 1 << 20 }; /* a smaller layer is collected and compressed as a whole */

/* ---- Reading ---- */

/* Each part lies within one chunk, and zeros are left out, as in the store. */
static enum err give_bytes(struct rdb_decoding *d, struct filter_place *place, struct slice bytes)
{
    static const uint8_t zeros[FILTER_CHUNK_BYTES];

    for (size_t at = 0; at < bytes.size;) {
        size_t room = FILTER_CHUNK_BYTES - place->offset % FILTER_CHUNK_BYTES;
        struct slice run = slice_of(bytes.data + at, bytes.size - at < room ? bytes.size - at : room);

        if (memcmp(run.data, zeros, run.size) != 0)
            TRY(rdb_part(d, &(struct value_part){.kind = FILTER_PART_BYTES, .name = run, .value = slice_of(place, sizeof *place)}));
        place->offset += run.size;
        at += run.size;
    }
    return OK;
}

static enum err get_layer(struct rdb_decoding *d, size_t layer, uint64_t size)
{
    struct filter_place place = {.layer = layer};
    struct slice bytes = {0};
    uint64_t rest = 0;

    TRY(rdb_module_get_tag(d->in, RDB_MODULE_STRING));
    TRY(rdb_get_string_head(d->in, RUN_BYTES, &d->name, &bytes, &rest));
    if (bytes.size + rest != size)
        return rdb_bad(d->in, "a layer of a filter does not have its size");
    TRY(give_bytes(d, &place, bytes));
    while (place.offset < size) {
        TRY(rdb_get_run(d->in, size - place.offset, &bytes));
        TRY(give_bytes(d, &place, bytes));
    }
    return OK;
}

static enum err give_head(struct rdb_decoding *d, const struct filter_kind *kind, struct slice head)
{
    if (!kind->is_sound(head))
        return rdb_bad(d->in, "a filter has impossible parameters, or the 32-bit hashes of RedisBloom 1.0");
    return rdb_part(d, &(struct value_part){.kind = FILTER_PART_HEAD, .name = head});
}

static enum err get_numbers(struct rdb_input *in, const uint64_t *most, size_t count, uint64_t *out)
{
    for (size_t i = 0; i < count; i++)
        TRY(rdb_module_get_unsigned(in, most[i], &out[i]));
    return OK;
}

static enum err get_number_and_double(struct rdb_input *in, uint64_t most, uint64_t *number, double *real)
{
    TRY(rdb_module_get_unsigned(in, most, number));
    TRY(rdb_module_get_tag(in, RDB_MODULE_DOUBLE));
    return rdb_get_double(in, real);
}

/* Adds the layer's description to the head in d->value. */
static enum err get_bloom_layer(struct rdb_decoding *d, size_t layer)
{
    uint64_t capacity = 0, hashes = 0, bits[2] = {0}, items = 0;
    double error_rate = 0, per_item = 0;
    struct bloom_layer l;

    TRY(get_number_and_double(d->in, UINT64_MAX, &capacity, &error_rate));
    TRY(get_number_and_double(d->in, BLOOM_HASHES_MAX, &hashes, &per_item));
    TRY(get_numbers(d->in, (const uint64_t[]){BLOOM_LAYER_BYTES_MAX * 8, UINT8_MAX}, 2, bits));
    TRY(get_layer(d, layer, bits[0] / 8));
    TRY(rdb_module_get_unsigned(d->in, UINT64_MAX, &items));
    l = (struct bloom_layer){bits[0] / 8, bits[0], items, error_rate, per_item, (uint32_t)hashes, capacity, (uint8_t)bits[1]};
    buf_append(&d->value, &l, sizeof l);
    return OK;
}

enum err rdb_decode_bloom(struct rdb_decoding *d, const struct rdb_format *f)
{
    uint64_t n[4] = {0};
    struct bloom_head h;

    TRY(rdb_module_get_id(d->in, f));
    TRY(get_numbers(d->in, (const uint64_t[]){UINT64_MAX, BLOOM_LAYERS_MAX, UINT32_MAX, UINT32_MAX}, 4, n));
    h = (struct bloom_head){.items = n[0], .layers = (uint32_t)n[1], .options = (uint32_t)n[2], .expansion = (uint32_t)n[3]};
    buf_clear(&d->value);
    buf_append(&d->value, &h, sizeof h);
    TRY(rdb_begin(d, f->type, 0));
    for (size_t layer = 0; layer < h.layers; layer++)
        TRY(get_bloom_layer(d, layer));
    TRY(give_head(d, &bloom_kind, buf_slice(&d->value)));
    return rdb_module_get_tag(d->in, RDB_MODULE_END);
}

enum err rdb_decode_cuckoo(struct rdb_decoding *d, const struct rdb_format *f)
{
    static const uint64_t most[] = {CUCKOO_LAYERS_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT16_MAX, UINT16_MAX, UINT16_MAX};
    uint64_t n[sizeof most / sizeof *most] = {0}, buckets = 0;
    struct cuckoo_head h;

    TRY(rdb_module_get_id(d->in, f));
    TRY(get_numbers(d->in, most, sizeof most / sizeof *most, n));
    h = (struct cuckoo_head){.layers = n[0], .buckets = n[1], .items = n[2], .deletes = n[3], .bucket_size = (uint16_t)n[4],
                             .iterations = (uint16_t)n[5], .expansion = (uint16_t)n[6]};
    TRY(rdb_begin(d, f->type, 0));
    TRY(give_head(d, &cuckoo_kind, slice_of(&h, sizeof h)));
    for (size_t layer = 0; layer < h.layers; layer++) {
        uint64_t size = cuckoo_kind.layer_bytes(slice_of(&h, sizeof h), layer);

        TRY(rdb_module_get_unsigned(d->in, CUCKOO_LAYER_BYTES_MAX, &buckets));
        if (buckets * h.bucket_size != size)
            return rdb_bad(d->in, "a layer of a filter does not have its size");
        TRY(get_layer(d, layer, size));
    }
    return rdb_module_get_tag(d->in, RDB_MODULE_END);
}

/* ---- Writing ---- */

static_assert((int)CUCKOO_LAYERS_MAX <= (int)BLOOM_LAYERS_MAX, "packed_bytes has room for both kinds");

struct writing {
    const struct rdb_value *value;
    struct rdb_output *out;
    struct buf head, whole;
    uint64_t packed_bytes[BLOOM_LAYERS_MAX]; /* of each long layer, if it is compressed; 0: not measured */
    struct value_part part; /* the next bytes that are not zeros */
    struct filter_place place; /* theirs; behind the last part its layer is UINT64_MAX */
};

static enum err part_next(struct writing *w)
{
    enum err e = w->value->next(w->value->context, &w->part);

    w->place.layer = UINT64_MAX;
    if (e == OK)
        memcpy(&w->place, w->part.value.data, sizeof w->place);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err pass_layer(struct writing *w, size_t layer, uint64_t size, struct rdb_sparse *to)
{
    uint64_t offset = 0;

    while (w->place.layer == layer) {
        if (w->place.offset < offset)
            return err_set(ERR_CORRUPT, "two chunks of a filter overlap");
        TRY(rdb_sparse_add_zeros(to, w->place.offset - offset));
        TRY(rdb_sparse_add(to, w->part.name));
        offset = w->place.offset + w->part.name.size;
        TRY(part_next(w));
    }
    TRY(rdb_sparse_add_zeros(to, size - offset));
    rdb_sparse_end(to);
    return OK;
}

static enum err measure_layers(struct writing *w)
{
    const struct filter_kind *kind = filter_kind_of(w->value->type);
    struct slice head;
    uint64_t longest;

    TRY(w->value->next(w->value->context, &w->part));
    head = w->part.name; /* it lies in the record, which outlives the walk */
    longest = kind->layer_bytes(head, kind->layers(head) - 1);
    if (longest <= WHOLE_BYTES_MAX)
        return OK;
    if (w->out->txn != NULL) /* zeros take time, but have no rows */
        TRY(work_check(w->out->txn, WORK_ROW, longest / FILTER_CHUNK_BYTES));
    TRY(part_next(w));
    for (size_t layer = 0; layer < kind->layers(head); layer++) {
        struct rdb_sparse counter = {0};

        TRY(pass_layer(w, layer, kind->layer_bytes(head, layer), &counter));
        w->packed_bytes[layer] = counter.packed_bytes;
    }
    return OK;
}

/* Reads the filter in advance to set packed_bytes. */
static enum err measure(struct writing *w)
{
    const struct rdb_value *value = w->value;
    struct value_walk walk = *value->walk;
    struct rdb_value ahead = *value;
    enum err e;

    ahead.context = &walk;
    w->value = &ahead;
    e = measure_layers(w);
    w->value = value;
    value_walk_end(&walk);
    return e;
}

static enum err put_layer(struct writing *w, size_t layer, uint64_t size)
{
    uint8_t *bytes;

    rdb_put_length(w->out, RDB_MODULE_STRING);
    if (size > WHOLE_BYTES_MAX) {
        struct rdb_sparse sparse = rdb_sparse_begin(w->out, size, w->packed_bytes[layer]);

        return pass_layer(w, layer, size, &sparse);
    }
    bytes = memset(buf_reserve(&w->whole, size), 0, size);
    while (w->place.layer == layer) {
        memcpy(bytes + w->place.offset, w->part.name.data, w->part.name.size);
        TRY(part_next(w));
    }
    rdb_put_string(w->out, slice_of(bytes, size));
    return rdb_output_flush_some(w->out);
}

static void put_numbers(struct rdb_output *out, const uint64_t *numbers, size_t count)
{
    for (size_t i = 0; i < count; i++)
        rdb_module_put_unsigned(out, numbers[i]);
}

static void put_number_and_double(struct rdb_output *out, uint64_t number, double real)
{
    rdb_module_put_unsigned(out, number);
    rdb_put_length(out, RDB_MODULE_DOUBLE);
    rdb_put_double(out, real);
}

static enum err put_bloom(struct writing *w)
{
    struct bloom_head h = bloom_head_of(buf_slice(&w->head));

    put_numbers(w->out, (const uint64_t[]){h.items, h.layers, h.options, h.expansion}, 4);
    for (size_t layer = 0; layer < h.layers; layer++) {
        struct bloom_layer l = bloom_layer_of(buf_slice(&w->head), layer);

        put_number_and_double(w->out, l.capacity, l.error_rate);
        put_number_and_double(w->out, l.hashes, l.bits_per_item);
        put_numbers(w->out, (const uint64_t[]){l.bits, l.bits_log2}, 2);
        TRY(put_layer(w, layer, l.bytes));
        rdb_module_put_unsigned(w->out, l.items);
    }
    return OK;
}

static enum err put_cuckoo(struct writing *w)
{
    struct cuckoo_head h = cuckoo_head_of(buf_slice(&w->head));

    put_numbers(w->out, (const uint64_t[]){h.layers, h.buckets, h.items, h.deletes, h.bucket_size, h.iterations, h.expansion}, 7);
    for (size_t layer = 0; layer < h.layers; layer++) {
        uint64_t size = cuckoo_kind.layer_bytes(buf_slice(&w->head), layer);

        rdb_module_put_unsigned(w->out, size / h.bucket_size);
        TRY(put_layer(w, layer, size));
    }
    return OK;
}

enum err rdb_encode_filter(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out)
{
    struct writing w = {.value = v, .out = out};
    enum err e;

    if (out->compress && v->walk != NULL)
        TRY(measure(&w));
    TRY(v->next(v->context, &w.part));
    buf_append_slice(&w.head, w.part.name);
    rdb_module_put_id(out, f);
    e = part_next(&w);
    if (e == OK)
        e = v->type == OBJ_BLOOM ? put_bloom(&w) : put_cuckoo(&w);
    rdb_put_length(out, RDB_MODULE_END);
    buf_free(&w.head);
    buf_free(&w.whole);
    return e;
}
