/*
 * rows_priv.h - the elements of big objects as rows: walks over them, and how a transaction writes them to the store.
 */
#ifndef CAIRN_ENGINE_SET_ROWS_PRIV_H
#define CAIRN_ENGINE_SET_ROWS_PRIV_H

#include "engine/set/txn_priv.h"

/* Whether the store, or the transaction's batch, may have rows of a BIG object. */
static inline bool obj_has_rows(const struct obj *o)
{
    return !(o->state & STATE_SURE);
}

enum { WALK_NAMES, WALK_INDEXES, WALK_SCORES, WALK_ALL, WALK_LIST, WALK_CHUNKS, WALK_ORDERED }; /* txn_cursor.kind */

/* ordered_walk.c */
enum err ordered_walk_next(struct txn_cursor *c);
void ordered_walk_close(struct txn_cursor *c);

/* rows.c: record and changed rows of an object into the transaction's batch; it is clean when that has landed */
void write_through(struct txn *t, struct space *space, struct obj *o);
void wait_landed(struct set *s);
void rows_write(struct txn *t);                                          /* writes the transaction's batch */
void rows_land(struct txn *t);                                           /* the same if it has rows, after taking the gate */
void rows_batch_changes(struct txn *t, struct family *f, struct obj *o); /* its changed elements are clean once the batch has landed */
/* Before the record of o is written: if replay has made o without asking the store, the rows of the stored record become garbage. */
void rows_resolve_blind(struct set *s, struct space *space, struct obj *o, struct batch *batch, struct buf *scratch);
enum err txn_raise_format(struct txn *t, unsigned format) WARN_UNUSED; /* ERR_COLD as look-ups say it */

struct touched *touched_last(struct txn *t, const struct obj *o); /* the newest uncommitted change of o; NULL: there is none */
enum err rows_down(struct txn *t, struct obj *o);                 /* before a walk over the store: what memory has beyond it lands */
struct family *family_of(struct txn *t, const struct obj *o);
struct elements *elements_of(struct obj *o); /* of a BIG collection; made if it has none in memory */
enum store_tier tier_of(const struct txn *t);

/* ranks.c: all elements of a hash, set or sorted set into memory, if they are few and there is room; ERR_NOT_FOUND: they are not */
enum err elements_fetch(struct txn *t, struct obj *o);
/* ranks.c: a walk by score in memory; ERR_NOT_FOUND: the store must be walked */
enum err order_walk(struct txn *t, struct obj *o, double score, struct slice member, bool reverse, struct txn_cursor *c);
enum err order_walk_next(struct txn_cursor *c);

/* For a BLIND object about to be written: the id of the BIG record that the store has, 0 if none. Clears BLIND. */
uint64_t blind_resolve(struct set *s, struct space *space, struct obj *o, struct buf *scratch);

#endif
