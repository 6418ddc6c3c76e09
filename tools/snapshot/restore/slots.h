/*
 * slots.h - whole slots of one server put into an empty one or an empty cluster, as rows: several times as fast as key by key.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_SLOTS_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_SLOTS_H

#include "tools/snapshot/restore/keys.h"

/*
 * Copies what it can of database db, which both connections have selected. left: in, the slots that are wanted; out, those that are
 * still to be copied key by key: a node that knows no rows, a slot that is too large for a frame, or one that is not empty any more.
 */
enum err slots_copy(const struct keys_copy *c, uint64_t db, bool left[SLOTS]) WARN_UNUSED;

#endif
