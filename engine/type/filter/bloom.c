/*
 * bloom.c - an item's i-th bit in a layer is (a + i * b) modulo the layer's bits, where a and b are two hashes of the item.
 */
#include "engine/type/filter/bloom.h"

#include "base/murmur.h"

#include <math.h>

/* RedisBloom's own roundings of ln 2 and its square. Other digits would give some filters another size. */
#define LN2 0.693147180559945
#define LN2_SQUARED 0.480453013918201
#define FIRST_SEED UINT64_C(0xc6a4a7935bd1e995)

struct hashes {
    uint64_t a, b;
};

static size_t layer_at(size_t layer)
{
    return sizeof(struct bloom_head) + layer * sizeof(struct bloom_layer);
}

struct bloom_head bloom_head_of(struct slice head)
{
    struct bloom_head h;

    memcpy(&h, head.data, sizeof h);
    return h;
}

struct bloom_layer bloom_layer_of(struct slice head, size_t layer)
{
    struct bloom_layer l;

    memcpy(&l, head.data + layer_at(layer), sizeof l);
    return l;
}

/* ---- The head ---- */

static bool layer_is_sound(const struct bloom_layer *l)
{
    return l->error_rate > 0 && l->error_rate < 1 && l->bytes > 0 && l->bytes <= BLOOM_LAYER_BYTES_MAX && l->bits == l->bytes * 8 &&
           l->bits_log2 < 64 && UINT64_C(1) << l->bits_log2 <= l->bits && l->hashes > 0 && l->hashes <= BLOOM_HASHES_MAX &&
           l->hashes == ceil(LN2 * l->bits_per_item) && l->capacity <= INT64_MAX / BLOOM_LAYERS_MAX;
}

static bool is_sound(struct slice head)
{
    const uint32_t known = BLOOM_EXACT_SIZE | BLOOM_SIZE_IN_BITS | BLOOM_HASH_64 | BLOOM_NO_SCALING;
    struct bloom_head h;

    if (head.size < sizeof h)
        return false;
    h = bloom_head_of(head);
    if (h.layers == 0 || h.layers > BLOOM_LAYERS_MAX || head.size != layer_at(h.layers) || (h.options & ~known) != 0 ||
        (h.options & BLOOM_HASH_64) == 0)
        return false;
    for (size_t i = 0; i < h.layers; i++) {
        struct bloom_layer l = bloom_layer_of(head, i);

        if (!layer_is_sound(&l) || l.items > h.items)
            return false;
        h.items -= l.items;
    }
    return h.items == 0;
}

static size_t layers(struct slice head)
{
    return bloom_head_of(head).layers;
}

static uint64_t layer_bytes(struct slice head, size_t layer)
{
    return bloom_layer_of(head, layer).bytes;
}

const struct filter_kind bloom_kind = {OBJ_BLOOM, "BF.LOADCHUNK", is_sound, layers, layer_bytes};

/* False: there is no such layer. */
static bool layer_make(double capacity, double error_rate, uint32_t options, struct bloom_layer *out)
{
    double per_item = -log(error_rate) / LN2_SQUARED, wanted = capacity * per_item;
    uint64_t bits;

    if (capacity < 1 || !(wanted < (double)BLOOM_LAYER_BYTES_MAX * 4) || !(per_item * LN2 < BLOOM_HASHES_MAX))
        return false;
    *out = (struct bloom_layer){.error_rate = error_rate, .bits_per_item = per_item, .hashes = (uint32_t)ceil(LN2 * per_item),
                                .capacity = (uint64_t)capacity};
    bits = wanted < 1 ? 1 : (uint64_t)wanted;
    if ((options & BLOOM_EXACT_SIZE) == 0) {
        out->bits_log2 = (uint8_t)(64 - __builtin_clzll(bits));
        bits = UINT64_C(1) << out->bits_log2;
        out->capacity += (uint64_t)(floor((double)bits - wanted) / per_item);
    }
    out->bits = (bits + 63) / 64 * 64;
    out->bytes = out->bits / 8;
    return layer_is_sound(out);
}

enum err bloom_create(struct txn *t, struct slice key, const struct bloom_shape *shape, struct obj **out)
{
    struct bloom_head h = {.layers = 1, .options = BLOOM_EXACT_SIZE | BLOOM_HASH_64 | (shape->scales ? 0 : BLOOM_NO_SCALING),
                           .expansion = shape->expansion};
    uint8_t head[sizeof(struct bloom_head) + sizeof(struct bloom_layer)];
    struct bloom_layer l;

    if (!layer_make((double)shape->capacity, shape->scales ? shape->error_rate / 2 : shape->error_rate, h.options, &l))
        return ERR_TOO_BIG;
    memcpy(head, &h, sizeof h);
    memcpy(head + sizeof h, &l, sizeof l);
    return filter_create(t, key, OBJ_BLOOM, slice_of(head, sizeof head), out);
}

/* ---- Items ---- */

static struct hashes hashes_of(struct slice item)
{
    uint64_t a = murmur64(item, FIRST_SEED);

    return (struct hashes){a, murmur64(item, a)};
}

static uint64_t bit_of(const struct bloom_layer *l, struct hashes h, uint32_t i)
{
    return (h.a + i * h.b) % (l->bits_log2 != 0 ? UINT64_C(1) << l->bits_log2 : l->bits);
}

static enum err contains_hashes(struct txn *t, struct obj *o, struct hashes h, bool *contains)
{
    *contains = false;
    for (size_t layer = layers(filter_head(o)); layer-- > 0 && !*contains;) {
        struct bloom_layer l = bloom_layer_of(filter_head(o), layer);

        *contains = true;
        for (uint32_t i = 0; i < l.hashes && *contains; i++) {
            uint64_t bit = bit_of(&l, h, i);
            uint8_t byte;

            TRY(filter_read(t, o, layer, bit / 8, &byte, 1));
            *contains = (byte >> bit % 8 & 1) != 0;
        }
    }
    return OK;
}

enum err bloom_contains(struct txn *t, struct obj *o, struct slice item, bool *contains)
{
    return contains_hashes(t, o, hashes_of(item), contains);
}

enum err bloom_warm(struct txn *t, struct obj *o, struct slice item)
{
    size_t last = layers(filter_head(o)) - 1;
    struct bloom_layer l = bloom_layer_of(filter_head(o), last);
    struct hashes h;
    bool contains;
    uint8_t byte;

    if (txn_in_memory(o))
        return OK;
    h = hashes_of(item);
    TRY(contains_hashes(t, o, h, &contains));
    for (uint32_t i = 0; i < l.hashes && !contains; i++)
        TRY(filter_read(t, o, last, bit_of(&l, h, i) / 8, &byte, 1));
    return OK;
}

enum err bloom_add(struct txn *t, struct obj *o, struct slice item, enum bloom_added *result)
{
    struct bloom_head head = bloom_head_of(filter_head(o));
    struct bloom_layer l = bloom_layer_of(filter_head(o), head.layers - 1);
    struct hashes h = hashes_of(item);
    bool contains;

    TRY(contains_hashes(t, o, h, &contains));
    *result = contains ? BLOOM_WAS_THERE : BLOOM_ADDED;
    if (!contains && l.items >= l.capacity) {
        if ((head.options & BLOOM_NO_SCALING) != 0)
            *result = BLOOM_IS_FULL;
        else if (head.layers == BLOOM_LAYERS_MAX || !layer_make((double)l.capacity * head.expansion, l.error_rate / 2, head.options, &l))
            *result = BLOOM_CANNOT_GROW;
        head.layers++;
    }
    if (*result != BLOOM_ADDED)
        return OK;
    head.items++;
    l.items++;
    filter_head_write(t, o, 0, &head, sizeof head);
    filter_head_write(t, o, layer_at(head.layers - 1), &l, sizeof l);
    for (uint32_t i = 0; i < l.hashes; i++) {
        uint64_t bit = bit_of(&l, h, i);
        uint8_t old, byte;

        TRY(filter_read(t, o, head.layers - 1, bit / 8, &old, 1));
        byte = (uint8_t)(old | 1 << bit % 8);
        if (byte != old)
            TRY(filter_write(t, o, head.layers - 1, bit / 8, slice_of(&byte, 1)));
    }
    return OK;
}
