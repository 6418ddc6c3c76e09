/*
 * rdb_quote.h - key names in messages about an RDB file. A name may be binary or damaged, so it is escaped and stays on one line.
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_QUOTE_H
#define CAIRN_PERSISTENCE_RDB_RDB_QUOTE_H

#include "base/buf.h"

/* Replaces the content of `out` with the first `shown_max` bytes of the name, in quotes and terminated by a zero byte. */
void rdb_quote(struct slice key, size_t shown_max, struct buf *out);

#endif
