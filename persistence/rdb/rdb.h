/*
 * rdb.h - the words of Redis' RDB format: opcodes and value types. Numbers of the format: never renumber.
 *
 * Files (rdb_reader, rdb_writer) and DUMP payloads (rdb_object) share the encoding of values (rdb_decode, rdb_encode).
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_H
#define CAIRN_PERSISTENCE_RDB_RDB_H

#include <stdint.h>

enum {
    RDB_VERSION = 10,     /* written: Redis 7.0 and everything after it reads it */
    RDB_VERSION_VALKEY = 80, /* from here on Valkey's. Any version is read: newer ones differ by types, which are refused by name */
    RDB_MAGIC_BYTES = 9,  /* "REDIS" and four digits */
};

/*
 * Redis 7.4 and Valkey 9 each have their own type for a hash with expiring fields, and neither reads the other's. Both also changed the
 * listpack entries of three sizes, in Redis 8.8 and Valkey 9.1 (rdb_blob.h). Everything else is written alike for all. The numbers are the
 * indexes of the words of the directive rdb-format.
 */
enum rdb_dialect { RDB_FOR_REDIS, RDB_FOR_VALKEY, RDB_FOR_REDIS_8_6, RDB_FOR_VALKEY_9_0 };

static inline bool rdb_dialect_is_valkey(enum rdb_dialect d)
{
    return d == RDB_FOR_VALKEY || d == RDB_FOR_VALKEY_9_0;
}

static inline bool rdb_dialect_is_older(enum rdb_dialect d)
{
    return d == RDB_FOR_REDIS_8_6 || d == RDB_FOR_VALKEY_9_0;
}

/* The dialect of the same age for Valkey or for Redis. */
static inline enum rdb_dialect rdb_dialect_for(enum rdb_dialect d, bool valkey)
{
    if (rdb_dialect_is_older(d))
        return valkey ? RDB_FOR_VALKEY_9_0 : RDB_FOR_REDIS_8_6;
    return valkey ? RDB_FOR_VALKEY : RDB_FOR_REDIS;
}

enum rdb_opcode {
    RDB_HASH_TEMPLATE = 242, /* Redis 8.10: field names that hashes share */
    RDB_KEY_META = 243,    /* Redis 8.6: data that modules have attached to the next key */
    RDB_SLOT_IMPORT = 243, /* Valkey 9: an atomic slot migration into the node that wrote the file */
    RDB_SLOT_INFO = 244,
    RDB_FUNCTION2 = 245,
    RDB_FUNCTION = 246,
    RDB_MODULE_AUX = 247,
    RDB_IDLE = 248,
    RDB_FREQ = 249,
    RDB_AUX = 250,
    RDB_RESIZEDB = 251,
    RDB_EXPIRE_MS = 252,
    RDB_EXPIRE_S = 253,
    RDB_SELECTDB = 254,
    RDB_EOF = 255,
};

enum rdb_type {
    RDB_STRING = 0,
    RDB_LIST = 1,
    RDB_SET = 2,
    RDB_ZSET = 3,
    RDB_HASH = 4,
    RDB_ZSET_2 = 5,
    RDB_MODULE = 6,
    RDB_MODULE_2 = 7,
    RDB_HASH_ZIPMAP = 9,
    RDB_LIST_ZIPLIST = 10,
    RDB_SET_INTSET = 11,
    RDB_ZSET_ZIPLIST = 12,
    RDB_HASH_ZIPLIST = 13,
    RDB_LIST_QUICKLIST = 14,
    RDB_STREAM_LISTPACKS = 15,
    RDB_HASH_LISTPACK = 16,
    RDB_ZSET_LISTPACK = 17,
    RDB_LIST_QUICKLIST_2 = 18,
    RDB_STREAM_LISTPACKS_2 = 19,
    RDB_SET_LISTPACK = 20,
    RDB_STREAM_LISTPACKS_3 = 21,
    RDB_HASH_TIMED = 24,          /* fields may expire: Redis 7.4 */
    RDB_HASH_TIMED_LISTPACK = 25,
    RDB_STREAM_LISTPACKS_4 = 26,  /* Redis 8.6: idempotent producers */
    RDB_STREAM_LISTPACKS_5 = 27,  /* Redis 8.8: released entries */
    RDB_ARRAY = 28,               /* Redis 8.8 */
    RDB_HASH_TEMPLATE_LISTPACK = 29, /* these four: Redis 8.10 (rdb_hash_template.h) */
    RDB_HASH_TEMPLATE_LISTPACK_ID = 30,
    RDB_HASH_TEMPLATE_ARRAY = 31,
    RDB_HASH_TEMPLATE_ARRAY_ID = 32,
    RDB_HASH_VALKEY = 278,        /* fields may expire: Valkey 9 (rdb_type_number) */
    RDB_JSON = 0x107,             /* these four are RDB_MODULE_2 with a known id (rdb_module_type) */
    RDB_JSON_CBOR = 0x207,
    RDB_BLOOM = 0x307,
    RDB_CUCKOO = 0x407,
    RDB_OPCODES = 240, /* from here on no types */
};

/*
 * Redis 7.4 and Valkey 9 both went on with 22, for different types. Valkey's are known here by other numbers: 22 as 278. version: of
 * the file or payload.
 */
static inline unsigned rdb_type_number(uint8_t type, unsigned version)
{
    return version >= RDB_VERSION_VALKEY && type > RDB_STREAM_LISTPACKS_3 ? 256u + type : type;
}

/* What a type is called in an error text; never NULL. */
const char *rdb_type_name(unsigned type);

#endif
