/*
 * rename.h - gives a value another name without reading, copying or logging its elements.
 */
#ifndef CAIRN_ENGINE_SET_TXN_RENAME_H
#define CAIRN_ENGINE_SET_TXN_RENAME_H

#include "engine/set/txn/txn.h"

/* Whether `source` must be renamed by txn_rename. Other values are small, and are logged as a copy and a deletion. */
bool txn_renames_in_place(const struct txn *t, const struct obj *source);

/*
 * Moves the value and the expiry of `source` to the key `to` in the selected database, and deletes `source`. `old` is the object that
 * `to` has now, or NULL. Emits the effects. An error, such as ERR_COLD, is returned before anything is changed.
 */
enum err txn_rename(struct txn *t, struct obj *source, struct slice to, struct obj *old) WARN_UNUSED;

/* In replay: whether the RENAME at this position is known to have reached the store before the start. */
bool txn_rename_is_stored(struct txn *t, struct slice target);

#endif
