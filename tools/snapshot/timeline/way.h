/*
 * way.h - the archived runs that lead from a node of a backup to a moment, and their frames as one more segment of the restored log.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_WAY_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_WAY_H

#include "tools/snapshot/timeline/sources.h"

/* Reads no frames. ERR_NOT_FOUND: the archive does not reach the moment; *gap: because a part in between is missing. */
enum err way_check(const struct source *s, bool *gap) WARN_UNUSED;

/*
 * Continues the restored log in `dir`. If the source's slots are not known, slots that get keys on the way are added to `slots`; if that is
 * NULL, they are an error.
 */
enum err way_write(const struct source *s, const char *dir, bool *slots) WARN_UNUSED;

#endif
