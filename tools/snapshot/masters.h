/*
 * masters.h - a cluster on its way from a backup to a moment: which masters there were, and how far all their logs reach.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_MASTERS_H
#define CAIRN_TOOLS_SNAPSHOT_MASTERS_H

#include "tools/snapshot/until.h"

#define MASTERS_ROW(flag) \
    {"--added-masters", NULL, OPTION_FLAG, flag, NULL, "with --until: also the keys of masters that joined the cluster after the backup"}

/*
 * Looks in the archive for masters that the backup lacks and that had keys by the moment. With `added` they become nodes of the manifest;
 * without it they cause a warning. Then "latest" becomes the last moment that every node has archived.
 */
enum err masters_settle(const struct repository *r, bool added, struct until *u, struct manifest *m) WARN_UNUSED;

#endif
