/*
 * parse.h - makes a value (value.h) of outside bytes.
 *
 * Both functions append the value to `out`. ERR_INVALID says what is wrong, and where; `out` then holds a part of it.
 */
#ifndef CAIRN_ENGINE_JSON_PARSE_H
#define CAIRN_ENGINE_JSON_PARSE_H

#include "base/buf.h"
#include "base/err.h"

#define JSON_TOO_DEEP "recursion limit exceeded"
#define JSON_TOO_LARGE "the JSON document would be larger than 64 MB"

enum err json_parse(struct slice text, struct buf *out) WARN_UNUSED;

/* CBOR (RFC 8949) with the typed arrays of RFC 8746, as RedisJSON writes it into RDB files from Redis 8.8 on. */
enum err json_parse_cbor(struct slice bytes, struct buf *out) WARN_UNUSED;

#endif
