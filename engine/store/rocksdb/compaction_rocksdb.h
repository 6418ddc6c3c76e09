/*
 * compaction_rocksdb.h - compactions of chosen files, which RocksDB's C API lacks.
 *
 * Errors are texts as RocksDB's C API gives them: NULL is success, and others are freed with rocksdb_free.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_COMPACTION_ROCKSDB_H
#define CAIRN_ENGINE_STORE_ROCKSDB_COMPACTION_ROCKSDB_H

#include <rocksdb/c.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Lets compaction_rocksdb_run cut its files at given rows. Call it before the database is opened. */
void compaction_rocksdb_prepare(rocksdb_options_t *options);

struct compaction_rocksdb_row {
    const char *data;
    size_t size;
};

struct compaction_rocksdb_job {
    const char *const *names; /* of the files */
    size_t count;
    int level;                                 /* that they go to */
    const struct compaction_rocksdb_row *cuts; /* ascending; no new file has rows on both sides of one */
    size_t cut_count;
};

/* Compacts the files together with those that they overlap in the level, and waits for it. */
char *compaction_rocksdb_run(rocksdb_t *db, rocksdb_column_family_handle_t *family, const struct compaction_rocksdb_job *job,
                             int64_t *freed_bytes);

/* How many deletions a file has, which begins with the given row. */
char *compaction_rocksdb_deletions(rocksdb_t *db, rocksdb_column_family_handle_t *family, const char *name, const char *first,
                                   size_t first_size, uint64_t *out);

/* Every file of the family, level by level. Below level 0, the files of a level come in the order of their rows. */
struct compaction_rocksdb_file { /* borrowed during the call */
    const char *name, *first, *last;
    size_t first_size, last_size;
    uint64_t bytes;
    int level;
};
typedef void compaction_rocksdb_each(void *context, const struct compaction_rocksdb_file *file);
void compaction_rocksdb_list(rocksdb_t *db, rocksdb_column_family_handle_t *family, compaction_rocksdb_each *each, void *context);

#ifdef __cplusplus
}
#endif

#endif
