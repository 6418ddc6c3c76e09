/*
 * sorted_files.h - puts rows into the store as sorted files, past the memtable. They are durable once they are ingested.
 *
 * For rows under an id that no record names yet (early.c, transfer_copy.c). Such rows may become durable at any time, ahead of the log.
 * One thread uses a struct sorted_files at a time.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_SORTED_FILES_H
#define CAIRN_ENGINE_SET_WRITER_SORTED_FILES_H

#include "base/buf.h"
#include "engine/store/store.h"

struct set;

enum {
    SORTED_FILES_MAX = 4, /* of one ingest: elements, scores, rank counts, the garbage row */
    SORTED_FILES_PATH_BYTES = 4096,
    SORTED_FILES_PIECE_BYTES = 64 << 20,
};

/* The caller sets the first three fields and zeroes the rest. */
struct sorted_files {
    struct set *set;
    struct family *family;
    bool gate_held; /* by the caller, so the memtable cannot be flushed */
    char paths[SORTED_FILES_MAX][SORTED_FILES_PATH_BYTES];
    size_t count;
    struct sst *open; /* the last file, until it is finished */
    size_t bytes;     /* in the open file */
};

/* Adds a row to the open file, or begins a file with it. The rows of a file must come in ascending order. */
enum err sorted_files_add(struct sorted_files *f, struct slice key, struct slice value, bool tomb) WARN_UNUSED;
/* Closes the open file, if there is one. */
enum err sorted_files_finish(struct sorted_files *f) WARN_UNUSED;
/* Ingests all files or none. ERR_AGAIN: they overlap the memtable, which cannot be flushed now. */
enum err sorted_files_ingest(struct sorted_files *f) WARN_UNUSED;
/* Removes the files that are not ingested. Call it after any failure. */
void sorted_files_discard(struct sorted_files *f);

/* Adds a file with the garbage row of an id. If the process dies before that row is deleted, the next start removes the id's rows. */
enum err sorted_files_guard(struct sorted_files *f, slot_t slot, uint64_t id) WARN_UNUSED;

/* A copy of all rows of one id under another id. The caller sets the first four fields, zeroes the rest, and frees `last`. */
struct rows_copy {
    struct family *source;
    slot_t slot;
    uint64_t from_id, to_id;
    unsigned kind;   /* how many kinds of rows are complete */
    struct buf last; /* the key of the last row of the current kind that is ingested */
};

bool rows_copy_is_done(const struct rows_copy *copy);
/* Copies and ingests the next piece of at most SORTED_FILES_PIECE_BYTES. After a failure, the same piece can be tried again. */
enum err rows_copy_piece(struct rows_copy *copy, struct sorted_files *f) WARN_UNUSED;

#endif
