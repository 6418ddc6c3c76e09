/*
 * syncer.h - the thread that waits for the log, so that workers and the cluster bus do not have to.
 *
 * Output that depends on a log position is held until that position is safe: written to the kernel, with `appendfsync always` synced,
 * and in a synchronous shard committed (server/node/commit_gate.h). Connections keep their own marks (conn_held.c) and ask this thread
 * only to get on with the log. Other outputs wait in its queue.
 */
#ifndef CAIRN_SERVER_NET_SYNCER_H
#define CAIRN_SERVER_NET_SYNCER_H

#include <stddef.h>

#include "base/slice.h"
#include "base/types.h"
#include "server/node/commit_gate.h"

struct node;
struct syncer;
struct worker_shared;

/* workers: `count` of them, borrowed until syncer_stop. */
struct syncer *syncer_start(struct node *n, struct worker_shared *const *workers, size_t count);
void syncer_stop(struct syncer *s); /* when no client is left; releases what is safe, and drops the rest */
void syncer_free(struct syncer *s); /* accepts NULL */

/* Called once by each worker's thread. It promises to call syncer_answered after all of its work, before it sleeps. */
void syncer_enter(const struct worker_shared *worker);

/*
 * Asks for the log's present end to be made safe. `position` is the least one that the worker's output waits for, judged by `seen`. The
 * worker is woken when that output has a new verdict, and perhaps before.
 */
void syncer_ask(struct syncer *s, size_t worker, lsn_t position, const struct commit_view *seen);
/* Whether this worker has been woken since it last asked and looked. */
bool syncer_answered(struct syncer *s, size_t worker);

/*
 * Holds a copy of a message until the log is safe through its present end, and all earlier ones have left. `send` then runs on the syncer's
 * thread, and may take leaf locks only. The message is dropped if the term ends first, or too much is held.
 */
typedef void syncer_send(struct node *n, struct slice channel, struct slice text);
void syncer_hold(struct node *n, struct slice channel, struct slice text, syncer_send *send);

/* False: such an output may leave at once. logged: it comes from a transaction that has written to the log. */
bool syncer_must_hold(struct node *n, bool logged);

#endif
