/*
 * hyperloglog.h - how many distinct elements were added, about (standard error 0.81 %), in the string format of Redis.
 *
 *   offset  size
 *        0     4  "HYLL"
 *        4     1  form: 0 dense, 1 sparse
 *        5     3  0
 *        8     8  the count as it was last estimated, little-endian; the highest bit is set: not valid any more
 *       16     .  16384 registers of 6 bits: dense 12288 bytes; sparse runs (hyperloglog_sparse.h)
 *
 * The value is an ordinary string, which clients may have written themselves. Objects passed in are strings in which
 * hyperloglog_check found this header; everything behind it is checked where it is read, and none is read past its end:
 * ERR_INVALID with Redis' words. None calls txn_changed or emits effects.
 */
#ifndef CAIRN_ENGINE_TYPE_STRING_HYPERLOGLOG_H
#define CAIRN_ENGINE_TYPE_STRING_HYPERLOGLOG_H

#include "base/err.h"
#include "base/slice.h"
#include "engine/set/object/obj.h"
#include "engine/set/txn/txn.h"

enum {
    HYPERLOGLOG_REGISTERS = 1 << 14,
    HYPERLOGLOG_HEADER_BYTES = 16,
    HYPERLOGLOG_DENSE_BYTES = HYPERLOGLOG_HEADER_BYTES + HYPERLOGLOG_REGISTERS * 6 / 8,
};

/* Whether a string is one: else the error that Redis answers. */
enum err hyperloglog_check(struct txn *t, struct obj *o) WARN_UNUSED;

/* Makes a new string an empty one, sparse. */
void hyperloglog_make(struct obj *o);

bool hyperloglog_is_dense(const struct obj *o);

/*
 * Adds elements; *changed: the count may have changed. Sparse ones become dense beyond sparse_max bytes. After an error
 * the value is as it was.
 */
enum err hyperloglog_add(struct obj *o, const struct slice *elements, size_t count, size_t sparse_max, bool *changed) WARN_UNUSED;

/* The count, estimated now or (*cached) kept from the last time. */
enum err hyperloglog_count(const struct obj *o, uint64_t *count, bool *cached) WARN_UNUSED;
void hyperloglog_cache(struct obj *o, uint64_t count);

/* ---- Registers as bytes: HYPERLOGLOG_REGISTERS of them ---- */

/* Raises each register to the one of o, if that is higher. */
enum err hyperloglog_merge(const struct obj *o, uint8_t *registers) WARN_UNUSED;
uint64_t hyperloglog_estimate(const uint8_t *registers);

/* Raises o's registers to these, and forgets its kept count. */
enum err hyperloglog_raise(struct obj *o, const uint8_t *registers, size_t sparse_max) WARN_UNUSED;

/* Sparse to dense; nothing if it is. */
enum err hyperloglog_make_dense(struct obj *o) WARN_UNUSED;

#endif
