/*
 * file_system_rocksdb.h - gives RocksDB the store's own file system and table factory; for engine/store only.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_FILE_SYSTEM_ROCKSDB_H
#define CAIRN_ENGINE_STORE_ROCKSDB_FILE_SYSTEM_ROCKSDB_H

#include <rocksdb/c.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

/*
 * How RocksDB uses files, from the next open on:
 * - it keeps no file of options. It would write those of all families, and read them again, each time a family is created or dropped:
 *   40 ms with 100 families. Nobody needs it: the options are given at each open. From RocksDB 10.2 on it cannot be left out;
 * - sorted files are read by table_file.c. A read that must not wait for the disk, and would, ends with "Result incomplete".
 */
void file_system_install(rocksdb_options_t *options);

/*
 * A file that is begun while `wanted` says true gets its index and filter in partitions. RocksDB's own options for that are fixed while the
 * database is open. Call it after the table options are set; `wanted` is called on any thread.
 */
typedef bool file_system_wanted(const void *context);
void file_system_partition_when(rocksdb_options_t *options, file_system_wanted *wanted, const void *context);

/*
 * An import names its files in the manifest without syncing the folder that they were linked into. After a power cut the database would
 * not open. So the file system syncs the folder when this thread has linked so many files. Pass 0 after the import.
 */
void file_system_expect_import(size_t files);

/*
 * These enclose an ingest or an import. Both read the first and the last block of each new file for its key range, and older versions of
 * RocksDB do not check those reads. After a failure they use an invalid iterator, or add the file with an empty range and report success,
 * which loses its rows. The error cannot be returned safely, so it ends the process before the file is added.
 */
void file_system_begin_intake(const char *path); /* the first new file, or a folder that has only new files */
void file_system_end_intake(void);

#ifdef __cplusplus
}
#endif

#endif
