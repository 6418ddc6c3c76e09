/*
 * cursor.c - ordered walks, bounded on both sides so that RocksDB never reads beyond them.
 *
 * The iterators of RocksDB 7.8 to 8.0 drop a read error when they enter the next file of a level, and near a range deletion. They go on
 * without that level, so a walk would miss rows or show older ones. The cursor therefore finds such errors itself (read_watch.h):
 *
 * (1) While it moves, the file system reports every failed read and open to it, and verifies the checksum of every block.
 * (2) A walk that may not read has its reads refused by the file system, because the errors of RocksDB's read tier are dropped too.
 * (3) An error is final for the cursor. RocksDB does not read a failed block again, so a later move would not notice it.
 */
#include "engine/store/rocksdb/defaults_rocksdb.h"
#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/rocksdb/read_watch.h"
#include "engine/store/rocksdb/scan_buffers.h"
#include "engine/store/store_priv.h"

#include "base/alloc.h"
#include "base/buf.h"
#include "engine/key/row.h"

#include <stdlib.h>

enum {
    DELETED_MANY = 5000,       /* so many deleted rows in a walk are worth a compaction */
    DELETED_QUICK_MAX = 10000, /* a walk that may not wait gives up after so many */
};

struct cursor {
    rocksdb_iterator_t *iterator;
    rocksdb_readoptions_t *read;
    struct buf lower, upper;
    struct store *store;
    struct family *family; /* it may be dropped meanwhile, but the seeks of RocksDB 9 use its handle */
    uint64_t deleted; /* rows that this thread had passed over when the walk was opened; STORE_SCAN: does not matter */
    struct read_watch watch;
    struct buf start; /* of the first seek */
    unsigned seeks;
    bool went_up, went_down;
};

enum err cursor_open(struct store *s, struct family *f, enum store_tier tier, struct slice lower, struct slice upper,
                     struct cursor **out)
{
    struct cursor *c = calloc(1, sizeof *c);

    if (c == NULL)
        return ERR_NO_MEMORY;
    buf_append_slice(&c->lower, lower);
    buf_append_slice(&c->upper, upper);
    c->read = defaults_rocksdb_read();
    c->watch.refuses = tier == STORE_CACHED;
    c->watch.buffers = tier == STORE_SCAN ? scan_buffers_new(s->levels.scan_bytes) : NULL;
    if (tier == STORE_SCAN || tier == STORE_DISK_ONCE)
        rocksdb_readoptions_set_fill_cache(c->read, metadata_needs_cache(s));
    if (tier == STORE_CACHED)
        rocksdb_readoptions_set_max_skippable_internal_keys(c->read, DELETED_QUICK_MAX);
    /* Otherwise cursor_close, which often runs with slots locked, would delete the files that compactions have replaced meanwhile. */
    rocksdb_readoptions_set_background_purge_on_iterator_cleanup(c->read, 1);
    rocksdb_readoptions_set_iterate_lower_bound(c->read, (const char *)c->lower.data, c->lower.size);
    rocksdb_readoptions_set_iterate_upper_bound(c->read, (const char *)c->upper.data, c->upper.size);
    c->store = s;
    c->family = f;
    atomic_fetch_add(&f->users, 1);
    c->deleted = tier == STORE_SCAN || s->read_only ? UINT64_MAX : files_rocksdb_deleted_passed();
    read_watch_set(&c->watch); /* the files of level 0 are opened now */
    c->iterator = rocksdb_create_iterator_cf(s->db, c->read, f->handle);
    read_watch_set(NULL);
    *out = c;
    return OK;
}

enum err cursor_open_prefix(struct store *s, struct family *f, enum store_tier tier, struct slice prefix,
                            struct cursor **out)
{
    struct buf upper = {0};
    enum err e;

    buf_append_slice(&upper, prefix);
    row_successor(&upper);
    e = cursor_open(s, f, tier, prefix, buf_slice(&upper), out);
    buf_free(&upper);
    return e;
}

void cursor_announce_long_reads(struct cursor *c, void *context, void (*announce)(void *context, size_t bytes))
{
    c->watch.announce = announce;
    c->watch.context = context;
}

uint64_t store_deleted_passed(void)
{
    return files_rocksdb_deleted_passed();
}

/* Another thread may have opened it: then this is a wrong guess, which costs a compaction at most. */
bool cursor_has_passed_deleted(const struct cursor *c, uint64_t rows)
{
    return c->deleted != UINT64_MAX && files_rocksdb_deleted_passed() > c->deleted + rows;
}

/* The bounds may be those of a huge collection. So only the part that was walked is compacted, as far as that is known. */
static void report_deleted(struct cursor *c)
{
    struct slice from = buf_slice(&c->lower), to = buf_slice(&c->upper);

    if (c->watch.refuses && cursor_error(c) == ERR_COLD) /* the walk is repeated, and only then shows where those rows end */
        return;
    if (c->seeks == 1 && c->went_up != c->went_down) {
        *(c->went_up ? &from : &to) = buf_slice(&c->start);
        if (rocksdb_iter_valid(c->iterator))
            *(c->went_up ? &to : &from) = cursor_key(c);
    }
    dense_add(c->store, c->family->uid, from, to);
}

void cursor_close(struct cursor *c)
{
    if (c == NULL)
        return;
    if (cursor_has_passed_deleted(c, DELETED_MANY))
        report_deleted(c);
    family_unuse(c->family); /* first, so that the iterator has the files of a dropped family deleted in the background */
    rocksdb_iter_destroy(c->iterator);
    rocksdb_readoptions_destroy(c->read);
    buf_free(&c->lower);
    buf_free(&c->upper);
    buf_free(&c->start);
    read_watch_fini(&c->watch);
    free(c);
}

/* Returns false if the cursor has failed. Its iterator may be incomplete then, and must not be moved. */
static bool begin_move(struct cursor *c, bool down)
{
    if (c->watch.refuses && c->watch.failure == NULL && cursor_has_passed_deleted(c, DELETED_QUICK_MAX))
        c->watch.failure = strdup(TEXTS_INCOMPLETE ": too many deleted rows"); /* RocksDB's limit is for a single move */
    *(down ? &c->went_down : &c->went_up) = true;
    read_watch_set(&c->watch);
    return c->watch.failure == NULL;
}

static bool begin_seek(struct cursor *c, struct slice key, bool down)
{
    if (c->seeks++ == 0)
        buf_append_slice(&c->start, key);
    return begin_move(c, down);
}

void cursor_first(struct cursor *c)
{
    if (begin_seek(c, buf_slice(&c->lower), false))
        rocksdb_iter_seek_to_first(c->iterator); /* which heeds the lower bound */
    read_watch_set(NULL);
}

void cursor_seek(struct cursor *c, struct slice key)
{
    if (begin_seek(c, key, false))
        rocksdb_iter_seek(c->iterator, (const char *)key.data, key.size);
    read_watch_set(NULL);
}

void cursor_seek_back(struct cursor *c, struct slice key)
{
    if (begin_seek(c, key, true))
        rocksdb_iter_seek_for_prev(c->iterator, (const char *)key.data, key.size);
    read_watch_set(NULL);
}

void cursor_next(struct cursor *c)
{
    if (begin_move(c, false))
        rocksdb_iter_next(c->iterator);
    read_watch_set(NULL);
}

void cursor_back(struct cursor *c)
{
    if (begin_move(c, true))
        rocksdb_iter_prev(c->iterator);
    read_watch_set(NULL);
}

bool cursor_valid(const struct cursor *c)
{
    return c->watch.failure == NULL && rocksdb_iter_valid(c->iterator) != 0;
}

struct slice cursor_key(const struct cursor *c)
{
    size_t size;
    const char *data = rocksdb_iter_key(c->iterator, &size);

    return slice_of(data, size);
}

struct slice cursor_value(const struct cursor *c)
{
    size_t size;
    const char *data = rocksdb_iter_value(c->iterator, &size);

    return slice_of(data, size);
}

enum err cursor_error(const struct cursor *c)
{
    char *error = NULL;

    if (c->watch.failure != NULL) {
        error = xstrdup(c->watch.failure);
    } else {
        rocksdb_iter_get_error(c->iterator, &error);
    }
    return error != NULL ? damage_read_error(c->store, error, "walk") : ERR_NOT_FOUND;
}

enum err cursor_end(const struct cursor *c)
{
    enum err e = cursor_error(c);

    return e == ERR_NOT_FOUND ? OK : e;
}
