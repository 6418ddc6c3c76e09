/*
 * repair_revived.h - deletes the rows that would do harm if a repair brought back their older versions. Private to the working set.
 *
 * repair.c deletes the keys whose records or elements lie in a damaged block. A key that survives may still have other rows there:
 *
 * (1) The deletion of a garbage row that guarded its elements while they were written (early.c). If that row came back, the next start
 *     would remove the elements.
 * (2) Nodes of its rank counts. Older nodes would give wrong ranks, so the root is deleted, and the next query has the counts rebuilt.
 */
#ifndef CAIRN_ENGINE_SET_MAINTAIN_REPAIR_REVIVED_H
#define CAIRN_ENGINE_SET_MAINTAIN_REPAIR_REVIVED_H

#include "engine/set/txn/internal.h"
#include "engine/store/salvage.h"

/* For one slot of the gap. The world is stopped, nothing is dirty, and this thread's reads pass over the damaged blocks. */
enum err repair_revived_delete(struct set *s, struct space *space, slot_t slot, const struct salvage_gap *gap) WARN_UNUSED;

#endif
