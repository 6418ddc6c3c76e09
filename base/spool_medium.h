/*
 * spool_medium.h - bounds the sum of buffers that are too small for a file of their own, but of which there may be thousands.
 *
 * A buffer is medium if it is marked as numerous (buf.h) and has between SPOOL_MEDIUM_BYTES and SPOOL_LARGE_BYTES. All of them share one
 * budget of memory. A buffer that would exceed it gets a block of a slab, which is a file of the spool that holds blocks of one size.
 * Any thread may call anything.
 */
#ifndef CAIRN_BASE_SPOOL_MEDIUM_H
#define CAIRN_BASE_SPOOL_MEDIUM_H

#include "base/buf.h"

enum { SPOOL_MEDIUM_BYTES = 4 << 10 };

void spool_medium_set_budget(uint64_t bytes);

/* Whether more than half of the budget is in use. */
bool spool_medium_is_crowded(void);

struct spool_medium_figures {
    uint64_t memory_bytes; /* of medium buffers that are in memory */
    uint64_t spooled;      /* buffers that were moved to a slab since the start */
};
struct spool_medium_figures spool_medium_figures(void);

/* For buf.c: gives a buffer a capacity of at least `need`, or `wanted` if it stays in memory; releases a medium one. */
void spool_medium_grow(struct buf *b, size_t need, size_t wanted);
void spool_medium_release(struct buf *b);

#endif
