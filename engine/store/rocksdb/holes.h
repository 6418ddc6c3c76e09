/*
 * holes.h - damaged data blocks that RocksDB is to read as empty ones.
 *
 * RocksDB cannot skip a block whose checksum is wrong: every walk and every compaction stops there. A hole replaces the bytes of such a
 * block, as they are read, with those of an empty block of the same size. The file does not change. One compaction then leaves the block
 * out for good.
 *
 * A new hole is seen only by threads that ask for it; an accepted one by all. Threads: any.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_HOLES_H
#define CAIRN_ENGINE_STORE_ROCKSDB_HOLES_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { HOLES_MAX = 1 << 16 };

/* size: without the block's trailer. False: there is one already, or there are too many. */
bool holes_add(const char *path, uint64_t offset, size_t size);
void holes_accept_all(void);
void holes_remove_all(void);

/* Whether this thread sees the holes that are not accepted yet. Returns the setting before. */
bool holes_show(bool show);

/* After every read of a sorted file. Without holes it costs one load. */
void holes_fill(const char *path, uint64_t offset, size_t size, char *bytes);

#ifdef __cplusplus
}
#endif

#endif
