/*
 * rdb_format.h - the table of RDB value types: for each number of the format what it is called, which data type it holds, and how it
 * is read and written. A data type usually has several numbers. For rdb_decode.c, rdb_encode.c and the files of single types.
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_FORMAT_H
#define CAIRN_PERSISTENCE_RDB_RDB_FORMAT_H

#include "base/buf.h"
#include "base/err.h"
#include "persistence/rdb/rdb.h"
#include "persistence/rdb/rdb_blob.h"
#include "persistence/rdb/rdb_decode.h"
#include "persistence/rdb/rdb_encode.h"
#include "persistence/rdb/rdb_input.h"
#include "persistence/rdb/rdb_output.h"

/* What follows the name of each element. */
enum rdb_second { RDB_ALONE, RDB_VALUE, RDB_SCORE, RDB_SCORE_TEXT };

struct rdb_decoding {
    struct rdb_input *in;
    const struct rdb_sink *sink; /* NULL: the value is only checked */
    struct buf name, value;      /* scratch */
};

struct rdb_format {
    const char *name;   /* in error texts */
    enum obj_type type;
    /* Gives the value's parts to rdb_begin and rdb_part. NULL: values of this number are not taken. */
    enum err (*decode)(struct rdb_decoding *d, const struct rdb_format *f);
    /* Writes the value without its number. NULL: it is only read. */
    enum err (*encode)(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out);
    enum rdb_second second;
    enum rdb_blob_form blob; /* what small ones are kept in */
};

/* NULL: no such number is known. */
const struct rdb_format *rdb_format(unsigned number);

/* The number that a value is written with. */
unsigned rdb_format_for(enum obj_type type, uint8_t marks);

/* ---- Reading ---- */

enum err rdb_begin(struct rdb_decoding *d, enum obj_type type, uint64_t count) WARN_UNUSED;
enum err rdb_part(struct rdb_decoding *d, const struct value_part *part) WARN_UNUSED;

enum err rdb_decode_string(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;
enum err rdb_decode_elements(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;  /* a count, then one after the other */
enum err rdb_decode_blob(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;      /* all in one run of bytes */
enum err rdb_decode_quicklist(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED; /* several runs */
enum err rdb_decode_stream(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;

/* Hashes whose fields expire (rdb_hash_timed.c). */
enum err rdb_decode_hash_timed(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;
enum err rdb_decode_hash_timed_pack(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;
enum err rdb_decode_hash_valkey(struct rdb_decoding *d, const struct rdb_format *f) WARN_UNUSED;

/* ---- Writing ---- */

/* After the last part: OK if as many came as v->count says. e: why there were no more. */
enum err rdb_encode_ended(const struct rdb_value *v, enum err e, uint64_t seen) WARN_UNUSED;

enum err rdb_encode_string(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out) WARN_UNUSED;
enum err rdb_encode_elements(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out) WARN_UNUSED;
enum err rdb_encode_listpack(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out) WARN_UNUSED;
enum err rdb_encode_hash_timed(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out) WARN_UNUSED;
enum err rdb_encode_hash_valkey(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out) WARN_UNUSED;
enum err rdb_encode_quicklist(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out) WARN_UNUSED; /* one listpack */
enum err rdb_encode_intset(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out) WARN_UNUSED;
enum err rdb_encode_stream(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out) WARN_UNUSED;

#endif
