/*
 * element_scan.h - one page of HSCAN, SSCAN, ZSCAN: stateless, exact, valid for as long as the key lives.
 *
 * The pages together have the collection's one order (element_order.h). A PACKED object is one page, and so is any that Redis would
 * keep as a listpack or intset. The others are ordered by the hashes of their names. A cursor is the upper 24 bits of the hash to go on
 * with, so it fits an int, and an element that is present during the whole scan is given exactly once.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_ELEMENT_SCAN_H
#define CAIRN_ENGINE_TYPE_COMMON_ELEMENT_SCAN_H

#include "base/err.h"
#include "base/slice.h"
#include "engine/set/txn/txn.h"

/* value: see element_walk.h. Borrowed for the call. */
typedef void element_scan_each(void *context, struct slice name, struct slice value);

/*
 * cursor: 0 starts; any number is accepted. About `count` elements (at least one, unless the end is reached) are handed
 * to `each`. *next: 0 is the end. After an error `each` may have been called.
 */
enum err element_scan(struct txn *t, struct obj *o, uint64_t cursor, uint64_t count, element_scan_each *each,
                      void *context, uint64_t *next) WARN_UNUSED;

#endif
