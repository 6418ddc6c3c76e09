/*
 * counts.h - the number of keys and of expiries in each slot and database.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_COUNTS_H
#define CAIRN_ENGINE_SET_SLOT_COUNTS_H

#include "engine/set/slot/shared.h"

enum err counts_load(struct set *s, unsigned db);
void counts_row(struct buf *key, slot_t slot);
void counts_encode(struct buf *out, const struct slot *slot, lsn_t at);
/* With the slot locked: so many more keys and expiries, in all figures. */
void set_count(struct set *s, struct space *space, slot_t number, int64_t keys, int64_t expires);

/* Keep the estimate by which hint_pruner.c picks slots. The first needs no lock; with HINTS_UNKNOWN it has the hints counted. */
enum { HINTS_UNKNOWN = INT32_MAX };
void hints_count(struct space *space, slot_t number, uint64_t more);
void hints_uncount_one(struct slot *slot);

#endif
