/*
 * flight_land.c - a flight's rows go into the store in one atomic step, and its elements become clean.
 */
#include "engine/set/writer/flight.h"

#include "base/alloc.h"
#include "engine/set/slot/garbage.h"
#include "engine/set/writer/writer_priv.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    MEMTABLE_BYTES_MIN = 4 << 20,
    INGEST_BYTES_MIN = 1 << 20,
    INGEST_BYTES_MAX = 8 << 20,
    SMALL_FILE_BYTES_MIN = 256 << 10,
    PATH_BYTES = 4096,
};

/* ---- Rows from several slots' ranges ---- */

/* Rows that are in order among themselves and that no other row lies between: those of one id and kind, or a single small one. */
struct stretch {
    size_t first, count;
    size_t key_at, key_size; /* of its first row */
};

static int by_first_key(const void *a, const void *b, void *keys)
{
    const struct stretch *x = a, *y = b;
    const uint8_t *bytes = keys;

    return slice_compare(slice_of(bytes + x->key_at, x->key_size), slice_of(bytes + y->key_at, y->key_size));
}

static bool continues(const struct flight_row *a, const struct flight_row *b)
{
    return a->of_element && b->of_element && a->elements == b->elements && (a->which == ELEMENT_ITSELF) == (b->which == ELEMENT_ITSELF);
}

static void order_rows(struct flight *f)
{
    struct flight_row *rows = xmalloc(f->row_capacity * sizeof *rows);
    struct buf list = {0}, keys = {0};
    struct stretch *all;
    size_t count;

    for (size_t i = 0, end; i < f->row_count; i = end) {
        struct slice key, value;
        bool tomb;

        for (end = i + 1; end < f->row_count && continues(&f->rows[i], &f->rows[end]); end++)
            continue;
        flight_row_get(f, i, &key, &value, &tomb);
        buf_append(&list, &(struct stretch){i, end - i, keys.size, key.size}, sizeof(struct stretch));
        buf_append_slice(&keys, key);
    }
    all = (struct stretch *)list.data;
    count = list.size / sizeof *all;
    if (count > 1)
        qsort_r(all, count, sizeof *all, by_first_key, keys.data);
    for (size_t i = 0, at = 0; i < count; at += all[i++].count)
        memcpy(rows + at, f->rows + all[i].first, all[i].count * sizeof *rows);
    free(f->rows);
    f->rows = rows;
    buf_free(&list);
    buf_free(&keys);
}

/* ---- Landing ---- */

/* Above what an empty memtable already takes, and far below where RocksDB would switch memtables by itself. */
uint64_t flight_memtable_bytes_max(struct set *s)
{
    uint64_t half = atomic_load(&writer_of(s)->dirty_bytes_max) / 2;

    return half > MEMTABLE_BYTES_MIN ? half : MEMTABLE_BYTES_MIN;
}

/*
 * Small files make compaction more frequent. But rows that fill the memtable would become as small a file, with two more copies. Those
 * copies also must not be made of every pass when the budget has fallen, because they would keep it down.
 */
uint64_t flight_ingest_bytes_min(struct set *s)
{
    uint64_t filling = flight_memtable_bytes_max(s) / 4 * 3, most_of_a_pass = (uint64_t)dirty_limit(s) / 8 * 5;
    uint64_t bytes = filling < most_of_a_pass ? filling : most_of_a_pass;

    return bytes < INGEST_BYTES_MIN ? INGEST_BYTES_MIN : bytes > INGEST_BYTES_MAX ? INGEST_BYTES_MAX : bytes;
}

/*
 * Even a small piece of a large pass soon becomes a file. In the memtable it could share that file with the counts, but a small node
 * rarely writes those, and has no memory for the copies.
 */
static bool is_worth_a_file(struct set *s, const struct flight *f)
{
    uint64_t least = flight_ingest_bytes_min(s);

    return f->bytes >= (f->of_large_pass && least < INGEST_BYTES_MAX ? SMALL_FILE_BYTES_MIN : least);
}

static enum err write_file(struct set *s, struct flight *f, size_t first, size_t end, char path[PATH_BYTES])
{
    static atomic_uint files;
    struct sst *w = NULL;
    uint64_t bytes = 0;
    enum err e = OK;

    (void)snprintf(path, PATH_BYTES, "%s/drain-%u.sst", store_path(s->store), atomic_fetch_add(&files, 1));
    unlink(path);
    TRY(sst_open(s->store, path, &w));
    for (size_t i = first; i < end && e == OK; i++) {
        struct slice key, value;
        bool tomb;

        flight_row_get(f, i, &key, &value, &tomb);
        e = tomb ? sst_delete(w, key) : sst_put(w, key, value);
    }
    if (e == OK)
        e = sst_finish(w, &bytes);
    sst_free(w);
    return e;
}

/*
 * RocksDB puts a file into the deepest level that it can. The first passes of a new database would each take a level and stay there,
 * uncompressed. Every read would have to ask them all, and hint_filter.c could not work. A second file that repeats the last row keeps the
 * first one in level 0.
 */
static enum err land_by_ingest(struct set *s, struct flight *f)
{
    char path[PATH_BYTES], repeated[PATH_BYTES];
    const char *const paths[] = {path, repeated};
    size_t count = store_is_empty_below(s->store, set_family(s, f->space), 0) ? 2 : 1;
    enum err e = OK;

    if (f->unordered)
        order_rows(f);
    TRY(write_file(s, f, 0, f->row_count, path));
    if (count == 2)
        e = write_file(s, f, f->row_count - 1, f->row_count, repeated);
    if (e == OK)
        e = store_ingest_all(s->store, set_family(s, f->space), paths, count);
    for (size_t i = 0; i < count && e != OK; i++)
        unlink(paths[i]);
    if (e == OK)
        atomic_fetch_add(&drain_of(s)->ingests, 1);
    return e;
}

static enum err land_by_batch(struct set *s, struct flight *f)
{
    struct family *family = set_family(s, f->space);
    struct batch *b = batch_new();
    enum err e;

    for (size_t i = 0; i < f->row_count; i++) {
        struct slice key, value;
        bool tomb;

        flight_row_get(f, i, &key, &value, &tomb);
        if (tomb)
            batch_delete(b, family, key);
        else
            batch_put(b, family, key, value);
    }
    e = store_write(s->store, b);
    batch_free(b);
    atomic_store(&drain_of(s)->batch_unflushed, true);
    atomic_fetch_add(&drain_of(s)->batches, 1);
    return e;
}

enum err flight_land(struct set *s, struct flight *f)
{
    enum err e;

    TRY(s->journal->sync(s->journal->context, f->last));
    e = is_worth_a_file(s, f) ? land_by_ingest(s, f) : ERR_AGAIN;
    TRY(e == ERR_AGAIN ? land_by_batch(s, f) : e);
    for (size_t i = 0; i < f->garbage.size / sizeof(struct garbage); i++)
        garbage_add(s->garbage, (const struct garbage *)f->garbage.data + i);
    buf_clear(&f->garbage);
    return OK;
}

/* ---- Settling ---- */

void flight_settle_one(struct set *s, struct elements_flight *flight)
{
    struct elements *e = flight->elements;
    bool orphan;

    if (e == NULL)
        return;
    orphan = e->orphan;
    atomic_fetch_sub_explicit(&cache_of(s)->dirty_bytes, (int64_t)flight->dirty, memory_order_relaxed);
    elements_settle(flight);
    if (orphan)
        return;
    atomic_fetch_add_explicit(&cache_of(s)->bytes, (int64_t)(elements_memory(e) - e->charged), memory_order_relaxed);
    e->charged = elements_memory(e);
}

void flight_settle_elements(struct set *s, struct flight *f, slot_t slot)
{
    for (size_t i = 0; i < f->elements_count; i++)
        if (f->elements[i].slot == slot)
            flight_settle_one(s, &f->elements[i]);
}
