/*
 * counts_priv.h - the number of keys and of expiries in each slot and database.
 */
#ifndef CAIRN_ENGINE_SET_COUNTS_PRIV_H
#define CAIRN_ENGINE_SET_COUNTS_PRIV_H

#include "engine/set/set_priv.h"

enum err counts_load(struct set *s, unsigned db);
void counts_row(struct buf *key, slot_t slot);
void counts_encode(struct buf *out, const struct slot *slot, lsn_t at);
/* With the slot locked: so many more keys and expiries, in all figures. */
void set_count(struct set *s, struct space *space, slot_t number, int64_t keys, int64_t expires);
/* The same, but the database's totals change later, in one step for the whole transaction. */
void txn_count(struct txn *t, struct space *space, slot_t number, int keys, int expires);
/* Around the append of a frame that changes t->unshown.keys, so that DBSIZE sees the frame and its count as one step. */
void txn_counts_begin(struct txn *t);
void txn_counts_end(struct txn *t);

/* All that the transaction has changed counts from now on, also for the DBSIZE of other clients. */
void txn_counts_settle(struct txn *t);
/* As set_keys_shown, at a position of the log. False: a transaction is being logged, and the caller may not wait. */
bool counts_read(struct set *s, unsigned db, bool may_wait, uint64_t *out) WARN_UNUSED;

#endif
