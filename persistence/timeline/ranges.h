/*
 * ranges.h - the times that can be restored for one owner, and the gaps between them. It asks the same code as a restore does.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_RANGES_H
#define CAIRN_PERSISTENCE_TIMELINE_RANGES_H

#include "persistence/timeline/sources.h"

struct range {
    msec_t from_ms, to_ms; /* both included */
    char *gap;             /* NULL: every moment of it can be restored. Otherwise why none can */
    enum sources_failure failure;
};

/* They follow each other without a hole, from the oldest backup to the last thing that is known of the owner. */
struct ranges {
    struct range *all;
    size_t count;
};

void ranges_find(const struct catalog *c, size_t owner, struct ranges *out);

/* The same for the question whether every master of a cluster has archived a time, whether or not a backup leads there. */
void ranges_find_archived(const struct catalog *c, size_t owner, struct ranges *out);

void ranges_free(struct ranges *r);

#endif
