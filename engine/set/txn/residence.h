/*
 * residence.h - how much of a key is in memory.
 *
 * A transaction that has changed something cannot restart on another thread, so it waits for the disk wherever it runs. A worker asks
 * these questions before the first change. The transaction must hold the key's slot. No call touches or expires a key, or reports an event.
 */
#ifndef CAIRN_ENGINE_SET_RESIDENCE_H
#define CAIRN_ENGINE_SET_RESIDENCE_H

#include "engine/set/txn/txn.h"

enum residence {
    RESIDENCE_MEMORY,  /* all of the key is in memory, or it is known not to exist */
    RESIDENCE_STRING,  /* a string on disk that can be replaced without being read */
    RESIDENCE_UNKNOWN, /* only the store can tell whether the key exists, and what it is */
    RESIDENCE_PARTIAL, /* its record is in memory, but some of its elements or chunks may be on disk only */
    RESIDENCE_LARGE,   /* the same, for a key of about a megabyte or thousands of elements */
};

/* Does not ask the store. */
enum residence txn_residence(struct txn *t, struct slice key);

/*
 * Loads the key's record first, so *out is neither RESIDENCE_STRING nor RESIDENCE_UNKNOWN. A missing key is no error; otherwise it fails
 * as txn_peek does. Call it only between two commands: like txn_release_loaded, it may evict what the transaction has loaded.
 */
enum err txn_residence_load(struct txn *t, struct slice key, enum residence *out) WARN_UNUSED;

/* Whether the transaction has read a record from the store after its first change, or while others may have waited for it (txn_roam). */
bool txn_has_loaded_late(const struct txn *t);

#endif
