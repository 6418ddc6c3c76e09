/*
 * compaction.h - removes deleted and overwritten rows from the files of a family, a few files at a time.
 *
 * RocksDB compacts only when new data makes a level too large, so a store that shrinks would keep its size. Memtables are left alone: the
 * caller flushes them first. A struct compaction has one user.
 */
#ifndef CAIRN_ENGINE_STORE_COMPACTION_H
#define CAIRN_ENGINE_STORE_COMPACTION_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"

struct store;

enum { COMPACTION_RANGES = 128, COMPACTION_RANGE_SLOTS = SLOTS / COMPACTION_RANGES };

struct compaction {
    unsigned uid;                   /* of the family */
    bool wanted[COMPACTION_RANGES]; /* the files that have rows of these ranges of slots are compacted */
    unsigned first_slot, end_slot;  /* and those that have rows of the slots from the first to before the end */
    uint64_t step_bytes;            /* about so much is read in a step below level 0; 0: 128 MB */

    /* Where it is; all zero at first */
    bool done;
    int64_t freed_bytes; /* by how much the last step made the family's files smaller */
    int level;
    struct buf after; /* the last row of the last file of that level that is done; empty: none is */
    struct buf cut;   /* the last row of the last file of that level that was cut into pieces */
};

/*
 * Compacts the next files and waits for it. ERR_AGAIN: RocksDB is compacting these files itself, so try again later. ERR_NO_SPACE: the
 * disk has no room for the new files, and nothing was begun.
 */
enum err compaction_step(struct store *s, struct compaction *c) WARN_UNUSED;

/* About how many bytes of files the remaining steps will read. */
uint64_t compaction_bytes_left(struct store *s, const struct compaction *c);
void compaction_fini(struct compaction *c);

/* How many rows the files of a family have, and how many deletions. This may read the end of each file. */
struct compaction_rows {
    uint64_t rows, deletions;
};
struct compaction_rows compaction_count_rows(struct store *s, unsigned uid);

#endif
