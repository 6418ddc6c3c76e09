/*
 * reclaim_saved.h - remembers across a restart how much deleted data waits for a compaction.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_RECLAIM_SAVED_H
#define CAIRN_ENGINE_SET_WRITER_RECLAIM_SAVED_H

#include "engine/set/writer/writer.h"

enum { RECLAIM_BYTES_MIN = 4 << 20 }; /* less deleted data is not worth a compaction */

/* With `pass` or a slot held: writes the counts to the store; and the same after marking slots that were deleted as a range of rows. */
void reclaim_save(struct set *s, struct space *space);
void reclaim_owe(struct set *s, struct space *space, slot_t first, slot_t last);

/* These take `pass`: reads the saved counts, which are zero if there are none; and clears the marks of a compaction that has ended. */
void reclaim_load(struct set *s, struct space *space, uint64_t counts[COMPACTION_RANGES]);
void reclaim_settle(struct set *s, const struct compaction *done);

#endif
