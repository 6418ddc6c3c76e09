/*
 * rows_priv.h - the elements of big objects as rows: walks over them, and how a transaction writes them to the store.
 */
#ifndef CAIRN_ENGINE_SET_TXN_ROWS_ROWS_PRIV_H
#define CAIRN_ENGINE_SET_TXN_ROWS_ROWS_PRIV_H

#include "engine/set/txn/txn_priv.h"

/* Whether the store, or the transaction's batch, may have rows of a BIG object. */
static inline bool obj_has_rows(const struct obj *o)
{
    return !(o->state & STATE_SURE);
}

/* txn_cursor.kind */
enum { WALK_NAMES, WALK_INDEXES, WALK_SCORES, WALK_ALL, WALK_LIST, WALK_CHUNKS, WALK_ORDERED, WALK_WINDOW, WALK_SORTED };

/* walks.c: txn_scores in the store, whatever the memory has */
enum err store_scores(struct txn *t, struct obj *o, double score, struct slice member, bool reverse, struct txn_cursor *c) WARN_UNUSED;

/* windows.c: txn_scores, txn_scores_at and txn_score_rank from a window. ERR_NOT_FOUND: no window has that place. */
enum err windows_walk(struct txn *t, struct obj *o, double score, struct slice member, bool reverse, struct txn_cursor *c) WARN_UNUSED;
enum err windows_walk_at(struct txn *t, struct obj *o, uint64_t rank, bool reverse, struct txn_cursor *c) WARN_UNUSED;
enum err windows_rank(struct obj *o, double score, struct slice member, uint64_t *below) WARN_UNUSED;
enum err windows_walk_next(struct txn_cursor *c) WARN_UNUSED;
/* A walk in the store has been opened at that place. It then has c->o set, and reports each step. */
void windows_watch(struct txn_cursor *c, struct obj *o, double score, struct slice member);
void windows_note_step(struct txn_cursor *c);
/* The store has told how many members lie below that place, and has passed over so many deleted rows for it. */
struct found_rank {
    uint64_t below, deleted_rows;
};
enum err windows_note_rank(struct txn *t, struct obj *o, double score, struct slice member, struct found_rank found) WARN_UNUSED;
/* Every change of a row by score must be reported here. A score is NULL if the element had no such row, or has none now. */
void windows_follow(struct txn *t, struct obj *o, struct slice name, const double *old_score, const double *new_score);

/* sorted_walk.c */
enum err sorted_walk_next(struct txn_cursor *c) WARN_UNUSED;

/* ordered_walk.c */
enum err ordered_walk_next(struct txn_cursor *c);
void ordered_walk_close(struct txn_cursor *c);

/* rows.c: record and changed rows of an object into the transaction's batch; it is clean when that has landed */
void write_through(struct txn *t, struct space *space, struct obj *o);
void rows_write(struct txn *t);                                          /* writes the transaction's batch */
void rows_land(struct txn *t);                                           /* the same if it has rows, after taking the gate */
void rows_batch_changes(struct txn *t, struct family *f, struct obj *o); /* its changed elements are clean once the batch has landed */
enum err txn_raise_format(struct txn *t, unsigned format) WARN_UNUSED;   /* ERR_COLD as look-ups say it */

struct touched *touched_last(struct txn *t, const struct obj *o); /* the newest uncommitted change of o; NULL: there is none */
enum err rows_down(struct txn *t, struct obj *o);                 /* before a walk over the store: what memory has beyond it lands */
struct elements *elements_of(struct obj *o);                      /* of a BIG collection; made if it has none in memory */
enum store_tier tier_of(const struct txn *t);

/* ranks.c: all elements of a hash, set or sorted set into memory, if they are few and there is room; ERR_NOT_FOUND: they are not */
enum err elements_fetch(struct txn *t, struct obj *o);
/* walks.c: walks the named elements as the store has them. The caller must lay those in memory over them. */
enum err store_elements(struct txn *t, struct obj *o, struct txn_cursor *c);
/* ranks.c: a walk by score in memory; ERR_NOT_FOUND: the store must be walked */
enum err order_walk(struct txn *t, struct obj *o, double score, struct slice member, bool reverse, struct txn_cursor *c);
enum err order_walk_next(struct txn_cursor *c);
/* ranks.c: a read by score in the store has taken as long as fetching so many members. Such reads pay for fetching the set. */
enum { ORDER_QUERY_ROWS = 256 };
void order_note_read(struct obj *o, uint64_t rows);

#endif
