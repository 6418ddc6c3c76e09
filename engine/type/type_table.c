/*
 * type_table.c - the table of data types. Through it, the code that all types share handles a value without naming its type.
 */
#include "engine/type/common/type.h"

extern const struct type string_type, list_type, set_type, zset_type, hash_type, hash_timed_type, stream_type;
extern const struct type json_type, bloom_type, cuckoo_type;

static const struct type *const types[] = {
    [OBJ_STRING] = &string_type,
    [OBJ_LIST] = &list_type,
    [OBJ_SET] = &set_type,
    [OBJ_ZSET] = &zset_type,
    [OBJ_HASH] = &hash_type,
    [OBJ_STREAM] = &stream_type,
    [OBJ_HASH_TIMED] = &hash_timed_type,
    [OBJ_JSON] = &json_type,
    [OBJ_BLOOM] = &bloom_type,
    [OBJ_CUCKOO] = &cuckoo_type,
};

const struct type *type_of(unsigned type)
{
    return type < sizeof types / sizeof *types ? types[type] : NULL;
}
