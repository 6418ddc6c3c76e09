/*
 * preload.h - look-ups for a command that names several elements of a hash, set or sorted set, before it begins its work.
 *
 * Memory keeps the elements that the store has, and notes those that it lacks. The command's own look-ups then need no store.
 */
#ifndef CAIRN_ENGINE_SET_TXN_ROWS_PRELOAD_H
#define CAIRN_ENGINE_SET_TXN_ROWS_PRELOAD_H

#include "engine/set/txn/txn.h"

/*
 * Looks the names up in batches, in the order of their rows, as far as the page cache answers and the transaction may keep the results.
 * The names are `step` words apart. This only saves time, so it reports no error.
 */
void preload_named(struct txn *t, struct obj *o, const struct slice *names, size_t count, size_t step);

/* Looks one name up, and fails as txn_element_get does. A missing element is no error. */
enum err preload_element(struct txn *t, struct obj *o, struct slice name) WARN_UNUSED;

#endif
