/*
 * fuzz_block_keys.c - a damaged data block of a sorted file, from which the names of keys are salvaged.
 */
#include "base/check.h"
#include "base/hash.h"
#include "engine/store/rocksdb/block_keys.h"

static void on_key(void *context, struct slice key)
{
    check(key.size > 0 && key.size <= BLOCK_KEYS_BYTES_MAX);
    *(uint64_t *)context += hash_sum(key); /* reads every byte of it */
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint64_t sum = 0;

    block_keys(slice_of(data, size), on_key, &sum);
    return 0;
}
