/*
 * copy_fork.h - keeps push and pull from mixing two histories.
 *
 * A machine that is rolled back, together with its repository, archives other writes under the names and positions of the undone ones. The
 * names and sizes of the segments may be the same on both sides, so only their content shows that.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_MAINTAIN_COPY_FORK_H
#define CAIRN_TOOLS_SNAPSHOT_MAINTAIN_COPY_FORK_H

#include "tools/snapshot/maintain/copy_check.h"

/*
 * ERR_CORRUPT: the two sides have different writes in the same run, or only the key could show that they do not. The texts of the runs
 * must have been read, in sides->runs and in sides->to.
 */
enum err copy_fork_check(const struct copy_sides *sides, const struct listing *folder, const struct listing *bucket) WARN_UNUSED;

#endif
