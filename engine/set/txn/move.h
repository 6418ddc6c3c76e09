/*
 * move.h - moves a large value to another database without reading, copying or logging its elements.
 *
 * The log gets "MOVE key db" and "DEL key" in the old database, and "TOUCH key" in the new one. The rows are copied in the background.
 */
#ifndef CAIRN_ENGINE_SET_TXN_MOVE_H
#define CAIRN_ENGINE_SET_TXN_MOVE_H

#include "engine/set/txn/txn.h"
#include "engine/set/writer/durable.h"

/* Whether txn_move can take `source`. Any other value is logged as a copy and a deletion. */
bool txn_moves_in_place(const struct txn *t, const struct obj *source);

/*
 * Moves `source` from the selected database to `to_db`, which must not have that key. Emits the effects. An error, such as ERR_COLD, is
 * returned before anything is changed.
 */
enum err txn_move(struct txn *t, struct obj *source, unsigned to_db) WARN_UNUSED;

/*
 * Call this before changing chunks of `o`, or deleting a range of a stream. If the value has just been moved, this
 * completes the copy of its rows, which takes time in proportion to their size. ERR_COLD: the transaction may not wait.
 */
enum err txn_own_rows(struct txn *t, struct obj *o) WARN_UNUSED;

/* Redo the effects MOVE and TOUCH in the selected database. ERR_NO_KEY: neither the store nor the log has the value. */
enum err txn_replay_move_out(struct txn *t, struct slice key) WARN_UNUSED;
enum err txn_replay_move_in(struct txn *t, struct slice key) WARN_UNUSED;

/*
 * Call this before txn_flush_db or txn_swap_db if the transaction has taken its slots one by one. It completes the background work of
 * earlier moves. ERR_AGAIN: there is such work, and it cannot be done because the transaction has already changed something.
 */
enum err txn_complete_moves(struct txn *t) WARN_UNUSED;

#endif
