/*
 * hyperloglog_sparse.h - the sparse form of a HyperLogLog's registers: runs of equal ones.
 *
 *   00xxxxxx           x + 1 zeros
 *   01xxxxxx yyyyyyyy  xy + 1 zeros
 *   1vvvvvxx           x + 1 times v + 1
 *
 * Runs are changed exactly as Redis changes them, so that both write the same bytes after the same commands.
 */
#ifndef CAIRN_ENGINE_TYPE_STRING_HYPERLOGLOG_SPARSE_H
#define CAIRN_ENGINE_TYPE_STRING_HYPERLOGLOG_SPARSE_H

#include "base/err.h"
#include "base/slice.h"
#include "engine/set/object/obj.h"

enum { HYPERLOGLOG_SPARSE_VALUE_MAX = 32 };

struct hyperloglog_run {
    unsigned bytes, registers, value;
};

/* The run at `at`, which lies inside; false: it is cut off. */
static inline bool hyperloglog_run_read(struct slice runs, size_t at, struct hyperloglog_run *out)
{
    uint8_t first = runs.data[at];

    if ((first & 0x80) != 0) {
        *out = (struct hyperloglog_run){.bytes = 1, .registers = (first & 3u) + 1, .value = (first >> 2 & 31u) + 1};
    } else if ((first & 0x40) == 0) {
        *out = (struct hyperloglog_run){.bytes = 1, .registers = (first & 63u) + 1};
    } else {
        if (at + 1 >= runs.size)
            return false;
        *out = (struct hyperloglog_run){.bytes = 2, .registers = ((first & 63u) << 8 | runs.data[at + 1]) + 1};
    }
    return true;
}

/* Where a search for a register begins: at a run, whose first register and whose predecessor are known. Zeroed: at the start. */
struct hyperloglog_place {
    size_t at, before; /* offsets behind the header; before == at: it has none */
    unsigned first;
};

enum hyperloglog_set {
    HYPERLOGLOG_SAME,
    HYPERLOGLOG_RAISED,
    HYPERLOGLOG_FULL,    /* nothing was changed: it has to become dense first */
    HYPERLOGLOG_INVALID, /* no run covers this register */
};

/* Raises one register to `value`. *place is moved on, for a search of a higher register. */
enum hyperloglog_set hyperloglog_sparse_raise(struct obj *o, unsigned index, unsigned value, size_t bytes_max,
                                              struct hyperloglog_place *place);

#endif
