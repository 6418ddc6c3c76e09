/*
 * read_watch.h - the reads that RocksDB makes while a cursor moves, and their first failure; for engine/store only.
 *
 * cursor.c explains why it does not rely on the iterator's status. On a thread without a watch, nothing is refused, verified or recorded.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_READ_WATCH_H
#define CAIRN_ENGINE_STORE_ROCKSDB_READ_WATCH_H

#include "engine/store/rocksdb/table_file.h"

#ifdef __cplusplus
extern "C" {
#endif

struct read_watch {
    bool refuses;                                  /* every read is to fail, as for a thread that must not wait */
    bool is_for_point_reads;                       /* RocksDB reports their failures itself */
    bool is_for_new_files;                         /* a failure ends the process: file_system_begin_intake */
    struct scan_buffers *buffers;                  /* NULL: each block is read by itself */
    char *failure;                                 /* the first failed read or open, in the form of RocksDB's error texts; NULL: none */
    void (*announce)(void *context, size_t bytes); /* cursor_announce_long_reads; may be NULL */
    void *context;
};

/* Makes `w`, which may be NULL, the watch of this thread. Returns the previous one. */
struct read_watch *read_watch_set(struct read_watch *w);
void read_watch_fini(struct read_watch *w);

/* ---- For the file system ---- */

bool read_watch_refuses(void);

/* Like table_file_read, but follows `refuses` and uses `buffers`. */
ssize_t read_watch_read(struct table_file *f, uint64_t offset, size_t size, void *to);

/* A read of exactly one block and its trailer. */
struct block_read {
    struct table_file *file;
    const char *path;
    uint64_t offset;
    size_t wanted, got;
    const void *bytes;
};

/* Records a failure if the block is truncated or its checksum is wrong. */
void read_watch_verify(const struct block_read *r);

/* Under a watch for new files, ends the process if the block is not intact. `error` is the errno of a failed read, or 0. */
void read_watch_require(const struct block_read *r, int error);

bool read_watch_has_failed(void);
bool read_watch_wants_failure(void);           /* there is a watch, and it has not failed yet */
void read_watch_note_failure(char *take_text); /* only if it is wanted */

#ifdef __cplusplus
}
#endif

#endif
