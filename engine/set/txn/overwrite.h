/*
 * overwrite.h - look-ups for commands that replace or delete a key whatever its value was, such as SET and DEL.
 *
 * They do not read a string from disk if the index of cold keys (key_index.h) knows it.
 */
#ifndef CAIRN_ENGINE_SET_TXN_OVERWRITE_H
#define CAIRN_ENGINE_SET_TXN_OVERWRITE_H

#include "engine/set/txn/txn.h"

/*
 * Like txn_write for any type, but the value and the expiry time of the object may not be the key's real ones. After OK the caller must
 * give it a new value of value_size bytes and a new expiry or none, or delete it, and nothing may fail in between.
 */
enum err txn_overwrite(struct txn *t, struct slice key, size_t value_size, struct obj **out) WARN_UNUSED;

/* Whether txn_overwrite would have to ask the store. Changes nothing. */
bool txn_overwrite_reads(struct txn *t, struct slice key);

/* The same between two transactions, as a hint for reading ahead. */
bool txn_overwrite_would_read(struct txn *t, const struct txn_options *options, struct slice key);

#endif
