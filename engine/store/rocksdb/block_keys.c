/*
 * block_keys.c - RocksDB's data block, read without trusting any byte of it. RocksDB's own reader relies on the checksum.
 *
 *   block    entry ... | offset of a restart point u32 ... | their number u32
 *   entry    shared varint | unshared varint | value size varint | the unshared bytes of the key | value
 *
 * A key begins with `shared` bytes of the key before it, none at a restart point, and ends with 8 bytes of RocksDB's own. A compressed
 * block is its size as a varint, then LZ4. The byte that says which it is may be the damaged one, so both are tried.
 */
#include "engine/store/rocksdb/block_keys.h"

#include "base/alloc.h"
#include "base/buf.h"
#include "engine/store/rocksdb/varint.h"

#include <lz4.h>
#include <stdlib.h>

enum { KEY_SUFFIX_BYTES = 8, RESTART_INTERVAL = 16, RESTARTS_MAX = 1024, LZ4_RATIO_MAX = 255 };

struct sink {
    block_keys_each *each;
    void *context;
    size_t room; /* for the bytes of all keys: each may repeat the whole of the one before */
};

static void entries_read(struct slice rest, size_t most, struct sink *sink)
{
    struct buf key = {0};
    uint32_t shared, unshared, value_size;

    while (most-- > 0 && varint_take(&rest, &shared) && varint_take(&rest, &unshared) && varint_take(&rest, &value_size) &&
           shared <= key.size && unshared > 0 && unshared <= rest.size && (size_t)shared + unshared <= sink->room) {
        sink->room -= (size_t)shared + unshared;
        key.size = shared;
        buf_append(&key, rest.data, unshared);
        if (key.size > KEY_SUFFIX_BYTES)
            sink->each(sink->context, slice_of(key.data, key.size - KEY_SUFFIX_BYTES));
        if (value_size > rest.size - unshared)
            break;
        rest = slice_of(rest.data + unshared + value_size, rest.size - unshared - value_size);
    }
    buf_free(&key);
}

/* From the beginning, in case the restart points are damaged; and from each of them, in case an entry is. */
static void plain_read(struct slice block, struct sink *sink)
{
    uint32_t restarts, offset;

    entries_read(block, (size_t)RESTART_INTERVAL * RESTARTS_MAX, sink);
    if (block.size < sizeof restarts)
        return;
    memcpy(&restarts, block.data + block.size - sizeof restarts, sizeof restarts);
    for (size_t i = 1; i < restarts && i < RESTARTS_MAX && (i + 1) * sizeof offset <= block.size; i++) {
        memcpy(&offset, block.data + block.size - (i + 1) * sizeof offset, sizeof offset);
        if (offset < block.size)
            entries_read(slice_of(block.data + offset, block.size - offset), RESTART_INTERVAL, sink);
    }
}

void block_keys(struct slice block, block_keys_each *each, void *context)
{
    struct sink *sink = &(struct sink){each, context, BLOCK_KEYS_BYTES_MAX};
    uint32_t size;
    char *plain;

    if (block.size > BLOCK_KEYS_BYTES_MAX)
        return;
    plain_read(block, sink);
    if (!varint_take(&block, &size) || size == 0 || size > BLOCK_KEYS_BYTES_MAX || size > block.size * LZ4_RATIO_MAX)
        return;
    plain = xcalloc(size, 1);
    /* If it fails, what came before the damaged place has been written all the same. */
    (void)LZ4_decompress_safe((const char *)block.data, plain, (int)block.size, (int)size);
    plain_read(slice_of(plain, size), sink);
    free(plain);
}
