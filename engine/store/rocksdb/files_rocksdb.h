/*
 * files_rocksdb.h - calls and settings of RocksDB that its C API lacks; for this folder only.
 *
 * Errors are texts as RocksDB's C API gives them: NULL is success, others are freed with rocksdb_free.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_FILES_ROCKSDB_H
#define CAIRN_ENGINE_STORE_ROCKSDB_FILES_ROCKSDB_H

#include <rocksdb/c.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct files_rocksdb {
    const char *name; /* borrowed during the call */
    int level;
    uint64_t bytes, smallest_seqno, largest_seqno;
};
typedef void files_rocksdb_each(void *context, const struct files_rocksdb *file);

/* Every live file of the family, level by level, and the newest first in level 0; *ranges: one of them holds range deletions. */
char *files_rocksdb_list(rocksdb_t *db, rocksdb_column_family_handle_t *family, files_rocksdb_each *each, void *context,
                         bool *ranges);

/*
 * The size for the family's new files: `usual`, doubled until the first and the last key of a file are a small part of it. RocksDB keeps
 * several copies of those keys in memory, so a set of long members would otherwise take memory in proportion to its size on disk.
 */
uint64_t files_rocksdb_target_bytes(rocksdb_t *db, rocksdb_column_family_handle_t *family, uint64_t usual);

/* The live files of the whole database at one moment, by name without a folder, and how much of its list of files belongs to them. */
typedef void files_rocksdb_name(void *context, const char *name);
char *files_rocksdb_live(rocksdb_t *db, files_rocksdb_name *each, void *context, uint64_t *manifest_bytes);

/* The database's identity, appended by each. */
char *files_rocksdb_identity(rocksdb_t *db, files_rocksdb_name *each, void *context);

/* Whether this version of RocksDB orders level 0 by epoch numbers (file_order.h). */
bool files_rocksdb_has_epochs(void);

/* A new family that consists of these files in the folder, which are in the order of files_rocksdb_list. They are moved. */
char *files_rocksdb_import(rocksdb_t *db, const rocksdb_options_t *options, const char *name, const char *dir,
                           const struct files_rocksdb *files, size_t count, rocksdb_column_family_handle_t **out);

/* Undoes one rocksdb_disable_file_deletions; the C API's call has other parameters from RocksDB 9 on. */
char *files_rocksdb_delete_again(rocksdb_t *db);

/* A writer of sorted files that leaves them in the page cache. That of the C API drops each megabyte as soon as it is written. */
rocksdb_sstfilewriter_t *files_rocksdb_sst_writer(const rocksdb_options_t *options);

/* How many deleted rows this thread's walks have passed over. */
uint64_t files_rocksdb_deleted_passed(void);

/* Compacts the files that have rows of [from, to), level by level down to the last one, which is rewritten too. */
char *files_rocksdb_compact(rocksdb_t *db, rocksdb_column_family_handle_t *family, const char *from, size_t from_size, const char *to,
                            size_t to_size);

/* Brings the files of level 0 into level 1. */
char *files_rocksdb_merge(rocksdb_t *db, rocksdb_column_family_handle_t *family);

/* Lets RocksDB split each of its own compactions of level 0 among so many threads (subcompactions). */
char *files_rocksdb_split_compactions(rocksdb_t *db, unsigned threads);

/* A flush begins at once. Else it would wait, and its caller with it, as long as RocksDB would slow down writes afterwards. */
void files_rocksdb_flush_at_once(rocksdb_flushoptions_t *options);

/* The index and the filter of one SST file, which need not belong to an open database. False: the file cannot be read. */
struct files_rocksdb_metadata {
    uint64_t bytes;
    bool partitioned;
};
bool files_rocksdb_metadata(const char *path, struct files_rocksdb_metadata *out);

/* RocksDB counts these from now on, without taking times. Before the database is opened. */
void files_rocksdb_count(rocksdb_options_t *options);
struct files_rocksdb_counts {
    uint64_t cache_hits, cache_misses, flushed_bytes, compaction_read_bytes, compaction_written_bytes;
    uint64_t filters_in_vain; /* files that a look-up did not have to read because of their filter */
    uint64_t seeks;
};
void files_rocksdb_counts(const rocksdb_options_t *options, struct files_rocksdb_counts *out);

#ifdef __cplusplus
}
#endif

#endif
