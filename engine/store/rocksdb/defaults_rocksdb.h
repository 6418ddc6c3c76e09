/*
 * defaults_rocksdb.h - the options that Cairn relies on without tuning them; for this folder only.
 *
 * RocksDB changes its defaults between versions. All options of the database, of its tables and of its cursors therefore start here.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_DEFAULTS_ROCKSDB_H
#define CAIRN_ENGINE_STORE_ROCKSDB_DEFAULTS_ROCKSDB_H

#include <rocksdb/c.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Values of C++ enums that the C API takes as numbers: kBlockCacheTier, kPersistedTier and WARN_LEVEL. */
enum { READ_TIER_BLOCK_CACHE = 1, READ_TIER_PERSISTED = 2, INFO_LOG_WARNINGS = 2 };

/* The caller frees each result with the C API's function. */
rocksdb_options_t *defaults_rocksdb_options(void);
rocksdb_block_based_table_options_t *defaults_rocksdb_table(void);
rocksdb_readoptions_t *defaults_rocksdb_read(void);
rocksdb_ingestexternalfileoptions_t *defaults_rocksdb_ingest(void);

#ifdef __cplusplus
}
#endif

#endif
