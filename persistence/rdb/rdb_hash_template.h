/*
 * rdb_hash_template.h - the compact hashes of Redis 8.10, which share their field names in a template. They become ordinary hashes.
 *
 *   opcode 242   id, count, that many names                   in files, before the keys
 *   type 30      a listpack of the id and the values          in files
 *   type 32      id, one string for each name                 in files
 *   type 29      names, a listpack of any id and the values   in payloads
 *   type 31      names, one string for each name              in payloads
 *
 * The names of a payload are either 0 and a listpack, or 1, a count and that many strings.
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_HASH_TEMPLATE_H
#define CAIRN_PERSISTENCE_RDB_RDB_HASH_TEMPLATE_H

#include "persistence/rdb/rdb_format.h"

/* The templates of one file. Zeroed is empty. */
struct rdb_templates {
    struct buf list;
    struct buf names; /* of all templates (engine/type/common/packed.h) */
    size_t sorted;    /* so many templates at the front of the list are in the order of their ids */
};

/* Reads what follows the opcode. ERR_INVALID: the file's templates exceed 1 GB. */
enum err rdb_templates_read(struct rdb_templates *t, struct rdb_input *in) WARN_UNUSED;
void rdb_templates_free(struct rdb_templates *t);

/* Types 30 and 32, which need rdb_input.templates, and types 29 and 31. */
enum err rdb_decode_hash_by_id(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;
enum err rdb_decode_hash_with_names(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;

#endif
