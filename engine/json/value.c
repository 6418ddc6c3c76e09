/*
 * value.c - looking into values, comparing them, and making them. Recursion is bounded by JSON_DEPTH_MAX.
 */
#include "engine/json/value.h"

#include "base/check.h"
#include "engine/json/members.h"

double json_double(const uint8_t *v)
{
    double n;

    if (*v != JSON_DOUBLE)
        return *v == JSON_INTEGER ? (double)json_integer(v) : (double)(uint64_t)json_integer(v);
    memcpy(&n, v + 1, sizeof n);
    return n;
}

const uint8_t *json_element(const uint8_t *array, size_t index)
{
    const uint8_t *at = json_first(array);

    if (index == json_count(array))
        return json_end(array);
    for (; index > 0; at = json_end(at)) {
        check(json_span(at) <= index);
        index -= json_span(at);
    }
    return at;
}

const uint8_t *json_member(const uint8_t *object, struct slice name)
{
    for (const uint8_t *at = json_first(object), *end = json_end(object); at < end;) {
        struct slice own = json_string(at);

        if (own.size == name.size && (name.size == 0 || (own.data[name.size - 1] == name.data[name.size - 1] && slice_equal(own, name))))
            return at;
        at = json_end(own.data + own.size);
    }
    return NULL;
}

unsigned json_depth(const uint8_t *v) /* NOLINT(misc-no-recursion) */
{
    unsigned most = 0;

    if (!json_is_container(v))
        return 0;
    for (const uint8_t *at = json_first(v), *end = json_end(v); at < end; at = json_end(at)) {
        unsigned depth = json_depth(at);

        most = depth > most ? depth : most;
    }
    return most + 1;
}

static int number_order(const uint8_t *a, const uint8_t *b)
{
    if (*a == JSON_DOUBLE || *b == JSON_DOUBLE)
        return (json_double(a) > json_double(b)) - (json_double(a) < json_double(b));
    if (*a != *b)
        return *a == JSON_UNSIGNED ? 1 : -1;
    return (json_integer(a) > json_integer(b)) - (json_integer(a) < json_integer(b)); /* two unsigned ones both have the sign bit */
}

bool json_order(const uint8_t *a, const uint8_t *b, int *order)
{
    if (json_is_number(a) && json_is_number(b))
        *order = number_order(a, b);
    else if (json_kind(a) == JSON_STRING && json_kind(b) == JSON_STRING)
        *order = slice_compare(json_string(a), json_string(b));
    else if (*a <= JSON_TRUE && *b <= JSON_TRUE && (*a == JSON_NULL) == (*b == JSON_NULL))
        *order = *a - *b;
    else
        return false;
    return true;
}

bool json_is_same(const uint8_t *a, const uint8_t *b) /* NOLINT(misc-no-recursion) */
{
    struct json_members members;
    bool equal = true;
    int order;

    if (!json_is_container(a) || *a != *b)
        return json_order(a, b, &order) && order == 0;
    if (json_count(a) != json_count(b))
        return false;
    if (*a == JSON_ARRAY) {
        for (const uint8_t *x = json_first(a), *y = json_first(b); equal && x < json_end(a); x = json_end(x), y = json_end(y))
            equal = json_is_same(x, y);
        return equal;
    }
    json_members_index(&members, b);
    for (const uint8_t *name = json_first(a); equal && name < json_end(a); name = json_end(json_end(name))) {
        const uint8_t *other = json_members_find(&members, json_string(name));

        equal = other != NULL && json_is_same(json_end(name), other);
    }
    json_members_free(&members);
    return equal;
}

/* ---- Making values ---- */

static void put_number(struct buf *out, enum json_kind kind, const void *bytes)
{
    uint8_t *at = buf_reserve(out, JSON_HEAD_BYTES);

    at[0] = (uint8_t)kind;
    memcpy(at + 1, bytes, JSON_HEAD_BYTES - 1);
    out->size += JSON_HEAD_BYTES;
}

void json_put_integer(struct buf *out, int64_t n)
{
    put_number(out, JSON_INTEGER, &n);
}

void json_put_unsigned(struct buf *out, uint64_t n)
{
    put_number(out, n > INT64_MAX ? JSON_UNSIGNED : JSON_INTEGER, &n);
}

void json_put_double(struct buf *out, double n)
{
    put_number(out, JSON_DOUBLE, &n);
}

void json_put_string_head(struct buf *out, size_t size)
{
    uint32_t length = (uint32_t)size;

    buf_append_byte(out, size < JSON_SHORT_STRING ? (uint8_t)(JSON_SHORT_STRING + size) : JSON_STRING);
    if (size >= JSON_SHORT_STRING)
        buf_append(out, &length, sizeof length);
}

void json_put_string(struct buf *out, struct slice text)
{
    json_put_string_head(out, text.size);
    buf_append_slice(out, text);
}

size_t json_put_open(struct buf *out, enum json_kind kind)
{
    const uint64_t unknown = 0;

    put_number(out, kind, &unknown);
    return out->size - JSON_HEAD_BYTES;
}

void json_put_close(struct buf *out, size_t opened, size_t count)
{
    const uint32_t head[2] = {(uint32_t)(out->size - opened), (uint32_t)count};

    memcpy(out->data + opened + 1, head, sizeof head);
}
