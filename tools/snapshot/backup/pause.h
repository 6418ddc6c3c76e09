/*
 * pause.h - pauses the writes of all masters for a moment, without ending a pause that somebody else has asked for.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_BACKUP_PAUSE_H
#define CAIRN_TOOLS_SNAPSHOT_BACKUP_PAUSE_H

#include "tools/snapshot/client/link.h"

/*
 * OK: `work` has run from its start to its end while none of the masters accepted a write. It may be called more than once. *paused_us is
 * how long writes waited in all. After an error the links are of no further use.
 */
enum err pause_during(struct link **masters, size_t count, int64_t *paused_us, enum err (*work)(void *context), void *context) WARN_UNUSED;

#endif
