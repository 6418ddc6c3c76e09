/*
 * copy_check.h - keeps push and pull from spreading damage of the source to the destination, which may have the only good copy.
 *
 * The key of an encrypted repository is optional. Without it, the checks rely on names, sizes and the headers of the files.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_MAINTAIN_COPY_CHECK_H
#define CAIRN_TOOLS_SNAPSHOT_MAINTAIN_COPY_CHECK_H

#include "persistence/archive.h"
#include "tools/snapshot/maintain/listing.h"
#include "tools/snapshot/repository/repository.h"

struct copy_sides {
    const struct listing *from, *to; /* `to` was listed before anything was copied */
    const struct listing *runs;      /* the listing of the source that has the texts of its runs */
    const struct repository *folder; /* the local side */
    bool opaque;                     /* encrypted, and no key was named */
};

/* Appends the readable content of an object other than a segment. ERR_INVALID: the sides are opaque. ERR_CORRUPT: it was altered. */
enum err copy_decrypt(const struct copy_sides *sides, const struct object *o, struct slice stored, struct buf *out) WARN_UNUSED;

/* Parses o->text of a run, with the errors of copy_decrypt and archive_parse. */
enum err copy_parse_run(const struct copy_sides *sides, const struct object *o, struct archive_run *out) WARN_UNUSED;

/*
 * Why a manifest, or the text, history or notes of a run, must not be copied with this content. NULL: it may be. The objects of all
 * earlier kinds must have been copied or refused.
 */
const char *copy_objection(const struct copy_sides *sides, const struct object *o, struct slice content);

/*
 * For push. ERR_CORRUPT: the folder lacks an object of the bucket that prune has not deleted. With `assume_pruned`, it is enough that prune
 * could have deleted it.
 */
enum err copy_check_losses(const struct copy_sides *sides, bool assume_pruned) WARN_UNUSED;

/* Whether the destination has an object of that kind which the source lacks. */
bool copy_has_surplus(const struct copy_sides *sides, enum kind kind);

#endif
