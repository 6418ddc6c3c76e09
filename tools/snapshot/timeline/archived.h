/*
 * archived.h - the log of masters in a repository (persistence/archive.h): verified and pruned.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_ARCHIVED_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_ARCHIVED_H

#include "persistence/timeline/catalog.h"
#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/repository/pruned.h"
#include "tools/snapshot/repository/repository.h"

/* Whether the run with that folder is in the catalog. */
bool archived_is_in_catalog(const struct catalog *c, const char *path);

/* Reads all frames of a run. */
enum err archived_verify(const struct catalog *c, const struct catalog_run *run, struct progress *progress) WARN_UNUSED;

/* Deletes what no restore from the backups that stay can need. */
struct archived_pruned {
    const struct repository *repository;
    const bool *chosen;     /* by backup of the catalog: a rule keeps it */
    const bool *stays;      /* the same, and those that stay as the base of a master which a chosen backup lacks */
    const bool *needs_base; /* by root history (catalog_root): it is such a master, so its log is kept from that base on */
    size_t only;            /* an owner; CATALOG_NONE: all */
    bool all;               /* that owner's whole log goes */
    bool dry_run;           /* only count */
    struct pruned *record;
    uint64_t files, bytes;
};
enum err archived_prune(const struct catalog *c, struct archived_pruned *io) WARN_UNUSED;

/* Deletes what is left of the run with that name. It need not be in the catalog any more. It stays if it has a backup that stays. */
enum err archived_remove(const struct catalog *c, const char *run, struct archived_pruned *io) WARN_UNUSED;

#endif
