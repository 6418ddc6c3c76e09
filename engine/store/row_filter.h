/*
 * row_filter.h - lets the store's user delete rows while RocksDB compacts level 0 by itself, and no files lie below level 1.
 *
 * With deeper files, a deleted row would leave a tombstone of the same size, and nothing would ask for the compaction that removes it.
 *
 * A filter sees the newest version of each row in the merged files, in order. It sees no deletions. If two rows were written together and
 * it sees one of them, it sees no older version of the other. That does not hold in other compactions, because rows leave level 1 in
 * separate files. Snapshots do not keep the rows that it deletes.
 */
#ifndef CAIRN_ENGINE_STORE_ROW_FILTER_H
#define CAIRN_ENGINE_STORE_ROW_FILTER_H

#include "base/slice.h"

/* Each state is used by one of RocksDB's threads. */
struct row_filter {
    void *(*begin)(void);
    bool (*deletes)(void *state, struct slice key, struct slice value);
    void (*end)(void *state);
};

#endif
