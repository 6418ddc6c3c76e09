/*
 * block_keys.h - the row keys that can still be made out in a damaged data block of a sorted file.
 *
 * A pure function on bytes that are known to be wrong (tests/fuzz/fuzz_block_keys.c). Any key that it gives may be garbage, so the caller
 * checks each.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_BLOCK_KEYS_H
#define CAIRN_ENGINE_STORE_ROCKSDB_BLOCK_KEYS_H

#include "base/slice.h"

enum { BLOCK_KEYS_BYTES_MAX = 16 << 20 }; /* of a block, before and after decompression, and of all keys that it gives */

/* block: without its trailer. A key may be given more than once. */
typedef void block_keys_each(void *context, struct slice key);
void block_keys(struct slice block, block_keys_each *each, void *context);

#endif
