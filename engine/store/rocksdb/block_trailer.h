/*
 * block_trailer.h - the checksum that RocksDB writes after each block of a sorted file; for engine/store only.
 *
 *   offset  size
 *   0       1     the block's compression; 0: none
 *   1       4     the checksum, little endian
 *
 * This is checksum type kXXH3 in table format 5, which is what the store writes.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_BLOCK_TRAILER_H
#define CAIRN_ENGINE_STORE_ROCKSDB_BLOCK_TRAILER_H

#include "base/hash.h"

enum { BLOCK_TRAILER_BYTES = 5 };

/* The block does not include its trailer. */
static inline uint32_t block_trailer_checksum(struct slice block, uint8_t compression)
{
    return (uint32_t)hash_sum(block) ^ compression * UINT32_C(0x6b9083d9);
}

#endif
