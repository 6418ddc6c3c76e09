/*
 * prune_plan.h - lets an interrupted prune --all go on. The owner's name means nothing then, or has passed to another owner.
 *
 * The file `deleting-<XXH3 of the name>` exists from before the first deletion until after the last. It holds only names, so it is not
 * encrypted. Earlier versions ignore it. It is empty if the disk was full, and otherwise has these lines:
 *
 *   cairn-deleting 1
 *   snapshots/<name>    for each backup of the owner
 *   log/<run>           for each of its runs
 *   no backup stays     if no other owner had one
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_MAINTAIN_PRUNE_PLAN_H
#define CAIRN_TOOLS_SNAPSHOT_MAINTAIN_PRUNE_PLAN_H

#include "persistence/timeline/catalog.h"

struct prune_plan {
    bool exists;
    struct buf text; /* the caller frees it, also after a failure */
};

enum err prune_plan_read(const struct catalog *c, const char *name, struct prune_plan *out) WARN_UNUSED;

bool prune_plan_has_backup(const struct prune_plan *p, const char *backup);
bool prune_plan_keeps_no_backup(const struct prune_plan *p);

/* Takes the next run from what is left of a plan's text. False: there is none. */
bool prune_plan_next_run(struct slice *rest, char out[ARCHIVE_NAME_BYTES + 1]);

/* With CATALOG_NONE as the owner it writes the empty file, which needs no space. */
enum err prune_plan_write(const struct catalog *c, size_t owner, const char *name) WARN_UNUSED;

/* OK if there is none. */
enum err prune_plan_remove(const struct catalog *c, const char *name) WARN_UNUSED;

#endif
