/*
 * rdb_format.c - the table.
 */
#include "persistence/rdb/rdb_format.h"

#include "base/check.h"
#include "persistence/rdb/rdb_hash_template.h"
#include "persistence/rdb/rdb_module.h"

static const struct rdb_format formats[] = {
    [RDB_STRING] = {"string", OBJ_STRING, rdb_decode_string, rdb_encode_string, RDB_ALONE, 0},
    [RDB_LIST] = {"list", OBJ_LIST, rdb_decode_elements, rdb_encode_elements, RDB_ALONE, 0},
    [RDB_SET] = {"set", OBJ_SET, rdb_decode_elements, rdb_encode_elements, RDB_ALONE, 0},
    [RDB_ZSET] = {"sorted set (text scores)", OBJ_ZSET, rdb_decode_elements, NULL, RDB_SCORE_TEXT, 0},
    [RDB_HASH] = {"hash", OBJ_HASH, rdb_decode_elements, rdb_encode_elements, RDB_VALUE, 0},
    [RDB_ZSET_2] = {"sorted set", OBJ_ZSET, rdb_decode_elements, rdb_encode_elements, RDB_SCORE, 0},
    [RDB_MODULE] = {.name = "module (version 1)"},
    [RDB_MODULE_2] = {.name = "module"},
    [RDB_HASH_ZIPMAP] = {"hash (zipmap)", OBJ_HASH, rdb_decode_blob, NULL, RDB_VALUE, RDB_BLOB_ZIPMAP},
    [RDB_LIST_ZIPLIST] = {"list (ziplist)", OBJ_LIST, rdb_decode_blob, NULL, RDB_ALONE, RDB_BLOB_ZIPLIST},
    [RDB_SET_INTSET] = {"set (intset)", OBJ_SET, rdb_decode_blob, rdb_encode_intset, RDB_ALONE, RDB_BLOB_INTSET},
    [RDB_ZSET_ZIPLIST] = {"sorted set (ziplist)", OBJ_ZSET, rdb_decode_blob, NULL, RDB_SCORE, RDB_BLOB_ZIPLIST},
    [RDB_HASH_ZIPLIST] = {"hash (ziplist)", OBJ_HASH, rdb_decode_blob, NULL, RDB_VALUE, RDB_BLOB_ZIPLIST},
    [RDB_LIST_QUICKLIST] = {"list (quicklist)", OBJ_LIST, rdb_decode_quicklist, NULL, RDB_ALONE, RDB_BLOB_ZIPLIST},
    [RDB_STREAM_LISTPACKS] = {"stream (version 1)", OBJ_STREAM, rdb_decode_stream, NULL, 0, 0},
    [RDB_HASH_LISTPACK] = {"hash (listpack)", OBJ_HASH, rdb_decode_blob, rdb_encode_listpack, RDB_VALUE, RDB_BLOB_LISTPACK},
    [RDB_ZSET_LISTPACK] = {"sorted set (listpack)", OBJ_ZSET, rdb_decode_blob, rdb_encode_listpack, RDB_SCORE, RDB_BLOB_LISTPACK},
    [RDB_LIST_QUICKLIST_2] = {"list (quicklist 2)", OBJ_LIST, rdb_decode_quicklist, rdb_encode_quicklist, RDB_ALONE, RDB_BLOB_LISTPACK},
    [RDB_STREAM_LISTPACKS_2] = {"stream", OBJ_STREAM, rdb_decode_stream, rdb_encode_stream, 0, 0},
    [RDB_SET_LISTPACK] = {"set (listpack)", OBJ_SET, rdb_decode_blob, NULL, RDB_ALONE, RDB_BLOB_LISTPACK},
    [RDB_STREAM_LISTPACKS_3] = {"stream (version 3)", OBJ_STREAM, rdb_decode_stream, NULL, 0, 0},
    [22] = {.name = "hash with field expiry"},
    [23] = {.name = "hash with field expiry"},
    [RDB_HASH_TIMED] = {"hash with field expiry", OBJ_HASH_TIMED, rdb_decode_hash_timed, rdb_encode_hash_timed, RDB_ALONE, 0},
    [RDB_HASH_TIMED_LISTPACK] = {"hash with field expiry", OBJ_HASH_TIMED, rdb_decode_hash_timed_pack, NULL, RDB_ALONE, 0},
    [RDB_STREAM_LISTPACKS_4] = {"stream (version 4)", OBJ_STREAM, rdb_decode_stream, NULL, 0, 0},
    [RDB_STREAM_LISTPACKS_5] = {"stream (version 5)", OBJ_STREAM, rdb_decode_stream, NULL, 0, 0},
    [RDB_ARRAY] = {.name = "array"},
    [RDB_HASH_TEMPLATE_LISTPACK] = {"compact hash", OBJ_HASH, rdb_decode_hash_with_names, NULL, RDB_VALUE, 0},
    [RDB_HASH_TEMPLATE_LISTPACK_ID] = {"compact hash", OBJ_HASH, rdb_decode_hash_by_id, NULL, RDB_VALUE, 0},
    [RDB_HASH_TEMPLATE_ARRAY] = {"compact hash", OBJ_HASH, rdb_decode_hash_with_names, NULL, RDB_VALUE, 0},
    [RDB_HASH_TEMPLATE_ARRAY_ID] = {"compact hash", OBJ_HASH, rdb_decode_hash_by_id, NULL, RDB_VALUE, 0},
    [RDB_HASH_VALKEY] = {"hash with field expiry", OBJ_HASH_TIMED, rdb_decode_hash_valkey, rdb_encode_hash_valkey, RDB_ALONE, 0},
};

/* By the high bits of their numbers. */
static const struct rdb_format modules[] = {
    [RDB_JSON >> 8] = {"JSON document", OBJ_JSON, rdb_decode_json, rdb_encode_json, RDB_ALONE, 0},
    [RDB_JSON_CBOR >> 8] = {"JSON document", OBJ_JSON, rdb_decode_json, NULL, RDB_ALONE, 0},
    [RDB_BLOOM >> 8] = {"Bloom filter", OBJ_BLOOM, rdb_decode_bloom, rdb_encode_filter, RDB_ALONE, 0},
    [RDB_CUCKOO >> 8] = {"cuckoo filter", OBJ_CUCKOO, rdb_decode_cuckoo, rdb_encode_filter, RDB_ALONE, 0},
};

/* What Redis 7.0 would write, by the value's marks. */
static const struct {
    uint16_t compact, mixed, large;
} written[] = {
    [OBJ_STRING] = {RDB_STRING, RDB_STRING, RDB_STRING},
    [OBJ_LIST] = {RDB_LIST_QUICKLIST_2, RDB_LIST_QUICKLIST_2, RDB_LIST},
    [OBJ_SET] = {RDB_SET_INTSET, RDB_SET, RDB_SET},
    [OBJ_ZSET] = {RDB_ZSET_LISTPACK, RDB_ZSET_LISTPACK, RDB_ZSET_2},
    [OBJ_HASH] = {RDB_HASH_LISTPACK, RDB_HASH_LISTPACK, RDB_HASH},
    [OBJ_STREAM] = {RDB_STREAM_LISTPACKS_2, RDB_STREAM_LISTPACKS_2, RDB_STREAM_LISTPACKS_2},
    [OBJ_HASH_TIMED] = {RDB_HASH_TIMED, RDB_HASH_TIMED, RDB_HASH_TIMED},
    [OBJ_JSON] = {RDB_JSON, RDB_JSON, RDB_JSON},
    [OBJ_BLOOM] = {RDB_BLOOM, RDB_BLOOM, RDB_BLOOM},
    [OBJ_CUCKOO] = {RDB_CUCKOO, RDB_CUCKOO, RDB_CUCKOO},
};

const struct rdb_format *rdb_format(unsigned number)
{
    if (number > RDB_MODULE_2 && (uint8_t)number == RDB_MODULE_2)
        return number >> 8 < sizeof modules / sizeof *modules ? &modules[number >> 8] : NULL;
    return number < sizeof formats / sizeof *formats && formats[number].name != NULL ? &formats[number] : NULL;
}

unsigned rdb_format_for(enum obj_type type, uint8_t marks)
{
    check(type < sizeof written / sizeof *written);
    if (marks & OBJ_MARK_LARGE)
        return written[type].large;
    return marks & OBJ_MARK_MIXED ? written[type].mixed : written[type].compact;
}

const char *rdb_type_name(unsigned type)
{
    const struct rdb_format *f = rdb_format(type);

    return f != NULL ? f->name : "unknown";
}

bool rdb_type_of(unsigned type, enum obj_type *out)
{
    const struct rdb_format *f = rdb_format(type);

    if (f == NULL || f->decode == NULL)
        return false;
    *out = f->type;
    return true;
}
