/*
 * rdb_module.h - values of Redis' modules. They all have the RDB type 7, and an id tells them apart: nine characters and a version.
 * Numbers and strings follow, each behind a tag, and then an end mark.
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_MODULE_H
#define CAIRN_PERSISTENCE_RDB_RDB_MODULE_H

#include "persistence/rdb/rdb_format.h"

enum rdb_module_tag { /* never renumber */
    RDB_MODULE_END,
    RDB_MODULE_SIGNED,
    RDB_MODULE_UNSIGNED,
    RDB_MODULE_FLOAT,
    RDB_MODULE_DOUBLE,
    RDB_MODULE_STRING,
};

/* Looks at the id in front of a value without taking it. If *type is RDB_MODULE_2 and the id is known, *type becomes its own number. */
enum err rdb_module_type(struct rdb_input *in, unsigned *type) WARN_UNUSED;

enum err rdb_module_get_id(struct rdb_input *in, const struct rdb_format *f) WARN_UNUSED;
enum err rdb_module_get_tag(struct rdb_input *in, enum rdb_module_tag wanted) WARN_UNUSED;
enum err rdb_module_get_unsigned(struct rdb_input *in, uint64_t most, uint64_t *out) WARN_UNUSED;

void rdb_module_put_id(struct rdb_output *out, const struct rdb_format *f);
void rdb_module_put_unsigned(struct rdb_output *out, uint64_t n);

/* rdb_json.c */
enum err rdb_decode_json(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;
enum err rdb_encode_json(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out) WARN_UNUSED;

/* rdb_filter.c */
enum err rdb_decode_bloom(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;
enum err rdb_decode_cuckoo(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;
enum err rdb_encode_filter(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out) WARN_UNUSED;

#endif
