/*
 * fetch.h - brings a large collection into memory step by step, while commands keep reading many of its rows from the store.
 */
#ifndef CAIRN_ENGINE_SET_TXN_ROWS_FETCH_H
#define CAIRN_ENGINE_SET_TXN_ROWS_FETCH_H

#include "engine/set/txn/txn.h"

/*
 * Reports work that costs as much as reading `rows` rows while o is not wholly in memory, and may load a few times as many. o is a BIG
 * list, hash, set or sorted set with no open walk. A failed read only ends the step.
 */
void fetch_step(struct txn *t, struct obj *o, uint64_t rows);

#endif
