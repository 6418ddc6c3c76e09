/*
 * rank_tree.h - counts on disk that give the ranks of a sorted set in logarithmic time.
 *
 * The rows S of a set are divided into runs of at most RANK_RUN_MAX neighbours. A B-tree of rows T (engine/key/rank_node.h) has the first
 * position and the number of members of each run. A rank is the sum of the counts left of the way down, plus a walk inside one run.
 *
 * (1) The tree describes the rows in the store, not the members in memory. It changes in the same batch or file as they do, so commands
 *     do not maintain it, and it needs nothing in the log.
 * (2) If the root exists, the tree is exact. A set may have no tree: it is small, or older than format 5, or its tree could not be read.
 * (3) While a tree is built for existing rows, its last run may have any length.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_RANK_TREE_H
#define CAIRN_ENGINE_SET_WRITER_RANK_TREE_H

#include "engine/key/rank_node.h"
#include "engine/set/object/elements.h"
#include "engine/store/store.h"

enum {
    RANK_RUN_MAX = 256,
    RANK_TREE_MEMBERS_MIN = 1024, /* a larger set gets a tree */
    RANK_PREFIX_BYTES = 11,       /* of a row S's key, before the position */
};

/* Where the rows of a sorted set are. */
struct rank_tree {
    struct store *store;
    struct family *family;
    slot_t slot;
    uint64_t id;
    enum store_tier tier;
};

/* A row S that comes or goes. */
struct rank_change {
    uint64_t score;     /* row_sortable */
    const char *tagged; /* the address of its element, plus 1 if the row goes: millions of these are sorted */
};

static inline struct rank_change rank_change_of(uint64_t score, const struct element *el, bool goes)
{
    return (struct rank_change){score, (const char *)el + goes};
}

static inline bool rank_change_goes(const struct rank_change *c)
{
    return ((uintptr_t)c->tagged & 1) != 0;
}

static inline const struct element *rank_change_element(const struct rank_change *c)
{
    return (const struct element *)(const void *)(c->tagged - rank_change_goes(c));
}

/* ---- rank_tree.c ---- */

/*
 * Appends to `rows` the rows T that must land together with these changes, which are in the order of the set. All earlier changes must
 * have landed. `members`: about how many the set has afterwards. If the tree cannot be read, the rows remove it.
 */
void rank_tree_change(const struct rank_tree *tree, const struct rank_change *changes, size_t count, uint64_t members, struct buf *rows);

/* The same for the changed members of `e`. */
void rank_tree_follow(const struct rank_tree *tree, const struct elements *e, uint64_t members, struct buf *rows);

/* One step of building the tree of a set that has exactly `members` rows: divides up to `most` of them. *done: none is left. */
enum err rank_tree_build(const struct rank_tree *tree, uint64_t members, uint64_t most, struct buf *rows, bool *done) WARN_UNUSED;

/* Takes the next of such rows, which ascend for one tree. An empty value is a deletion. False at the end. */
bool rank_rows_next(struct slice *rows, struct slice *key, struct slice *value);
void rank_rows_batch(struct slice rows, struct family *family, struct batch *batch);

/* ---- rank_find.c ---- */

/* Reads a node, which borrows from *pin. The caller frees that in any case. ERR_NOT_FOUND, ERR_COLD, ERR_CORRUPT. */
enum err rank_tree_node(const struct rank_tree *tree, uint64_t number, struct store_value *pin, struct rank_node *out) WARN_UNUSED;

/* Opens a walk over the rows S at a position. */
enum err rank_tree_rows(const struct rank_tree *tree, struct slice from, struct cursor **out) WARN_UNUSED;

static inline struct slice rank_position(struct slice row_key)
{
    return slice_of(row_key.data + RANK_PREFIX_BYTES, row_key.size - RANK_PREFIX_BYTES);
}

/*
 * For a set whose `members` are all in the store: how many lie before a position, and a walk that stands on the member of a rank.
 * ERR_NOT_FOUND: there is no tree, or it is not built that far.
 */
enum err rank_tree_below(const struct rank_tree *tree, uint64_t members, struct slice position, uint64_t *below) WARN_UNUSED;
enum err rank_tree_select(const struct rank_tree *tree, uint64_t members, uint64_t rank, struct cursor **out) WARN_UNUSED;

#endif
