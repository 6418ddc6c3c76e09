/*
 * manifest.h - finds the damage to RocksDB's manifest that RocksDB does not report; for engine/store only.
 *
 * The manifest lists the files of the database, and the file CURRENT names the manifest. An open deletes every sorted file that is not
 * listed. RocksDB takes a record with a damaged header for the end of the manifest, and a folder without CURRENT for a new database.
 * In both cases it would delete good files.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_MANIFEST_H
#define CAIRN_ENGINE_STORE_ROCKSDB_MANIFEST_H

#include "base/err.h"
#include "base/slice.h"
#include "engine/store/rocksdb/file_order.h"

/*
 * ERR_NOT_FOUND: the folder holds no database yet. ERR_CORRUPT: it must not be opened. A tail that a crash has torn is OK.
 * Unless `order` is NULL, the intact records are applied to it.
 */
enum err manifest_check(const char *dir, struct file_order *order) WARN_UNUSED;

/* Writes the file CURRENT for a copy of a database whose manifest has this name. It does not sync. */
enum err manifest_make_current(const char *dir, const char *name) WARN_UNUSED;

enum { MANIFEST_BLOCK_BYTES = 32768 };

struct manifest_scan {
    uint64_t offset; /* where the sequence of records has broken off, or how far it has come */
    bool broken;
    bool damaged;             /* a complete record lies behind that place */
    struct file_order *order; /* receives the records; may be NULL */
    struct buf record;        /* the fragments so far, if there is an `order`; the caller frees it */
};

/* Takes the blocks of a manifest in order. Only the last one may be short. The scan starts as all zeros, apart from `order`. */
void manifest_scan_block(struct manifest_scan *scan, struct slice block);

#endif
