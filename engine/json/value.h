/*
 * value.h - a JSON value as one run of bytes. It is read and changed in place, and the store holds short documents so.
 *
 *   null, false, true   the tag
 *   number              the tag, then 8 bytes
 *   string              0x80 + its length if that is below 128, or else the tag and 4 bytes of length; then UTF-8
 *   array, object       the tag, 4 bytes with the size of the whole value, 4 bytes with the count; then the elements, or names and values
 *
 * Numbers are little-endian. Equal documents with the same order of names have the same bytes. Only this folder makes such bytes, so
 * those who read them trust them.
 */
#ifndef CAIRN_ENGINE_JSON_VALUE_H
#define CAIRN_ENGINE_JSON_VALUE_H

#include "base/buf.h"
#include "base/slice.h"

enum json_kind { /* On disk: never renumber. */
    JSON_NULL,
    JSON_FALSE,
    JSON_TRUE,
    JSON_INTEGER,
    JSON_UNSIGNED, /* above INT64_MAX */
    JSON_DOUBLE,   /* finite */
    JSON_STRING,
    JSON_ARRAY,
    JSON_OBJECT,
    JSON_BTREE, /* only in pages: stands for a long value (btree.h) */
    JSON_GAP,   /* only in excerpts: stands for json_count elements (excerpt.h) */
};

enum {
    JSON_DEPTH_MAX = 127, /* arrays and objects inside each other */
    JSON_BYTES_MAX = 64 << 20,
    JSON_SHORT_STRING = 0x80,
    JSON_HEAD_BYTES = 9, /* of a number, and of an empty array or object */
};

static inline enum json_kind json_kind(const uint8_t *v)
{
    return *v >= JSON_SHORT_STRING ? JSON_STRING : (enum json_kind)*v;
}

static inline bool json_is_number(const uint8_t *v)
{
    return *v >= JSON_INTEGER && *v <= JSON_DOUBLE;
}

static inline bool json_is_container(const uint8_t *v)
{
    return *v == JSON_ARRAY || *v == JSON_OBJECT;
}

static inline uint32_t json_u32(const uint8_t *at)
{
    uint32_t n;

    memcpy(&n, at, sizeof n);
    return n;
}

static inline size_t json_size(const uint8_t *v)
{
    if (*v >= JSON_SHORT_STRING)
        return 1u + *v - JSON_SHORT_STRING;
    if (*v >= JSON_ARRAY)
        return json_u32(v + 1);
    return *v == JSON_STRING ? 5 + (size_t)json_u32(v + 1) : *v >= JSON_INTEGER ? JSON_HEAD_BYTES : 1;
}

/* What lies behind a value: the next element, or a name's value. */
static inline const uint8_t *json_end(const uint8_t *v)
{
    return v + json_size(v);
}

static inline struct slice json_bytes(const uint8_t *v)
{
    return slice_of(v, json_size(v));
}

static inline struct slice json_string(const uint8_t *v)
{
    return *v >= JSON_SHORT_STRING ? slice_of(v + 1, *v - JSON_SHORT_STRING) : slice_of(v + 5, json_u32(v + 1));
}

static inline int64_t json_integer(const uint8_t *v)
{
    int64_t n;

    memcpy(&n, v + 1, sizeof n);
    return n;
}

/* Of any number. */
double json_double(const uint8_t *v);

/* Of an array or an object. The first child of an object is a name. */
static inline uint32_t json_count(const uint8_t *v)
{
    return json_u32(v + 5);
}

static inline const uint8_t *json_first(const uint8_t *v)
{
    return v + JSON_HEAD_BYTES;
}

/* How many positions of its array a child takes. */
static inline uint32_t json_span(const uint8_t *child)
{
    return *child == JSON_GAP ? json_count(child) : 1;
}

/* The nearest index that a non-empty array has. A negative one counts from the end. */
static inline int64_t json_nearest_index(int64_t index, int64_t count)
{
    if (index < 0)
        return index + count > 0 ? index + count : 0;
    return index < count ? index : count - 1;
}

/* index <= json_count; at the count it is the array's end. It must not lie inside a gap. */
const uint8_t *json_element(const uint8_t *array, size_t index);
/* The member's name, behind which its value lies; NULL if there is none. */
const uint8_t *json_member(const uint8_t *object, struct slice name);

/* 0 for what is no array or object. */
unsigned json_depth(const uint8_t *v);

/* False if the two have no order: they differ in kind, or are arrays or objects. All numbers are one kind. */
bool json_order(const uint8_t *a, const uint8_t *b, int *order);
/* The order of an object's names does not matter. */
bool json_is_same(const uint8_t *a, const uint8_t *b);

/* ---- Making values ---- */

void json_put_integer(struct buf *out, int64_t n);
void json_put_unsigned(struct buf *out, uint64_t n);
void json_put_double(struct buf *out, double n);
void json_put_string(struct buf *out, struct slice text);
void json_put_string_head(struct buf *out, size_t size); /* the caller appends the text */

/* Returns what json_put_close needs. */
size_t json_put_open(struct buf *out, enum json_kind kind);
void json_put_close(struct buf *out, size_t opened, size_t count);

#endif
