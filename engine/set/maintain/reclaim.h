/*
 * reclaim.h - gives the disk space of deleted data back: by itself when enough has been deleted, or when an operator asks (COMPACT).
 *
 * Any thread may call these functions. They do not wait: a background thread does the work.
 */
#ifndef CAIRN_ENGINE_SET_MAINTAIN_RECLAIM_H
#define CAIRN_ENGINE_SET_MAINTAIN_RECLAIM_H

#include <stdint.h>

struct set;

/* Compacts all databases. It takes the place of an automatic compaction. False: a requested one is running already. */
bool set_compact_start(struct set *s);

/* The running compaction ends after its present step. False: none is running. */
bool set_compact_cancel(struct set *s);

enum compact_result { COMPACT_NONE, COMPACT_OK, COMPACT_CANCELLED, COMPACT_FAILED };

struct compact_figures {
    bool running, requested;  /* requested: by set_compact_start */
    unsigned percent;         /* of the running or the last one */
    uint64_t freed_bytes;     /* the same: by how much the files have shrunk */
    uint64_t count;           /* that have ended since the start */
    enum compact_result last; /* of the last one that ended */
};
void set_compact_figures(struct set *s, struct compact_figures *out);

#endif
