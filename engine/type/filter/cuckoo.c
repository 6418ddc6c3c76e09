/*
 * cuckoo.c - partial-key cuckoo hashing (Fan and others, 2014): a fingerprint and one of its buckets give the other bucket.
 *
 * Which place an item gets is not a matter of taste. A Redis replica executes the same commands and must come to the same bytes.
 */
#include "engine/type/filter/cuckoo.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/murmur.h"
#include "engine/set/txn/work_budget.h"

#include <stdlib.h>

enum {
    FINGERPRINT_MIX = 0x5bd1e995,
    COMPACT_PART = 10, /* a filter is compacted when the deletions exceed this part of its items */
};

struct cuckoo {
    struct txn *txn;
    struct obj *o;
    struct cuckoo_head head;
};

struct item {
    uint64_t hash; /* modulo a layer's buckets it is the first bucket */
    uint8_t fingerprint;
};

/* What the two buckets of an item in one layer hold of a byte. */
struct found {
    uint64_t count;
    uint64_t offset; /* of the first, in the layer */
};

/* ---- The head ---- */

struct cuckoo_head cuckoo_head_of(struct slice head)
{
    struct cuckoo_head h;

    memcpy(&h, head.data, sizeof h);
    return h;
}

/* 0: the layer would be too large. */
static uint64_t buckets_of(const struct cuckoo_head *h, size_t layer)
{
    uint64_t buckets = h->buckets;

    for (size_t i = 0; i < layer && h->expansion != 1 && buckets <= CUCKOO_LAYER_BYTES_MAX; i++)
        buckets *= h->expansion;
    return buckets <= CUCKOO_LAYER_BYTES_MAX / h->bucket_size ? buckets : 0;
}

static bool is_sound(struct slice head)
{
    struct cuckoo_head h;

    if (head.size != sizeof h)
        return false;
    h = cuckoo_head_of(head);
    return h.bucket_size > 0 && h.bucket_size <= CUCKOO_BUCKET_MAX && h.iterations > 0 && h.expansion <= CUCKOO_EXPANSION_MAX &&
           h.layers > 0 && h.layers <= CUCKOO_LAYERS_MAX && (h.buckets & (h.buckets - 1)) == 0 && buckets_of(&h, h.layers - 1) > 0;
}

static size_t layers(struct slice head)
{
    return cuckoo_head_of(head).layers;
}

static uint64_t layer_bytes(struct slice head, size_t layer)
{
    struct cuckoo_head h = cuckoo_head_of(head);

    return buckets_of(&h, layer) * h.bucket_size;
}

const struct filter_kind cuckoo_kind = {OBJ_CUCKOO, "CF.LOADCHUNK", is_sound, layers, layer_bytes};

/* 0 and 1 stay as they are. */
static uint64_t power_of_two_from(uint64_t n)
{
    return n <= 1 ? n : UINT64_C(1) << (64 - __builtin_clzll(n - 1));
}

enum err cuckoo_create(struct txn *t, struct slice key, const struct cuckoo_shape *shape, struct obj **out)
{
    const struct cuckoo_head h = {.buckets = power_of_two_from(shape->capacity / shape->bucket_size), .layers = 1,
                                  .bucket_size = shape->bucket_size, .iterations = shape->iterations,
                                  .expansion = (uint16_t)power_of_two_from(shape->expansion)};

    return is_sound(slice_of(&h, sizeof h)) ? filter_create(t, key, OBJ_CUCKOO, slice_of(&h, sizeof h), out) : ERR_TOO_BIG;
}

static struct cuckoo cuckoo_of(struct txn *t, struct obj *o)
{
    return (struct cuckoo){t, o, cuckoo_head_of(filter_head(o))};
}

static void head_save(const struct cuckoo *f)
{
    filter_head_write(f->txn, f->o, 0, &f->head, sizeof f->head);
}

/* ---- Buckets ---- */

static struct item item_of(struct slice text)
{
    uint64_t hash = murmur64(text, 0);

    return (struct item){hash, (uint8_t)(hash % 255 + 1)};
}

static uint64_t other_hash(struct item item)
{
    return item.hash ^ item.fingerprint * (uint64_t)FINGERPRINT_MIX;
}

static uint64_t bucket_offset(const struct cuckoo *f, size_t layer, uint64_t hash)
{
    uint64_t buckets = buckets_of(&f->head, layer);

    check(buckets > 0);
    return hash % buckets * f->head.bucket_size;
}

static enum err bucket_search(const struct cuckoo *f, size_t layer, uint64_t hash, uint8_t wanted, struct found *found)
{
    uint64_t offset = bucket_offset(f, layer, hash);
    uint8_t bucket[CUCKOO_BUCKET_MAX];

    TRY(filter_read(f->txn, f->o, layer, offset, bucket, f->head.bucket_size));
    for (size_t i = 0; i < f->head.bucket_size; i++)
        if (bucket[i] == wanted && found->count++ == 0)
            found->offset = offset + i;
    return OK;
}

static enum err search(const struct cuckoo *f, size_t layer, struct item item, uint8_t wanted, struct found *found)
{
    *found = (struct found){0};
    TRY(bucket_search(f, layer, item.hash, wanted, found));
    return bucket_search(f, layer, other_hash(item), wanted, found);
}

static enum err put(const struct cuckoo *f, size_t layer, uint64_t offset, uint8_t byte)
{
    return filter_write(f->txn, f->o, layer, offset, slice_of(&byte, 1));
}

/* Replaces the first `old` in the item's buckets, if there is one. */
static enum err exchange(const struct cuckoo *f, size_t layer, struct item item, uint8_t old, uint8_t byte, bool *done)
{
    struct found found;

    TRY(search(f, layer, item, old, &found));
    *done = found.count > 0;
    return *done ? put(f, layer, found.offset, byte) : OK;
}

enum err cuckoo_count(struct txn *t, struct obj *o, struct slice text, uint64_t *count)
{
    const struct cuckoo f = cuckoo_of(t, o);
    struct item item = item_of(text);
    struct found found;

    *count = 0;
    for (size_t layer = 0; layer < f.head.layers; layer++) {
        TRY(search(&f, layer, item, item.fingerprint, &found));
        *count += found.count;
    }
    return OK;
}

/* ---- Adding ---- */

/* Places that get another fingerprint if the chain of evictions ends in a free place: a hash table by offset. */
struct moves {
    struct move {
        uint64_t offset;
        uint8_t fingerprint; /* 0: the cell is free */
    } *cells;
    size_t mask;
};

static struct move *move_at(const struct moves *m, uint64_t offset)
{
    size_t at = (offset * UINT64_C(0x9e3779b97f4a7c15) >> 32) & m->mask;

    while (m->cells[at].fingerprint != 0 && m->cells[at].offset != offset)
        at = (at + 1) & m->mask;
    return &m->cells[at];
}

/* The item takes the place of another one, which goes to its other bucket, and so on. Only full buckets are changed on the way. */
static enum err evictions_plan(const struct cuckoo *f, size_t layer, struct item item, const struct moves *m, bool *ends)
{
    struct found room = {0};

    for (unsigned i = 0; i < f->head.iterations && room.count == 0; i++) {
        uint64_t offset = bucket_offset(f, layer, item.hash) + i % f->head.bucket_size;
        struct move *move = move_at(m, offset);
        uint8_t evicted = move->fingerprint;

        if (evicted == 0)
            TRY(filter_read(f->txn, f->o, layer, offset, &evicted, 1));
        *move = (struct move){offset, item.fingerprint};
        item = (struct item){bucket_offset(f, layer, item.hash) / f->head.bucket_size, evicted};
        item.hash = other_hash(item);
        TRY(bucket_search(f, layer, item.hash, 0, &room));
    }
    *ends = room.count > 0;
    if (*ends)
        *move_at(m, room.offset) = (struct move){room.offset, item.fingerprint};
    return OK;
}

static enum err add_by_evicting(const struct cuckoo *f, struct item item, bool *added)
{
    struct moves m = {.mask = power_of_two_from(2 * ((uint64_t)f->head.iterations + 1)) - 1};
    enum err e;

    m.cells = xcalloc(m.mask + 1, sizeof *m.cells);
    e = evictions_plan(f, f->head.layers - 1, item, &m, added);
    for (size_t i = 0; e == OK && *added && i <= m.mask; i++)
        if (m.cells[i].fingerprint != 0)
            e = put(f, f->head.layers - 1, m.cells[i].offset, m.cells[i].fingerprint);
    free(m.cells);
    return e;
}

enum err cuckoo_add(struct txn *t, struct obj *o, struct slice text, bool *added)
{
    struct cuckoo f = cuckoo_of(t, o);
    struct item item = item_of(text);

    *added = false;
    for (size_t layer = f.head.layers; layer-- > 0 && !*added;)
        TRY(exchange(&f, layer, item, 0, item.fingerprint, added));
    if (!*added)
        TRY(add_by_evicting(&f, item, added));
    if (!*added && f.head.layers < CUCKOO_LAYERS_MAX && buckets_of(&f.head, f.head.layers) > 0) {
        f.head.layers++;
        TRY(exchange(&f, f.head.layers - 1, item, 0, item.fingerprint, added));
    }
    f.head.items++;
    if (*added)
        head_save(&f);
    return OK;
}

/* ---- Deleting ---- */

/* Moves what it can into earlier layers. */
static enum err layer_drain(const struct cuckoo *f, size_t layer, bool *emptied)
{
    uint64_t bytes = buckets_of(&f->head, layer) * f->head.bucket_size;
    uint8_t chunk[FILTER_CHUNK_BYTES];

    *emptied = true;
    for (uint64_t offset = 0; offset < bytes; offset++) {
        struct item item = {.hash = offset / f->head.bucket_size};
        bool moved = false;

        if (offset % sizeof chunk == 0)
            TRY(filter_read(f->txn, f->o, layer, offset, chunk, sizeof chunk));
        item.fingerprint = chunk[offset % sizeof chunk];
        for (size_t earlier = 0; item.fingerprint != 0 && earlier < layer && !moved; earlier++)
            TRY(exchange(f, earlier, item, 0, item.fingerprint, &moved));
        if (moved)
            TRY(put(f, layer, offset, 0));
        *emptied &= moved || item.fingerprint == 0;
    }
    return OK;
}

/* all: it goes on after a layer that keeps some items. */
static enum err compact(struct cuckoo *f, bool all)
{
    bool emptied = true;

    for (size_t layer = f->head.layers - 1; layer > 0 && (emptied || all); layer--) {
        TRY(layer_drain(f, layer, &emptied));
        if (emptied && layer == f->head.layers - 1)
            f->head.layers--;
    }
    f->head.deletes = 0;
    head_save(f);
    return OK;
}

/* Reads all layers, so that ERR_COLD or a read error comes before the first change. */
static enum err compact_warm(const struct cuckoo *f)
{
    uint8_t byte;

    if (f->head.layers == 1)
        return OK;
    TRY(work_charge(f->txn, WORK_ROW, filter_bytes(f->o))); /* each byte is a fingerprint that may move */
    for (size_t layer = 0; layer < f->head.layers && !txn_in_memory(f->o); layer++)
        for (uint64_t offset = 0; offset < buckets_of(&f->head, layer) * f->head.bucket_size; offset += FILTER_CHUNK_BYTES)
            TRY(filter_read(f->txn, f->o, layer, offset, &byte, 1));
    return OK;
}

enum err cuckoo_compact(struct txn *t, struct obj *o)
{
    struct cuckoo f = cuckoo_of(t, o);

    TRY(compact_warm(&f));
    return compact(&f, true);
}

enum err cuckoo_delete(struct txn *t, struct obj *o, struct slice text, bool *deleted)
{
    struct cuckoo f = cuckoo_of(t, o);
    struct item item = item_of(text);
    uint64_t count = 0;
    bool compacts;

    f.head.items--;
    f.head.deletes++;
    compacts = f.head.layers > 1 && (double)f.head.deletes > (double)f.head.items * (1.0 / COMPACT_PART);
    if (compacts)
        TRY(cuckoo_count(t, o, text, &count));
    if (count > 0) /* the deletion of an absent item compacts nothing */
        TRY(compact_warm(&f));
    *deleted = false;
    for (size_t layer = f.head.layers; layer-- > 0 && !*deleted;)
        TRY(exchange(&f, layer, item, item.fingerprint, 0, deleted));
    if (*deleted)
        head_save(&f);
    return *deleted && compacts ? compact(&f, false) : OK;
}
