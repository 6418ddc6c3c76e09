/*
 * damage_rocksdb.h - what damage.c and salvage.c need from RocksDB's C++ interface.
 *
 * Errors are texts as RocksDB's C API gives them: NULL is success, and others are freed with free.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_DAMAGE_ROCKSDB_H
#define CAIRN_ENGINE_STORE_ROCKSDB_DAMAGE_ROCKSDB_H

#include <rocksdb/c.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct damage_rocksdb_error {
    const char *text;
    bool of_compaction;
    bool needs_restart;        /* an I/O error after which RocksDB never writes again */
    bool stopped_by_full_disk; /* the same, but a restart helps only once the disk has room */
};

/* Called on RocksDB's threads for each background error. True: RocksDB tries again later, instead of refusing all further writes. */
typedef bool damage_rocksdb_listener(void *context, const struct damage_rocksdb_error *error);
void damage_rocksdb_listen(rocksdb_options_t *options, damage_rocksdb_listener *listener, void *context);

struct damage_rocksdb_check {
    bool from_disk;
    bool (*pace)(void *context, uint64_t bytes); /* or NULL */
    void *context;
    bool cancelled;  /* out: by pace */
    bool unreadable; /* out: the file is missing, or the disk refused a read */
};
/* Reads the whole sorted file and verifies its checksums. */
char *damage_rocksdb_verify(const char *path, struct damage_rocksdb_check *check);
/* The same for the records of the manifest in a folder, without opening the database. */
char *damage_rocksdb_verify_manifest(const char *dir);

/* Calls `each` for the rows of one sorted file from `from` on, without deleted ones. *data_bytes: where its data blocks end. */
typedef void damage_rocksdb_row(void *context, const char *key, size_t size);
char *damage_rocksdb_walk(const rocksdb_options_t *options, const char *path, const char *from, size_t from_size, uint64_t *data_bytes,
                          damage_rocksdb_row *each, void *context);

/* Empties the block cache of these options. */
void damage_rocksdb_forget_blocks(const rocksdb_options_t *options);

/* Compacts one file into the level, and waits for it. */
char *damage_rocksdb_rewrite(rocksdb_t *db, rocksdb_column_family_handle_t *family, const char *path, int level);

#ifdef __cplusplus
}
#endif

#endif
