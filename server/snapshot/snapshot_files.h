/*
 * snapshot_files.h - the files of one snapshot: a folder that is a data folder by itself.
 *
 *     store/          hard links to the store's sorted files, RocksDB's list of them
 *     log/history     the history that the log is of; it names no clean stop, so that a start begins a history of its own
 *     log/settings    the directives that a restored node needs for the same guarantees (persistence/timeline/settings.h)
 *     log/<segment>   the log from before the store's recovery position to the cut: hard links, and a copy of the last segment's part
 *
 * Threads: one at a time.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_SNAPSHOT_FILES_H
#define CAIRN_SERVER_SNAPSHOT_SNAPSHOT_FILES_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"
#include "persistence/segment.h"
#include "persistence/vfs.h"

struct node;

enum { SNAPSHOT_PATH_MAX = 64, SNAPSHOT_ID_BYTES = 32, SNAPSHOT_READ_MAX = 4 << 20 };

struct snapshot_file {
    char path[SNAPSHOT_PATH_MAX];   /* in the snapshot's folder */
    char id[SNAPSHOT_ID_BYTES + 1]; /* two files of one id have the same bytes, whatever snapshots they are of */
    uint64_t bytes;
};

struct snapshot_files {
    char dir[VFS_PATH_MAX];
    lsn_t floor, cut;            /* cut 0: not yet */
    bool is_uncommitted;         /* a failover may take back the end of its log */
    int hold;                    /* of the log; -1: none */
    char copied[SEGMENT_NAME_MAX]; /* the last segment, of which this snapshot has a part */
    uint64_t copied_sum;           /* XXH3 of that */
    struct snapshot_file *files; /* by path; NULL: not listed yet */
    size_t count;
};

/* Makes the folder, which does not exist, and takes the store's files. After a failure the caller removes the folder. */
enum err snapshot_files_take(struct node *n, struct snapshot_files *f) WARN_UNUSED;

/* Writes the log through f->cut and lists all files; does nothing if they are listed. */
enum err snapshot_files_list(struct node *n, struct snapshot_files *f) WARN_UNUSED;

/*
 * Up to `size` bytes from `offset` behind the end of *out; fewer at the file's end. ERR_NOT_FOUND: no such file is listed.
 * A read from offset 0 first checks the checksums of all the file's blocks or frames; ERR_CORRUPT: the file is damaged.
 */
enum err snapshot_files_read(const struct snapshot_files *f, struct slice path, uint64_t offset, size_t size,
                             struct buf *out) WARN_UNUSED;

/* Gives back what it holds of the log, and its memory; not the folder. */
void snapshot_files_fini(struct node *n, struct snapshot_files *f);

#endif
