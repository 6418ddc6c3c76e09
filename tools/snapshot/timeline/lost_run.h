/*
 * lost_run.h - finds archived log that the catalog does not show, because the text of its run (log/<run>.run) is missing.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_LOST_RUN_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_LOST_RUN_H

#include "persistence/timeline/catalog.h"
#include "tools/snapshot/repository/repository.h"

/*
 * ERR_CORRUPT: such a run has changes that are newer than its owner's last backup, so the archive seems to end earlier than it does.
 * With CATALOG_NONE, all runs are checked, including those whose owner is not known.
 */
enum err lost_run_check(const struct repository *r, const struct catalog *c, size_t owner) WARN_UNUSED;

#endif
