/*
 * idle_notice.h - lets a replica know that it has every write of a master whose process has died.
 *
 * A master that is idle or stopping tells the replica so. From then on, the connection ends in order only if no write has been acknowledged
 * since: before the next change reaches the log, the socket is set to be reset when it is closed, which the kernel also does for a killed
 * process. That setting is undone once the kernel has the message that revokes the notice. No reply waits for any of this.
 *
 *            all is sent,                 a change is about              the revocation is
 *            and 10 ms pass               to be written                  pushed
 *     BUSY ---------------------> TOLD ----------------------> BROKEN ---------------------> REVOKED
 *       ^                                                                                       |
 *       +------------------------------- the kernel has the revocation -------------------------+
 *
 * Threads: the feed thread of the local audience, unless noted. replica/last_writes.h has the replica's side.
 */
#ifndef CAIRN_SERVER_REPLICATION_MASTER_IDLE_NOTICE_H
#define CAIRN_SERVER_REPLICATION_MASTER_IDLE_NOTICE_H

#include "base/buf.h"
#include "base/types.h"

struct idle_notices;
struct repl;
struct replica;

/* For the main thread, while no feed thread runs. */
struct idle_notices *idle_notices_new(struct repl *r);
void idle_notices_free(struct idle_notices *all);

/*
 * Call this between two frames, with a chunk that will be pushed next. It appends the notice or its revocation if one is due, and returns
 * the milliseconds after which it needs another call.
 */
msec_t idle_notice_review(struct idle_notices *all, struct replica *p, struct buf *chunk);

/* Counts the bytes that have been pushed to the replica. */
void idle_notice_count(struct replica *p, size_t bytes);

/* The replica has gone. Unless the server is stopping, more writes may follow, so a notice that still stands ends with a reset. */
void idle_notice_end(struct idle_notices *all, struct replica *p);

#endif
