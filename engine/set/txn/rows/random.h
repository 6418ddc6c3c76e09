/*
 * random.h - random keys, and many random elements of a BIG object at once. Single elements are drawn through txn.h.
 */
#ifndef CAIRN_ENGINE_SET_TXN_ROWS_RANDOM_H
#define CAIRN_ENGINE_SET_TXN_ROWS_RANDOM_H

#include "engine/set/txn/txn.h"

/*
 * Draws about `wanted` elements from the store, uniformly and independently of each other, and gives them to `visit` in random order.
 * There may be more, and fewer or none if the hashes are unevenly spread. Names and values are borrowed for the visit. The thread must be
 * one that may wait.
 */
enum err random_elements(struct txn *t, struct obj *o, size_t wanted, void *context,
                         void (*visit)(void *context, struct slice name, struct slice value)) WARN_UNUSED;

/* Any key, nearly uniform; it may have expired. ERR_NOT_FOUND if there is none. */
enum err set_random_key(struct set *s, unsigned db, uint64_t random, struct buf *key) WARN_UNUSED;

/*
 * For a database in which nearly all keys have expired: replaces *key, a result of set_random_key, with one that has not. It scans from
 * there on, at worst over all keys. ERR_NOT_FOUND if there is none.
 */
enum err set_random_live_key(struct set *s, unsigned db, uint64_t random, msec_t now_ms, struct buf *key) WARN_UNUSED;

#endif
