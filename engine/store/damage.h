/*
 * damage.h - which files of the store are damaged.
 *
 * A read or a compaction that fails makes its file a suspect. store_check_file reads a whole file and decides. A damaged file counts until
 * it has left the store, or until a later check finds it whole. That is remembered across restarts in the small row "damage".
 *
 * Threads: any.
 */
#ifndef CAIRN_ENGINE_STORE_DAMAGE_H
#define CAIRN_ENGINE_STORE_DAMAGE_H

#include "base/err.h"
#include "base/types.h"

#include <stddef.h>

struct store;

enum { DAMAGE_FILES_MAX = 256, DAMAGE_TEXT_BYTES = 320 };

/* A file is damaged, or a change could not be applied because of one. Cheap. */
bool store_is_damaged(const struct store *s);
/* The same, without the files of the small rows, which a full sync does not replace. */
bool store_data_is_damaged(const struct store *s);

struct store_damage {
    uint64_t files;               /* damaged now */
    uint64_t found, failed_reads; /* since the start: files that were found damaged; reads and compactions that failed */
    bool incomplete;
    char last_error[DAMAGE_TEXT_BYTES]; /* one line */
};
void store_damage(struct store *s, struct store_damage *out);

/* ERR_IO: after an error of the disk, RocksDB refuses all writes until the store is opened again. OK while the disk is full. */
enum err store_fatal_error(struct store *s) WARN_UNUSED;

/* Whether a read of this thread has failed on a file's bytes since the last call. */
bool store_take_failed_read(void);
/* Makes the next such call return true: a read has failed because of damage that was met earlier. */
void store_note_failed_read(void);

/* The data lacks a change that the log has, because the change needed a damaged row. Durable when it returns. */
enum err store_set_incomplete(struct store *s, bool incomplete) WARN_UNUSED;
bool store_is_incomplete(const struct store *s);

/* ---- Checking files ---- */

struct store_live_file {
    uint64_t number; /* its name is <number>.sst */
    uint64_t bytes;
};
/* All sorted files of the store. The caller frees the array. */
size_t store_live_files(struct store *s, struct store_live_file **out);

/* Called after each read of a check. It may sleep; false cancels the check. */
typedef bool store_pace(void *context, uint64_t bytes);

struct store_check {
    uint64_t number;
    const char *link; /* a hard link to the file, which is read in its place; or NULL */
    bool from_disk;   /* bypass the page cache, where the file system allows it */
    store_pace *pace; /* or NULL */
    void *context;
};
/*
 * Verifies every checksum of the file and records the result. ERR_CORRUPT: it is damaged. ERR_NOT_FOUND: it has left the store.
 * ERR_CLOSED: cancelled. ERR_IO: it could not be checked.
 */
enum err store_check_file(struct store *s, const struct store_check *check) WARN_UNUSED;

bool store_has_suspects(const struct store *s);
/*
 * Checks the suspects, and waits for one that another thread is checking. Unless `pace` (which may be NULL) cancels it, every file that
 * was a suspect before the call is then known to be damaged or whole, or the log says why it could not be checked.
 */
void store_check_suspects(struct store *s, void *context, store_pace *pace);

/*
 * Verify a sorted file, or the manifest in a folder, that need not belong to an open store, such as the links that a backup sends. They
 * record nothing. ERR_IO: the disk reported an error. ERR_CORRUPT: RocksDB cannot read the file for any other reason.
 */
enum err store_check_sorted_file(const char *path) WARN_UNUSED;
enum err store_check_manifest(const char *dir) WARN_UNUSED;

/*
 * An open store goes on with files that somebody has deleted, but it could not be opened again. Both return ERR_CORRUPT in that case.
 * The first records each sorted file that is missing or too short as damaged, and reads no others. The second may return ERR_IO.
 */
enum err store_check_presence(struct store *s) WARN_UNUSED;
enum err store_check_own_manifest(struct store *s) WARN_UNUSED;

/* Forgets the damaged files that have left the store. */
enum err store_damage_refresh(struct store *s) WARN_UNUSED;

#endif
