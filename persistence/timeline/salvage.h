/*
 * salvage.h - completes the sources of an incomplete moment: each slot that lacks something goes back to its last complete moment.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_SALVAGE_H
#define CAIRN_PERSISTENCE_TIMELINE_SALVAGE_H

#include "persistence/timeline/verdict.h"

struct salvage {
    struct sources sources; /* the caller frees them */
    msec_t as_of_ms[SLOTS]; /* the moment that each slot has. At worst it is that of the backup */
    bool splits_shard;      /* the slots of one shard have several moments, and therefore several sources */
};

/* The question is about a time and all nodes. ERR_NOT_FOUND: the backup is another owner's, and no moment of this one is complete. */
enum err salvage_find(const struct catalog *c, size_t owner, const struct question *q, struct salvage *out) WARN_UNUSED;

#endif
