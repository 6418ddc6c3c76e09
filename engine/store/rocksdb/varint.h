/*
 * varint.h - the numbers of RocksDB's files: seven bits in each byte, the lowest first. The high bit says that another byte follows.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_VARINT_H
#define CAIRN_ENGINE_STORE_ROCKSDB_VARINT_H

#include "base/slice.h"

/* Removes a number from the front of *rest. Returns false if it is cut off or too long. */
static inline bool varint_take_64(struct slice *rest, uint64_t *out)
{
    *out = 0;
    for (unsigned shift = 0; shift < 64 && rest->size > 0; shift += 7) {
        uint8_t byte = rest->data[0];

        *rest = slice_of(rest->data + 1, rest->size - 1);
        *out |= (uint64_t)(byte & 0x7F) << shift;
        if (byte < 0x80)
            return true;
    }
    return false;
}

static inline bool varint_take(struct slice *rest, uint32_t *out)
{
    uint64_t wide;
    bool is_whole = varint_take_64(rest, &wide);

    *out = (uint32_t)wide;
    return is_whole && wide <= UINT32_MAX;
}

#endif
