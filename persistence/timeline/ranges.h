/*
 * ranges.h - the times that can be restored for one owner, and the gaps between them.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_RANGES_H
#define CAIRN_PERSISTENCE_TIMELINE_RANGES_H

#include "persistence/timeline/verdict.h"

struct range {
    msec_t from_ms, to_ms; /* both included */
    char *gap;             /* NULL: every moment of it can be restored. Otherwise why none can */
    enum lack lack;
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

/*
 * Whether the latest writes of an owner can be restored, apart from those that masters have yet to archive. ERR_NOT_FOUND,
 * with the reason: they cannot.
 */
enum err ranges_check_present(const struct catalog *c, size_t owner) WARN_UNUSED;

/*
 * The same for a running master, which gives the successor of another one a few seconds to show up in the archive. *settled is false
 * meanwhile, and while a second master of a shard may still be running, so that the caller asks again soon.
 */
enum err ranges_check_running(const struct catalog *c, size_t owner, bool *settled) WARN_UNUSED;

/* The moments at which the verdict may change, ascending. The last one follows all that is known of the owner. The caller frees them. */
size_t ranges_moments(const struct catalog *c, size_t owner, msec_t **out);

#endif
