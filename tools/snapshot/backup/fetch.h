/*
 * fetch.h - the files of one node's snapshot into the repository, but for those that are there.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_BACKUP_FETCH_H
#define CAIRN_TOOLS_SNAPSHOT_BACKUP_FETCH_H

#include "tools/snapshot/client/link.h"
#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/repository/repository.h"

struct fetch {
    struct repository *repository;
    struct progress progress;
    uint64_t copied, copied_bytes, there, there_bytes;
    enum err (*between)(void *context); /* after each file that was copied */
    void *context;
};

/* Asks for the list, which fills the node's position, databases and files, without their sums. */
enum err fetch_list(struct link *l, bool allow_uncommitted, struct manifest_node *n) WARN_UNUSED;

/* How much of it the repository lacks. */
uint64_t fetch_missing(const struct fetch *f, const struct manifest_node *n);

/* Copies what is missing; sums are filled in. What was copied before a failure stays, for the next backup. */
enum err fetch_files(struct fetch *f, struct link *l, struct manifest_node *n) WARN_UNUSED;

#endif
