/*
 * block_ends.h - decides where the blocks of a sorted file end.
 *
 * A block is the unit of reading, so it should hold what is read together, and little else:
 *
 * (1) A block usually ends once it has BLOCK_BYTES.
 * (2) A long row has a block of its own. RocksDB would add it to the short rows before it, and each read of those would read it too.
 * (3) The block in which a collection begins may grow to BLOCK_COLLECTION_BYTES. A medium collection then takes one read, while the
 *     elements of a large one stay in small blocks.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_BLOCK_ENDS_H
#define CAIRN_ENGINE_STORE_ROCKSDB_BLOCK_ENDS_H

#include <rocksdb/c.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { BLOCK_BYTES = 4096, BLOCK_COLLECTION_BYTES = 16384 };

/* Returns a number that the rows of one collection share, or 0 for a row that belongs to none. */
typedef uint64_t block_ends_collection(const char *key, size_t size);

void block_ends_install(rocksdb_block_based_table_options_t *table, block_ends_collection *collection_of);

#ifdef __cplusplus
}
#endif

#endif
