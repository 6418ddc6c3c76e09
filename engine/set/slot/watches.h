/*
 * watches.h - notices that a key which does not exist is created or deleted, for WATCH.
 *
 * A key that exists has the position of its last change, which is enough to see any later change. A missing key has no such place, so
 * whoever watches one registers its name here.
 */
#ifndef CAIRN_ENGINE_SET_WATCHES_H
#define CAIRN_ENGINE_SET_WATCHES_H

#include "base/slice.h"

struct key_watch;
struct txn;

/* The keys of one RDB file share a position. So positions compare only while this number stays the same. t must hold a slot. */
uint64_t txn_position_scope(const struct txn *t);

/* Watches a key of the transaction's database; its slot must be locked by t. The name is copied. */
struct key_watch *key_watch_new(struct txn *t, struct slice key);

/* Any thread, with or without slots locked. Accepts NULL. */
void key_watch_free(struct key_watch *w);

/* Whether the key was created, or deleted before its time, since the watch began. The key's slot must be locked. */
bool key_watch_touched(const struct key_watch *w);

#endif
