/*
 * store.h - RocksDB, as Cairn uses it: families of rows, atomic batches, point reads with a tier, SST ingest.
 *
 * The only folder that includes RocksDB. RocksDB's own log is off: what reaches a memtable is durable only after a
 * flush, which nobody but the caller starts (store_flush_begin). One family's flush is atomic; a batch over two families
 * is not, after a crash. Threads: everything may be called from any thread; a struct batch and a cursor have one user.
 */
#ifndef CAIRN_ENGINE_STORE_STORE_H
#define CAIRN_ENGINE_STORE_STORE_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"
#include "engine/store/rocksdb/point_reads.h"

struct store;
struct family; /* one column family: one generation of one logical database */
struct batch;
struct cursor;

struct row_filter;

struct store_options {
    const char *path;
    uint64_t block_cache_bytes;  /* for blocks, indexes and filters together */
    uint64_t write_buffer_bytes; /* the usual size of a memtable; only the caller flushes it */
    uint64_t burst_bytes;        /* what the caller brings at once, in sorted files; 0: little */
    uint64_t memory_bytes;       /* of the whole server; level 0 may grow to half of it */
    uint64_t machine_bytes;      /* of memory; files beyond that size are read mostly without the page cache. 0: they never are */
    int background_jobs;         /* flush and compaction threads; 0: by cores */
    int max_open_files;          /* -1: all stay open */
    bool read_only;              /* changes nothing on disk; ERR_NOT_FOUND without a database. Only reads are allowed */
    const struct row_filter *filter; /* NULL: none */
};

/*
 * While the files are small enough for it, their indexes and filters stay in memory, in the block cache's share: a read
 * then costs half as much (docs/internals/storage.md). Larger databases keep them in parts, in the block cache.
 */
enum err store_open(const struct store_options *options, struct store **out) WARN_UNUSED;
void store_close(struct store *s);
void store_cache_resize(struct store *s, uint64_t block_cache_bytes);
void store_cache_clear(struct store *s);      /* drops the cached blocks that are not in use */
uint64_t store_cache_unused(struct store *s); /* bytes of that share that hold no block, index or filter now */
uint64_t store_cache_borrowed(struct store *s); /* what indexes and filters take beyond block_cache_bytes */

/* ---- Families ---- */

/* Families are named by a number (uid) and the log position they were born at; of several generations of one uid the
 * newest is kept at open and the others are dropped. NULL if there is none. */
struct family *store_family(struct store *s, unsigned uid);

/* Creates a new generation (durable at once) and makes it the current one. The old one, if any, goes to *old. */
enum err store_family_create(struct store *s, unsigned uid, lsn_t born, struct family **old) WARN_UNUSED;

/* Drops a generation that is no longer current and closes its handle; nobody may use it any more. */
enum err store_family_drop(struct store *s, struct family *f) WARN_UNUSED;
/* The same for the current generation of a uid, which has none then; fine without one. */
enum err store_family_remove(struct store *s, unsigned uid) WARN_UNUSED;
lsn_t store_family_born(const struct family *f);

/*
 * ---- The format of everything in the store: row keys, records, element rows, the small rows below ----
 *
 * A store begins with format 1. Who is about to write the first row that format n-1 does not have calls store_format_raise(n), and
 * STORE_FORMAT is then n at least; until then the version before may still be started. What every version refuses is a family by a
 * name that it does not know: "format-<n>", which stays empty. Rows travel, too: the version of a copy's manifest (full_sync_frame.c) and
 * that of the frames of a slot migration (move_rows.h) rise with the first format that an older receiver would misread.
 */
enum {
    STORE_FORMAT_LIBRARIES = 2, /* function libraries: the small row "functions" */
    STORE_FORMAT_ORDERED = 3,   /* streams: rows in the order of their names */
    STORE_FORMAT_TIMED = 4,     /* hashes whose fields expire */
    STORE_FORMAT_COUNTED = 5,   /* keys renamed in place, counts for ranks, hashes with fields from before their first expiry */
    STORE_FORMAT_MODULES = 5,   /* JSON documents, and Bloom and cuckoo filters */
    STORE_FORMAT_TRANSFERS = 6, /* values that MOVE has left in their old database, and the effects in the log that refer to them */
    STORE_FORMAT_FIELD_ORDER = 7, /* the order of insertion in the record of a small hash whose fields expire */
    STORE_FORMAT_JSON_PAGES = 8,  /* long JSON documents as rows */
    STORE_FORMAT = 8,           /* the latest that is read */
    STORE_FORMAT_VALUES = 8,    /* the latest that has changed keys and values, which are all that one node sends to another */
};

unsigned store_format(const struct store *s);
unsigned store_format_of_values(const struct store *s); /* what a node must be able to read to take this store's keys */
/* Durable when it returns; does nothing if the format is that or a later one. */
enum err store_format_raise(struct store *s, unsigned format) WARN_UNUSED;

/* ---- Small durable rows beside the families (the order of databases, id limits). On disk when it returns. ---- */
enum err store_meta_put(struct store *s, struct slice key, struct slice value) WARN_UNUSED;

/* ---- Reading ---- */

enum store_tier {
    STORE_CACHED,    /* memtables and block cache only: ERR_COLD when a file would be needed */
    STORE_NEAR,      /* the system's page cache, too: ERR_COLD when the disk would be needed. Not for cursors */
    STORE_NEAR_ONCE, /* as STORE_NEAR; the caller keeps the value, the block cache need not */
    STORE_DISK,
    STORE_DISK_ONCE, /* as STORE_DISK; the caller keeps the value, the block cache need not */
    STORE_SCAN,      /* cursors: the same, for long walks: files are read up to a megabyte at a time */
    STORE_PERSISTED, /* only what is in SST files */
    STORE_TIERS,
};

/* A value pinned in the store's memory until store_value_free. */
struct store_value {
    struct slice bytes;
    void *pin;
};

/* ERR_NOT_FOUND, ERR_COLD, ERR_IO. */
enum err store_get(struct store *s, struct family *f, enum store_tier tier, struct slice key, struct store_value *out) WARN_UNUSED;
enum err store_meta_get(struct store *s, struct slice key, struct store_value *out) WARN_UNUSED;
void store_value_free(struct store_value *v);

/* Several different keys as with STORE_NEAR_ONCE, for a fifth less time each. */
enum { STORE_LOOKUPS_MAX = 32 };
struct store_lookup {
    struct slice key;
    enum err result; /* OK, ERR_NOT_FOUND; ERR_COLD for any other end, whose reason store_get tells */
    struct store_value value;
};
void store_get_near(struct store *s, struct family *f, struct store_lookup *lookups, size_t count);

/*
 * A walk over [lower, upper), as the rows were when it was opened; both are copied. After a seek or step,
 * cursor_valid; when it is false, cursor_error tells the end (ERR_NOT_FOUND) from ERR_COLD, ERR_IO and ERR_CORRUPT. After such an error
 * the cursor stays invalid.
 *
 * Over all rows of a kind, or of an id:
 *
 *     TRY(cursor_open_prefix(s, f, tier, prefix, &c));
 *     for (cursor_first(c); cursor_valid(c); cursor_next(c))
 *         ...
 *     e = cursor_end(c);
 */
enum err cursor_open(struct store *s, struct family *f, enum store_tier tier, struct slice lower, struct slice upper,
                     struct cursor **out) WARN_UNUSED;
/* A walk over the rows whose keys begin with prefix, which is copied. */
enum err cursor_open_prefix(struct store *s, struct family *f, enum store_tier tier, struct slice prefix,
                            struct cursor **out) WARN_UNUSED;
/*
 * A long row makes a long block, and a cursor keeps one block of each file in memory, even one that only lies next to its range. So
 * `announce` gets the size of each long block before it is read. It may wait, but must not call the store.
 */
void cursor_announce_long_reads(struct cursor *c, void *context, void (*announce)(void *context, size_t bytes));
void cursor_close(struct cursor *c); /* accepts NULL */
void cursor_first(struct cursor *c); /* the first row of the walk */
void cursor_seek(struct cursor *c, struct slice key);      /* the first row at or behind key */
void cursor_seek_back(struct cursor *c, struct slice key); /* the last row at or before key */
void cursor_next(struct cursor *c);
void cursor_back(struct cursor *c);
bool cursor_valid(const struct cursor *c);
struct slice cursor_key(const struct cursor *c); /* both borrow until the next move */
struct slice cursor_value(const struct cursor *c);
enum err cursor_error(const struct cursor *c);
enum err cursor_end(const struct cursor *c) WARN_UNUSED; /* behind a walk: OK if it went on to its end, else what stopped it */
bool cursor_has_passed_deleted(const struct cursor *c, uint64_t rows); /* more than so many deleted rows since it was opened, roughly */
uint64_t store_deleted_passed(void);                                   /* by all cursors of this thread so far */

/* ---- Writing ---- */

struct batch *batch_new(void);
void batch_free(struct batch *b);
void batch_clear(struct batch *b);
void batch_reset_small(struct batch *b); /* clears it, and gives the memory of a large one back */
size_t batch_count(const struct batch *b);
size_t batch_bytes(const struct batch *b);
void batch_put(struct batch *b, struct family *f, struct slice key, struct slice value);
void batch_delete(struct batch *b, struct family *f, struct slice key);
void batch_delete_range(struct batch *b, struct family *f, struct slice from, struct slice to);

/* Into the memtables, atomically, with RocksDB's log off. A failure other than no memory is fatal to the caller's trust. */
enum err store_write(struct store *s, struct batch *b) WARN_UNUSED;

/* ---- SST files ---- */

struct sst;
/* Rows must come in ascending key order. Nothing is left behind on failure. */
enum err sst_open(struct store *s, const char *path, struct sst **out) WARN_UNUSED;
/* The same for rows that overlap no others: RocksDB puts the file where no compaction touches it soon, so it is compressed now. */
enum err sst_open_lasting(struct store *s, const char *path, struct sst **out) WARN_UNUSED;
enum err sst_put(struct sst *w, struct slice key, struct slice value) WARN_UNUSED;
enum err sst_delete(struct sst *w, struct slice key) WARN_UNUSED;
/* Closes the file; at least one row must be in it. */
enum err sst_finish(struct sst *w, uint64_t *bytes) WARN_UNUSED;
void sst_free(struct sst *w);

/* Moves the file in; durable when it returns. ERR_AGAIN if it overlaps a memtable (flush first). */
enum err store_ingest(struct store *s, struct family *f, const char *path) WARN_UNUSED;
/* The same for several files: all of them, or none. If they overlap each other, they go to level 0. */
enum err store_ingest_all(struct store *s, struct family *f, const char *const *paths, size_t count) WARN_UNUSED;
/* Flushes one family's memtable and waits for the file. The caller's log must be synced through everything in it. */
enum err store_flush_family(struct store *s, struct family *f) WARN_UNUSED;
/* Removes the files named drain-*.sst that a crash has left before their ingest. */
void sst_remove_unused(const char *folder);
const char *store_path(const struct store *s);

/* ---- Durability ---- */

/*
 * Walks remember ranges where they passed over many deleted rows. store_thin_out rewrites the files of one, without what was deleted, and
 * waits for it; the memtables should have been flushed. ERR_AGAIN: RocksDB is at these files itself.
 */
void store_note_dense(struct store *s, const struct family *f, struct slice from, struct slice to); /* for who has just deleted them */
bool store_is_dense(struct store *s);
enum err store_thin_out(struct store *s) WARN_UNUSED;

/*
 * Every look-up asks each file of level 0. store_merge_pays: so many did in vain that merging them costs less; store_merge does it and
 * waits for it. ERR_AGAIN: RocksDB is at these files itself. Both for one thread.
 */
bool store_merge_pays(struct store *s);
enum err store_merge(struct store *s) WARN_UNUSED;

/* Switches every family's memtable and starts flushing them; returns without waiting for the files. */
enum err store_flush_begin(struct store *s) WARN_UNUSED;

/* Waits until the files of all switched memtables are there. ERR_IO: the disk refused one; RocksDB does not get over that. */
enum err store_flush_await(struct store *s) WARN_UNUSED;
uint64_t store_memtable_bytes(struct store *s); /* active ones */

/* A RocksDB integer property, summed over the families ("rocksdb.estimate-num-keys"); 0 if unknown. */
uint64_t store_property(struct store *s, const char *name);
uint64_t store_cache_usage(struct store *s);

/* Since the database was opened. A block that is looked for in the cache only, and then on disk, misses twice. */
struct store_figures {
    uint64_t cache_hits, cache_misses; /* of blocks */
    uint64_t flushed_bytes, compaction_read_bytes, compaction_written_bytes;
};
void store_figures(const struct store *s, struct store_figures *out);

/* Files and their size by level, of all families. */
enum { STORE_LEVELS = 7 };
struct store_level {
    uint64_t files, bytes;
};
void store_levels(struct store *s, struct store_level out[STORE_LEVELS]);
bool store_is_empty_below(struct store *s, const struct family *f, int level); /* no deeper level has a file */

/* What the rows of [bounds[i], bounds[i + 1]) take in files, for count ranges one behind the other; an estimate. */
void store_range_bytes(struct store *s, unsigned uid, const struct slice *bounds, size_t count, uint64_t *bytes);

/* How far compaction is behind: the files that wait for it, in percent of those that make it begin. Writes are never slowed down for it. */
unsigned store_behind(struct store *s);

#endif
