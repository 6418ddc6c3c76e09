/*
 * syncer.h - the thread that waits for the log, so that workers and the cluster bus do not have to.
 *
 * Output that depends on a log position is held until that position is safe: written to the kernel, or with `appendfsync always` synced.
 * Connections keep their own marks (conn_held.c) and ask this thread only to get on with the log. Other outputs wait in its queue.
 */
#ifndef CAIRN_SERVER_NET_SYNCER_H
#define CAIRN_SERVER_NET_SYNCER_H

#include <stdbool.h>
#include <stddef.h>

#include "base/types.h"

struct node;
struct syncer;
struct worker_shared;

/* workers: `count` of them, borrowed until syncer_stop. */
struct syncer *syncer_start(struct node *n, struct worker_shared *const *workers, size_t count);
void syncer_stop(struct syncer *s); /* when no client is left; releases what is held */
void syncer_free(struct syncer *s); /* accepts NULL */

/* The position through which output may leave now. It never waits. */
lsn_t syncer_safe(struct node *n);

/* Asks for the log's present end to be made safe. The worker is woken when that is done, and perhaps before. */
void syncer_ask(struct syncer *s, size_t worker);
/* Whether a round has ended since this worker last asked and looked. */
bool syncer_answered(struct syncer *s, size_t worker);

/* Something that may happen only once the log is safe through its present end, and after all that was held before it. */
struct syncer_held {
    struct syncer_held *next;
    void (*release)(struct syncer_held *held); /* on any thread; takes leaf locks only, and may free it */
};
void syncer_hold(struct node *n, struct syncer_held *held);
bool syncer_holds_any(struct node *n);

#endif
