/*
 * lost_writes.h - what only this node's log has, saved to a file before a copy of another history takes its place.
 *
 *   lost-writes-20261121T121314Z-<8 digits of the history>-<from>-<to>-<commands>.resp
 *
 * The file holds the commands of the positions from .. to as RESP, as they were sent to replicas, with a SELECT in front where
 * the database changes: `redis-cli --pipe` would run them again. Pings and other marks that change nothing are left out.
 * A file has its name only when it is whole and durable. All files together are bounded: the oldest go first.
 *
 * The changes of slot moves are left out too (engine/set/slot/cause.h), because they would delete or revert keys that no client has
 * changed. Imported keys go to a file lost-imports-... of the same form: if their source has deleted them, these are the last copies.
 *
 * If the position at which the lost writes begin is not known, the end of the log goes to a file lost-tail-... instead.
 */
#ifndef CAIRN_PERSISTENCE_LOST_WRITES_H
#define CAIRN_PERSISTENCE_LOST_WRITES_H

#include "base/err.h"
#include "base/types.h"

struct vfs;
struct wal;

enum { LOST_WRITES_NAME_MAX = 160 };

struct lost_writes {
    char name[LOST_WRITES_NAME_MAX]; /* "": nothing to save */
    uint64_t commands;               /* that were lost, including those that were cut off */
    uint64_t bytes;                  /* of the file */
    uint64_t of_databases;           /* in it: FLUSHDB (FLUSHALL is one for each database), SWAPDB, FUNCTION. 0 if it was found */
    bool cut;                        /* there was more than bytes_max: the last commands are missing */
    bool late;                       /* the log no longer reaches back to `from`: the first commands are missing */
};

/*
 * Saves what the log has behind position `from` to a file in dir; a file that an earlier call made of the same positions is
 * found and kept. bytes_max: of this file. On failure the folder is as before. The log must not grow meanwhile.
 */
enum err lost_writes_save(struct vfs *vfs, struct wal *wal, const char *dir, lsn_t from, uint64_t bytes_max,
                          struct lost_writes *out) WARN_UNUSED;

/* The same for the keys that slot moves have imported. They get what the files of clients' writes leave of bytes_max. */
enum err lost_writes_save_imports(struct vfs *vfs, struct wal *wal, const char *dir, lsn_t from, uint64_t bytes_max,
                                  struct lost_writes *out) WARN_UNUSED;

/* The same for the last writes of clients, whether they are lost or not. They get half of what the other files leave of bytes_max. */
enum err lost_writes_save_tail(struct vfs *vfs, struct wal *wal, const char *dir, uint64_t bytes_max, struct lost_writes *out) WARN_UNUSED;

/* Of the files of clients' lost writes. */
struct lost_writes_sum {
    uint64_t files, commands, bytes;
    char last[LOST_WRITES_NAME_MAX]; /* the newest; "" */
};
enum err lost_writes_sum(struct vfs *vfs, const char *dir, struct lost_writes_sum *out) WARN_UNUSED;

/* Removes the oldest files, first imports and then tails, until all have at most bytes_max. The newest file of lost writes stays. */
enum err lost_writes_bound(struct vfs *vfs, const char *dir, uint64_t bytes_max) WARN_UNUSED;

#endif
