/*
 * random.h - many random elements of a BIG object at once. Single draws are in txn.h and set.h.
 */
#ifndef CAIRN_ENGINE_SET_RANDOM_H
#define CAIRN_ENGINE_SET_RANDOM_H

#include "engine/set/txn/txn.h"

/*
 * Draws about `wanted` elements from the store, uniformly and independently of each other, and gives them to `visit` in random order.
 * There may be more, and fewer or none if the hashes are unevenly spread. Names and values are borrowed for the visit. The thread must be
 * one that may wait.
 */
enum err random_elements(struct txn *t, struct obj *o, size_t wanted, void *context,
                         void (*visit)(void *context, struct slice name, struct slice value)) WARN_UNUSED;

#endif
