/*
 * heap_rocksdb.h - RocksDB's long allocations are spooled when memory is short; for engine/store only.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_HEAP_ROCKSDB_H
#define CAIRN_ENGINE_STORE_ROCKSDB_HEAP_ROCKSDB_H

#ifdef __cplusplus
extern "C" {
#endif

/* While it is on, what this thread allocates counts as lasting, and is spooled only as a last resort (base/spool_block.h). */
void heap_rocksdb_set_lasting(bool on);

#ifdef __cplusplus
}
#endif

#endif
