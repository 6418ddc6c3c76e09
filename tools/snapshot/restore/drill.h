/*
 * drill.h - verify --restore: restores into a scratch folder, starts a server on it and reads all the data.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_DRILL_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_DRILL_H

#include "tools/snapshot/timeline/plan.h"

struct drill {
    const struct repository *repository;
    const char *program; /* as in helper.h */
    const char *scratch; /* the folder in which the nodes are restored, one at a time; NULL: TMPDIR */
};

/* Prints a line for each node. It leaves nothing behind. */
enum err drill_run(const struct drill *d, const struct plan_options *what) WARN_UNUSED;

#endif
