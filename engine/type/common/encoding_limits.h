/*
 * encoding_limits.h - the sizes at which Redis changes the encoding of a collection, and with it the order of its elements.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_ENCODING_LIMITS_H
#define CAIRN_ENGINE_TYPE_COMMON_ENCODING_LIMITS_H

/* Redis' defaults of hash-max-listpack-entries and -value: beyond them OBJECT ENCODING says "hashtable". */
enum { HASH_LISTPACK_ENTRIES_MAX = 512, HASH_LISTPACK_VALUE_MAX = 64 };

/* Redis' defaults of set-max-intset-entries, set-max-listpack-entries and -value, for OBJECT ENCODING. */
enum { SETS_INTSET_ENTRIES_MAX = 512, SETS_LISTPACK_ENTRIES_MAX = 128, SETS_LISTPACK_VALUE_MAX = 64 };

/* Redis' defaults of zset-max-listpack-entries and -value: beyond them OBJECT ENCODING says "skiplist". */
enum { ZSET_LISTPACK_ENTRIES_MAX = 128, ZSET_LISTPACK_VALUE_MAX = 64 };

#endif
