/*
 * snapshot.h - point reads of the store as it was at one moment.
 *
 * A cursor also keeps its moment, but its seek reads a block from every file of level 0, while a point read asks their Bloom filters.
 * Compaction keeps the rows that a snapshot can see, so close it soon. Threads: any.
 */
#ifndef CAIRN_ENGINE_STORE_SNAPSHOT_H
#define CAIRN_ENGINE_STORE_SNAPSHOT_H

#include "base/buf.h"
#include "base/err.h"

struct family;
struct store;
struct store_snapshot;

struct store_snapshot *store_snapshot_open(struct store *s);
void store_snapshot_close(struct store_snapshot *snapshot); /* accepts NULL */

/* Appends the row's value to `out`. It may wait for the disk. The family must not be dropped during the call. ERR_NOT_FOUND: no row. */
enum err store_snapshot_get(struct store_snapshot *snapshot, struct family *f, struct slice key, struct buf *out) WARN_UNUSED;

#endif
