/*
 * replay.h - writes the archived frames that lead to a moment as one more segment of a restored log.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_REPLAY_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_REPLAY_H

#include "persistence/timeline/sources.h"

/*
 * Continues the restored log in `dir`. If the source's slots are not known, slots that get keys on the way are added to `slots`; if that is
 * NULL, they are an error.
 */
enum err replay_write(const struct source *s, const char *dir, bool *slots) WARN_UNUSED;

#endif
