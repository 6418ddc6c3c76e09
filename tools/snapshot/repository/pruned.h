/*
 * pruned.h - the record of what prune has deleted from a folder, by which push --delete tells pruned files from lost ones.
 *
 * The file `pruned` holds only names, so it is not encrypted. Earlier versions ignore it. Its lines are in the order of deletion:
 *
 *   cairn-pruned 1
 *   snapshots/<name>       this backup
 *   log/<run>/<segment>    this segment and all earlier ones of its run
 *   sum <16 hex>           XXH3 of all lines before
 *
 * A missing or damaged record counts as empty. That is safe, because push --delete then deletes less.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_REPOSITORY_PRUNED_H
#define CAIRN_TOOLS_SNAPSHOT_REPOSITORY_PRUNED_H

#include "base/buf.h"
#include "base/err.h"

enum { PRUNED_BYTES_MAX = 4 << 20 }; /* the oldest lines are dropped beyond this size */

struct pruned {
    const char *folder; /* borrowed; NULL: the record is not saved */
    struct buf lines;   /* without the sum */
    bool changed;
};

/* Both initialize *out, also if they fail. pruned_parse returns false for a damaged text. */
enum err pruned_load(const char *folder, struct pruned *out) WARN_UNUSED;
bool pruned_parse(struct slice text, struct pruned *out);
void pruned_fini(struct pruned *p);

/* `name` is that of a manifest or a segment, relative to the repository. */
bool pruned_has(const struct pruned *p, const char *name);
void pruned_add(struct pruned *p, const char *name);
void pruned_remove(struct pruned *p, const char *name);

enum err pruned_save(struct pruned *p) WARN_UNUSED;

/* Call this before deleting. A full disk is no error here, because only the deletion makes room: pruned_save must follow it. */
enum err pruned_save_if_room(struct pruned *p) WARN_UNUSED;

#endif
