/*
 * spool_queue.h - a first-in, first-out queue of records whose backlog moves to temporary files.
 *
 * The records lie in chunks, which are medium buffers (spool_medium.h). A record is contiguous, and keeps its address until it is removed.
 * The queue does not remember where a record ends. A zeroed queue is empty, and may be moved by assignment. It has no lock.
 */
#ifndef CAIRN_BASE_SPOOL_QUEUE_H
#define CAIRN_BASE_SPOOL_QUEUE_H

#include "base/slice.h"

struct spool_queue {
    struct spool_chunk *first, *last;
    size_t bytes; /* of all records */
};

/* Leaves an empty queue. */
void spool_queue_fini(struct spool_queue *q);

/* Appends a record of `size` bytes, at least one, and returns it for the caller to fill. */
void *spool_queue_push(struct spool_queue *q, size_t size);

/* The oldest record and those that follow it in its chunk. The data is NULL if the queue is empty. */
struct slice spool_queue_front(const struct spool_queue *q);

/* Removes the first `size` bytes of what spool_queue_front has returned. */
void spool_queue_pop(struct spool_queue *q, size_t size);

/* Records may begin with a struct if all their sizes are rounded with this function. */
static inline size_t spool_queue_aligned(size_t size)
{
    return (size + 7) & ~(size_t)7;
}

#endif
