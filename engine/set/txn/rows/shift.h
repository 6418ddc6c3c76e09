/*
 * shift.h - moves the rows of a list that is in memory to other indexes, without copying their values.
 */
#ifndef CAIRN_ENGINE_SET_TXN_ROWS_SHIFT_H
#define CAIRN_ENGINE_SET_TXN_ROWS_SHIFT_H

#include "engine/set/txn/txn.h"

/* Whether shift_rows may move so many rows in all. The answer holds until a row is put or deleted. */
bool shift_is_possible(const struct txn *t, const struct obj *o, uint64_t rows);

/*
 * Adds `by` to the indexes of the rows in [from, to). The rows that were in their way take the places that become free, and the caller
 * then replaces or deletes them. ERR_CORRUPT: one of these rows does not exist.
 */
enum err shift_rows(struct txn *t, struct obj *o, uint64_t from, uint64_t to, int64_t by) WARN_UNUSED;

#endif
