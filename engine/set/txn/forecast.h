/*
 * forecast.h - the check before a transaction's first write.
 *
 * A transaction that has changed something cannot restart on another thread, so it waits for the disk wherever it runs. EXEC and scripts
 * therefore charge the reads that they expect after that change to the work budget in advance.
 */
#ifndef CAIRN_ENGINE_SET_TXN_FORECAST_H
#define CAIRN_ENGINE_SET_TXN_FORECAST_H

#include "engine/set/txn/work_budget.h"

struct forecast {
    /* What the caller expects to read of each key: */
    bool needs_record;       /* its record, if only the store can tell whether the key exists and what it is */
    bool needs_string;       /* its record, if it is known to be a string on disk, which could be replaced without a read */
    uint64_t reads_if_small; /* elements or chunks, if some of them may be on disk only */
    uint64_t reads_if_large; /* the same for a key of about a megabyte or thousands of elements; may be WORK_UNBOUNDED */

    /* What forecast_charge has found so far; zero at first: */
    unsigned loads;
    bool has_large_key;
};

/*
 * Loads the key's record if it is needed, and charges that and the expected reads. It does not touch or expire the key, or report an event.
 * Returns OK, or ERR_COLD or ERR_BUSY if the transaction must restart. The transaction must hold the key's slot. Call it only between two
 * commands: like txn_release_loaded, it may evict what the transaction has loaded.
 */
enum err forecast_charge(struct txn *t, struct forecast *f, struct slice key) WARN_UNUSED;

/* Whether the transaction has read a record from the store after its first change, or while others may have waited for it (txn_roam). */
bool forecast_has_missed(const struct txn *t);

#endif
