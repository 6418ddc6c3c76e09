/*
 * ordered_peek.h - a look at the rows of a stream that are in memory, for callers that can tell whether a row is the one they need.
 */
#ifndef CAIRN_ENGINE_SET_TXN_ROWS_ORDERED_PEEK_H
#define CAIRN_ENGINE_SET_TXN_ROWS_ORDERED_PEEK_H

#include "engine/set/object/obj.h"

/*
 * Finds the first row in memory whose name is `from` or later. The store may have earlier ones. Returns false if there is none.
 * *name and *value borrow until the object changes.
 */
bool ordered_peek(const struct obj *o, struct slice from, struct slice *name, struct slice *value);

#endif
