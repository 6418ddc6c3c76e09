/*
 * full_sync_checkpoint.h - checkpoints that are held while replicas copy them.
 *
 * Several replicas share one. One that nobody uses stays for repl-copy-hold-seconds, so that a replica whose link broke, or that
 * is started again, goes on where it stopped; less when the disk fills up. Its files are hard links: they cost nothing until
 * the store has replaced its own.
 * Threads: any; taking one waits for the disk.
 */
#ifndef CAIRN_SERVER_REPLICATION_MASTER_FULL_SYNC_CHECKPOINT_H
#define CAIRN_SERVER_REPLICATION_MASTER_FULL_SYNC_CHECKPOINT_H

#include <stdatomic.h>

#include "persistence/history.h"
#include "persistence/vfs.h"
#include "server/replication/wire/full_sync_frame.h"

struct repl;

struct held { /* constant but for `withdrawn` and the last group */
    char id[COPY_ID_BYTES + 1];
    char replid[HISTORY_ID_BYTES + 1]; /* of the history that the position is on */
    char dir[VFS_PATH_MAX];
    lsn_t lsn;
    uint32_t generation;  /* of the log, which a full sync of this node begins anew under the same replid */
    struct buf manifest;
    struct buf holdings;  /* at the position: repl_holdings_describe */
    struct buf marks;     /* at the position: repl_marks_describe */
    struct buf libraries; /* of functions, at the position or a little later */
    uint64_t *file_bytes; /* by number */
    uint64_t *file_names; /* likewise: <name>.sst in the store */
    size_t files;
    uint64_t bytes;
    int hold;             /* the log behind the position stays readable */
    atomic_bool withdrawn; /* a file is damaged, or its log is too long: no replica gets it any more */
    /* Under the lock of all */
    struct held *next;
    unsigned users;
    msec_t unused_ms;
    bool served_local; /* a replica that is not a standby node has used it */
};

struct helds;
struct helds *helds_open(struct repl *r); /* removes what an earlier life left */
void helds_close(struct helds *all);      /* and removes all. Nobody uses one */

/*
 * The checkpoint that the replica knows, else a young one, else a new one; never one before the position `least`.
 * ERR_INVALID: the data cannot be copied by files; ERR_NO_SPACE: the disk is nearly full. Every get needs a put.
 */
enum err held_get(struct helds *all, const struct copy_place *known, lsn_t least, struct held **out) WARN_UNUSED;
void held_put(struct helds *all, struct held *h, bool by_standby);
/* Drops what is unused for too long, of another history, or in the way on a full disk. */
void helds_tick(struct helds *all, msec_t now_ms);
void helds_figures(struct helds *all, size_t *count, uint64_t *bytes);

#endif
