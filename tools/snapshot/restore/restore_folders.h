/*
 * restore_folders.h - a plan as data folders: of a single server, of one node of a cluster, or of all its masters and replicas.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_RESTORE_FOLDERS_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_RESTORE_FOLDERS_H

#include "tools/snapshot/restore/rejoin.h"
#include "tools/snapshot/timeline/plan.h"

struct restore_folders {
    const struct repository *repository;
    const struct plan *plan;
    const char *dir;
    size_t node;           /* 1 to N; 0: all. If there are several, each gets a folder in `dir` */
    const char *addresses; /* as in layout.h */
    size_t replicas;
    uint64_t rate_max;
    const struct rejoin *rejoin; /* what the running cluster has said; NULL: it was not asked */
};

/* Prints how each node is started. After a failure none of the folders holds data. */
enum err restore_folders(const struct restore_folders *f) WARN_UNUSED;

#endif
