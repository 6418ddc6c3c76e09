/*
 * element_limit.h - refuses a single name or element that would not fit into the machine's memory.
 *
 * A row of the store is always in memory as a whole, and several times while it is written. A name is part of its row's key, which RocksDB
 * also copies into indexes and into the descriptions of its files. The value of a string is not limited, because it is stored in chunks.
 */
#ifndef CAIRN_SERVER_RUN_ELEMENT_LIMIT_H
#define CAIRN_SERVER_RUN_ELEMENT_LIMIT_H

#include "server/run/call.h"

enum { ELEMENT_LIMIT_FROM_BYTES = 2 << 20 }; /* no limit is lower */

/* The longest name and the longest element among those that a command stores. */
struct element_sizes {
    uint64_t name_bytes;  /* a key, a field, a member, a consumer group or a consumer */
    uint64_t value_bytes; /* the value of a field, a list element, or a whole stream entry */
};

/* Whether the caller may store that. The stream of a master always may. */
bool element_limit_allows(const struct call *c, const struct element_sizes *sizes);

/* OK, or ERR_REPLIED with an OOM error that names the limit. */
enum err element_limit_check(struct call *c, const struct element_sizes *sizes) WARN_UNUSED;

/* What the words of a command would store. Commands that only read or delete store nothing, so an existing long name can be removed. */
struct element_sizes element_sizes_of(const struct call *c);

#endif
