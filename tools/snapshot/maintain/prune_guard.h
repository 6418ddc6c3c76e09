/*
 * prune_guard.h - keeps prune --all from deleting more than the operator meant. A name changes its meaning when two owners become one, and
 * when one of two related owners is deleted. And an owner's backup may be all that its successor can be restored from.
 *
 * The file `deleted/<XXH3 of the name>` in the repository lists the replication IDs of the owners that stayed when that name was deleted,
 * one on each line. It holds only IDs, so it is not encrypted. Earlier versions ignore it. On a full disk it can only be written
 * after the deletion, and an empty plan (prune_plan.h) stands in for it until then.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_MAINTAIN_PRUNE_GUARD_H
#define CAIRN_TOOLS_SNAPSHOT_MAINTAIN_PRUNE_GUARD_H

#include "persistence/timeline/catalog.h"

/* ERR_INVALID: `name`, which now means this owner, may have been meant for another one or a part of it, or a successor needs it. */
enum err prune_guard_check(const struct catalog *c, size_t owner, const char *name) WARN_UNUSED;

/* Call these before and after the deletion. They record it under `name` and under the owner's id, and keep its plan meanwhile. */
enum err prune_guard_begin(const struct catalog *c, size_t owner, const char *name) WARN_UNUSED;
enum err prune_guard_finish(const struct catalog *c, size_t owner, const char *name) WARN_UNUSED;

#endif
