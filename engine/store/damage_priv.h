/*
 * damage_priv.h - the state of damage.c, as the other files of the store see it.
 */
#ifndef CAIRN_ENGINE_STORE_DAMAGE_PRIV_H
#define CAIRN_ENGINE_STORE_DAMAGE_PRIV_H

#include "base/buf.h"
#include "engine/store/damage.h"
#include "engine/store/files.h"
#include "engine/store/rocksdb/damage_rocksdb.h"

#include <pthread.h>
#include <stdatomic.h>

struct damage_numbers {
    uint64_t at[DAMAGE_FILES_MAX];
    size_t count;
};

struct damage {
    pthread_mutex_t check_lock; /* held while suspects are checked; before save_lock */
    pthread_mutex_t save_lock;  /* around a change of `files` or `incomplete` and its save; before lock */
    pthread_mutex_t lock;       /* a leaf */
    struct damage_numbers files, suspects;
    uint64_t found, failed_reads;
    char last_error[DAMAGE_TEXT_BYTES];
    char background_error[DAMAGE_TEXT_BYTES]; /* the first one that stopped RocksDB's writes */
    /* Read without a lock */
    atomic_bool incomplete, any_file, any_data_file, any_suspect;
    atomic_bool compaction_failed; /* on a damaged file; RocksDB goes on */
    atomic_bool background_failed; /* in any other way; RocksDB has stopped writing */
    atomic_bool needs_restart;     /* and will not write again, even if the disk recovers */
    atomic_bool stopped_by_full_disk; /* the same, but the node serves reads until the disk has room */
};

void damage_init(struct damage *d);
void damage_fini(struct damage *d);
enum err damage_load(struct store *s) WARN_UNUSED;

/* store_error for the text of a read, which may make a file a suspect. */
enum err damage_read_error(struct store *s, char *text, const char *doing);

/* Returns ERR_IO with the cause for which RocksDB has stopped writing, such as a full disk. */
enum err damage_background_error(struct store *s);

/* The store must be opened again before it is used further (store_fatal_error). */
void damage_require_restart(struct store *s, const char *cause);

/* For damage_rocksdb_listen. */
bool damage_on_background_error(void *store, const struct damage_rocksdb_error *error);

void damage_path(const struct store *s, uint64_t number, char out[STORE_PATH_BYTES]);

/* Where a file is in the store. Begins as {0}. */
struct damage_place {
    bool has_uid; /* false: it holds small rows */
    unsigned uid;
    int level;
    struct buf smallest, largest; /* its first and last row */
};
bool damage_locate(struct store *s, uint64_t number, struct damage_place *out); /* false: it is not in the store */
void damage_place_free(struct damage_place *p);

#endif
