/*
 * element_sample.h - random elements of a hash, a set or a sorted set.
 *
 * Draws are uniform and independent of each other. A small sample of a BIG object is drawn element by element, from the store in
 * batches; one that is a good part of the collection is drawn in one walk. Expired fields of a hash are left out.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_ELEMENT_SAMPLE_H
#define CAIRN_ENGINE_TYPE_COMMON_ELEMENT_SAMPLE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"
#include "engine/set/txn/txn.h"
#include "engine/type/common/element_list.h"

/* Redis would answer until the memory is gone; commands refuse more repeats than this. */
enum { ELEMENT_REPEATS_MAX = 1 << 26 };

/* One element, which borrows until the object changes or the next row function. ERR_NOT_FOUND: it drew an expired field. */
enum err element_random(struct txn *t, struct obj *o, struct slice *name, struct slice *value) WARN_UNUSED;

/* Adds to l `count` elements in random order: with repeats exactly so many; distinct ones at most as many as exist. */
enum err element_sample(struct txn *t, struct obj *o, uint64_t count, bool repeats, struct element_list *l) WARN_UNUSED;

#endif
