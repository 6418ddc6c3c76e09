/*
 * slot_keys.h - a walk over the keys of some slots that may delete them as it goes.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_SLOT_KEYS_H
#define CAIRN_SERVER_REPLICATION_STATE_SLOT_KEYS_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct set;

/* The key is borrowed until the call returns. An error ends the walk. */
typedef enum err slot_key_fn(void *context, struct slice key);

/* Expired keys are included. The calling thread has either no transaction, or one that holds all slots. */
enum err slot_keys_each(struct set *set, unsigned db, const uint8_t slots[SLOTS / 8], slot_key_fn *fn, void *context) WARN_UNUSED;

#endif
