/*
 * table_file.h - how RocksDB's reads of a sorted file reach the system; for engine/store only.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_TABLE_FILE_H
#define CAIRN_ENGINE_STORE_ROCKSDB_TABLE_FILE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#ifdef __cplusplus
extern "C" {
#endif

struct table_file;

struct table_file *table_file_new(int take_fd);
void table_file_unref(struct table_file *f);
uint64_t table_file_id(const struct table_file *f);   /* unlike the address, it is never reused */
uint64_t table_file_size(const struct table_file *f); /* 0 if it is unknown */

/* Whether this thread's reads must do without the disk. */
void table_file_set_near(bool near);
bool table_file_is_near(void);

/* Lets gathered reads of the whole process bypass the page cache, for which so many files may be opened a second time. 0 ends that. */
void table_file_allow_direct(unsigned files_max);

/* Returns the bytes read, which are fewer only at the end of the file. */
enum {
    TABLE_FILE_FAILED = -1, /* see errno */
    TABLE_FILE_COLD = -2,   /* this thread must not wait for them */
};
ssize_t table_file_read(struct table_file *f, uint64_t offset, size_t size, void *to);

#ifdef __cplusplus
}
#endif

#endif
