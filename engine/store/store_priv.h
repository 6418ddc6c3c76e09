/*
 * store_priv.h - what the files of this room share.
 */
#ifndef CAIRN_ENGINE_STORE_STORE_PRIV_H
#define CAIRN_ENGINE_STORE_STORE_PRIV_H

#include "base/buf.h"
#include "engine/store/damage_priv.h"
#include "engine/store/rocksdb/texts.h"
#include "engine/store/store.h"

#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>

enum { FAMILY_UIDS_MAX = 32768, FAMILY_NAME_BYTES = 48 };

struct family {
    rocksdb_column_family_handle_t *handle;
    unsigned uid;
    lsn_t born;
    atomic_uint users; /* the store until it drops the family, each cursor, and each family_use; the last one frees it */
    atomic_uint level0_trigger, file_bytes; /* levels.c; 0: as it was opened */
    atomic_uint level0_seen;                /* its files there after the previous flush */
};

enum { DENSE_MAX = 16 };

struct dense { /* dense.c */
    unsigned uid;
    struct buf from, to;
};

struct levels { /* levels.c */
    uint64_t least, most;  /* bytes of level 0 */
    unsigned threads_most; /* of one compaction of level 0 */
    atomic_uint threads;   /* what RocksDB was told last */
    /* Buffers: of each file that a compaction reads, of each file that is written, and of all files that a long walk reads */
    size_t read_bytes, write_bytes, scan_bytes;
    atomic_bool is_shallow; /* at the last flush, no family with files in level 0 had any below level 1 */
};

struct store {
    /* Set once */
    rocksdb_t *db;
    char *path;
    bool read_only;
    rocksdb_options_t *options, *sst_options;
    rocksdb_options_t *lean_options; /* of families that are usually small: family_options */
    rocksdb_cache_t *cache;
    rocksdb_readoptions_t *read[STORE_TIERS];
    const struct row_filter *filter;
    struct levels levels;
    uint64_t machine_bytes; /* when the files are larger, */
    unsigned direct_files;  /* so many of them may be opened for direct reads */
    atomic_bool partitioned;       /* the indexes and filters of new files: metadata.c */
    bool found_partitions;         /* in files that were there at the start */
    atomic_uint_fast64_t cache_share; /* bytes for them and the block cache together */
    _Atomic uint64_t metadata_bytes; /* of the indexes and filters outside the cache, at the last metadata_balance */
    rocksdb_writeoptions_t *write;
    rocksdb_flushoptions_t *flush;
    rocksdb_envoptions_t *env_options;
    rocksdb_ingestexternalfileoptions_t *ingest;
    rocksdb_column_family_handle_t *meta; /* RocksDB's "default" family */
    /* Under lock for changes; read without */
    pthread_mutex_t lock;
    _Atomic(struct family *) families[FAMILY_UIDS_MAX];
    atomic_uint families_end; /* one behind the highest uid in use */
    struct dense dense[DENSE_MAX];
    size_t dense_count;
    atomic_uint format;
    uint64_t asked_ns; /* level0.c: the cost of all reads when files were merged last; one thread's */
    struct damage damage;
    struct {
        atomic_bool possible;    /* a family has been dropped since the last look */
        msec_t due_ms, pause_ms; /* one thread's; due_ms is 0 if no search is planned */
    } orphans;                   /* store_files_tidy */
};

/* compaction.c. A compaction that fills the disk would make RocksDB refuse all further writes. */
enum err compaction_check_room(struct store *s, uint64_t bytes) WARN_UNUSED;

/* dense.c */
void dense_add(struct store *s, unsigned uid, struct slice from, struct slice to);
void dense_fini(struct store *s);

/* levels.c */
#define LEVEL0_PROPERTY "rocksdb.num-files-at-level0"
void levels_init(struct levels *l, const struct store_options *o);
void levels_configure(const struct levels *l, rocksdb_options_t *options);
void levels_balance(struct store *s); /* after the files have changed */
uint64_t levels_files_at_0(struct store *s, const struct family *f);

/* The current generation, which is not freed before family_unuse; NULL: there is none. */
struct family *family_use(struct store *s, unsigned uid);
/* Undoes users++; frees a generation that was dropped meanwhile. */
void family_unuse(struct family *f);

/* Turns RocksDB's error string (freed) into an enum err with its text; OK for NULL. */
enum err store_error(char *text, const char *doing);

/* A database other than the first one usually holds little, and there may be thousands: an empty memtable of it takes some kB. */
static inline const rocksdb_options_t *family_options(const struct store *s, unsigned uid)
{
    return uid % (FAMILY_UIDS_MAX / 2) == 0 ? s->options : s->lean_options;
}

/* Opens the database with all families that it has. */
enum err family_open_all(struct store *s);

/* A generation that was just made becomes the uid's current one; returns the one before, or NULL. */
struct family *family_put(struct store *s, rocksdb_column_family_handle_t *handle, unsigned uid, lsn_t born);
/* store_error for the creation or import of the family with that name. */
enum err family_creation_error(struct store *s, const char *name, char *take_error, const char *doing);

/* metadata.c */
enum { BLOOM_BITS_PER_KEY = 10 };
void metadata_init(struct store *s, uint64_t share); /* makes the block cache */
bool metadata_partitioned(const void *store);
bool metadata_needs_cache(const struct store *s); /* files may have partitions, which reads must keep in the block cache */
void metadata_balance(struct store *s); /* after the files or the share have changed */

/* row_filter.c */
void row_filter_install(struct store *s, rocksdb_options_t *options);

#endif
