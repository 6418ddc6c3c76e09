/*
 * pool.h - threads that may wait: for the disk, for a slot's lock, or for a long command to end.
 *
 * Slow jobs (KEYS, SAVE) get at most half of the threads, so that cold reads always find one. What waits for other nodes (a target of a
 * migration for a majority, for its replicas) is long: it gets a thread beside these, and is in nobody's way.
 *
 * Jobs that only need a block of the disk run in groups: one thread starts the reads of all and then waits for them. Few threads do that,
 * so that groups grow with the load. A thread for each read would sleep and wake once for each.
 */
#ifndef CAIRN_SERVER_RUN_POOL_H
#define CAIRN_SERVER_RUN_POOL_H

#include <stddef.h>

#include "base/err.h"

struct pool;
struct node;
struct executor;

/* Embedded in what the job is about; owned by the submitter until run returns, and run may free it. */
struct pool_job {
    void (*run)(struct pool_job *job, struct executor *x);
    struct pool_job *next; /* the pool's; while a group of POOL_READ runs, its next job or NULL */
};

enum { POOL_THREADS_MIN = 2, POOL_THREADS_MAX = 128, POOL_LONG_MAX = 64, POOL_GROUP_MAX = 32 };
enum pool_kind {
    POOL_READ, /* all have the same `run`, which is called once for a group, with its first job */
    POOL_MEDIUM, /* this and the next: requests that were deferred for a permit, which get few threads (engine/set/txn/permit.h) */
    POOL_LARGE,
    POOL_QUICK,
    POOL_SLOW,
    POOL_LONG, /* at most POOL_LONG_MAX at once */
    POOL_KINDS,
};
enum err pool_new(struct node *n, size_t threads, struct pool **out) WARN_UNUSED;

/* Any thread. */
void pool_submit(struct pool *p, struct pool_job *job, enum pool_kind kind);

/* Jobs of POOL_READ may wait until this is called, so that those of one turn of a worker form one group. */
void pool_start_reads(struct pool *p);

/* Runs what was submitted, then ends the threads. Accepts NULL. */
void pool_free(struct pool *p);

struct pool_figures {
    size_t threads, queued, running; /* threads: those for long jobs are not counted */
    unsigned long long done;
};
void pool_figures(struct pool *p, struct pool_figures *out);

#endif
