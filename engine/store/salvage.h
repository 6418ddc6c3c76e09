/*
 * salvage.h - what the damaged blocks of the store hold, and rewriting the damaged files without them.
 *
 *     TRY(salvage_begin(s, &v));          finds the blocks
 *     ... the caller deletes every key that depends on a row in one of the gaps, and flushes ...
 *     salvage_accept();                   all reads now pass over the blocks
 *     TRY(salvage_rewrite(s));            the damaged files leave the store
 *     salvage_end(&v);
 *
 * The deletions must come first. Without its block, an older version of a row in another file would be the newest one again.
 * Threads: one salvage at a time in a process, on a thread that may wait.
 */
#ifndef CAIRN_ENGINE_STORE_SALVAGE_H
#define CAIRN_ENGINE_STORE_SALVAGE_H

#include "base/buf.h"
#include "base/err.h"

struct store;

/* A range of a family's rows that includes all rows of one or more damaged blocks. Both bounds belong to it. */
struct salvage_gap {
    struct salvage_gap *next;
    unsigned uid;
    struct buf first, last;
    struct buf keys; /* row keys that were made out in the blocks, some perhaps wrongly: size u32, bytes; size u32, bytes ... */
};

/* Whether a row that begins with these bytes can lie in the gap. */
bool salvage_gap_has_prefix(const struct salvage_gap *gap, struct slice prefix);

struct salvage {
    struct salvage_gap *gaps;
    size_t blocks;
};

/* Reads the damaged files, and empties the block cache so that reads agree with the disk. */
void salvage_begin(struct store *s, struct salvage *out);
void salvage_end(struct salvage *v);

/* While on, the reads of this thread pass over the damaged blocks. Returns the setting before. */
bool salvage_skip_damage(bool on);

void salvage_accept(void);

/* ERR_CORRUPT, ERR_IO: a file cannot be rewritten, because it is damaged outside its data blocks or the disk refuses to read it. */
enum err salvage_rewrite(struct store *s) WARN_UNUSED;

#endif
