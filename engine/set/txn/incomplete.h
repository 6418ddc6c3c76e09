/*
 * incomplete.h - keys that lack a change, because damage kept replay or the background copy of a MOVE from applying it.
 *
 * Such a key has OBJ_MARK_INCOMPLETE in its record, and behaves like one whose record is damaged: look-ups fail with ERR_CORRUPT until it
 * is overwritten, is deleted or expires. Only replay finds it. Its existence and its expiry follow the log, so the counts stay exact.
 * The store must be marked first (store_set_incomplete), which tells the repair to search for these keys.
 */
#ifndef CAIRN_ENGINE_SET_TXN_INCOMPLETE_H
#define CAIRN_ENGINE_SET_TXN_INCOMPLETE_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct txn;

/* Returns ERR_CORRUPT with the text that clients see. It counts as a failed read of this thread (store_take_failed_read). */
enum err incomplete_error(void);

/* The transaction must have looked the key up, here and below. */
bool incomplete_is_marked(struct txn *t, struct slice key);

/* ---- In replay ---- */

/* If the key is missing or its record is unreadable, an empty string takes its place. */
void incomplete_mark(struct txn *t, struct slice key);

/* The log counts an expiry for the key. If it is marked and has none, the time was in a damaged record: it gets one that never comes. */
void incomplete_count_expiry(struct txn *t, struct slice key);

#endif
