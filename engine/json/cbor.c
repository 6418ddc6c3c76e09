/*
 * cbor.c - the part of CBOR that can stand for JSON, with definite lengths. Recursion is bounded by JSON_DEPTH_MAX.
 */
#include "engine/json/members.h"
#include "engine/json/parse.h"
#include "engine/json/text.h"

#include <math.h>

enum major { POSITIVE, NEGATIVE, BYTES, TEXT, ARRAY, MAP, TAG, SIMPLE };
enum { SIMPLE_FALSE = 20, SIMPLE_TRUE, SIMPLE_NULL, ARGUMENT_FOLLOWS = 24, ARGUMENT_LAST = 27 };

/* A typed array's tag is 010fsell: float, signed, little-endian, and the size. RedisJSON has a tag of its own for bfloat16. */
enum { TYPED_FIRST = 64, TYPED_LAST = 86, TYPED_FLOAT = 16, TYPED_SIGNED = 8, TYPED_LITTLE = 4, TYPED_BFLOAT16 = 0x10000 };

struct reader {
    struct slice rest;
    struct buf *out;
    size_t out_max;
};

struct head {
    enum major major;
    size_t width; /* bytes of the argument; 0: it was in the first byte */
    uint64_t argument;
};

static enum err bad(const char *what)
{
    return err_set(ERR_INVALID, "the CBOR of a JSON document has %s", what);
}

static enum err take(struct reader *r, uint64_t size, struct slice *out)
{
    if (size > r->rest.size)
        return bad("been cut");
    *out = slice_of(r->rest.data, size);
    r->rest = slice_of(r->rest.data + size, r->rest.size - size);
    return OK;
}

static uint64_t number_of(const uint8_t *bytes, size_t width, bool little)
{
    uint64_t n = 0;

    for (size_t i = 0; i < width; i++)
        n = n << 8 | bytes[little ? width - 1 - i : i];
    return n;
}

static enum err head_take(struct reader *r, struct head *h)
{
    struct slice bytes = SLICE_LITERAL("\xff");

    TRY(take(r, 1, &bytes));
    *h = (struct head){.major = (enum major)(bytes.data[0] >> 5), .argument = bytes.data[0] & 31u};
    if (h->argument < ARGUMENT_FOLLOWS)
        return OK;
    if (h->argument > ARGUMENT_LAST)
        return bad("an indefinite length");
    h->width = (size_t)1 << (h->argument - ARGUMENT_FOLLOWS);
    TRY(take(r, h->width, &bytes));
    h->argument = number_of(bytes.data, bytes.size, false);
    return OK;
}

static void put_float(struct buf *out, uint64_t bits, size_t width)
{
    uint32_t narrow = (uint32_t)bits;
    int exponent = (int)(bits >> 10 & 31);
    float single;
    double n;

    if (width == 2) {
        n = exponent == 31 ? NAN : exponent == 0 ? ldexp(narrow & 1023, -24) : ldexp((narrow & 1023) + 1024, exponent - 25);
        n = bits & 0x8000 ? -n : n;
    } else if (width == 4) {
        memcpy(&single, &narrow, sizeof single);
        n = single;
    } else {
        memcpy(&n, &bits, sizeof n);
    }
    if (isfinite(n))
        json_put_double(out, n);
    else
        buf_append_byte(out, JSON_NULL);
}

static enum err typed_array(struct reader *r, uint64_t tag)
{
    bool is_float = (tag & TYPED_FLOAT) != 0;
    size_t width = tag == TYPED_BFLOAT16 ? 2 : (size_t)1 << ((tag & 3) + is_float), opened = json_put_open(r->out, JSON_ARRAY);
    struct slice bytes = {0};
    struct head h = {0};

    if ((tag != TYPED_BFLOAT16 && (tag < TYPED_FIRST || tag > TYPED_LAST)) || width > sizeof(uint64_t))
        return bad("an unknown tag");
    TRY(head_take(r, &h));
    if (h.major != BYTES || h.argument % width != 0)
        return bad("a malformed typed array");
    TRY(take(r, h.argument, &bytes));
    if (bytes.size / width > JSON_BYTES_MAX / JSON_HEAD_BYTES)
        return err_set(ERR_INVALID, JSON_TOO_LARGE);
    for (size_t at = 0; at < bytes.size; at += width) {
        uint64_t bits = number_of(bytes.data + at, width, tag == TYPED_BFLOAT16 || (tag & TYPED_LITTLE) != 0);
        uint64_t sign = UINT64_C(1) << (8 * width - 1);

        if (tag == TYPED_BFLOAT16)
            put_float(r->out, bits << 16, 4);
        else if (is_float)
            put_float(r->out, bits, width);
        else if (tag & TYPED_SIGNED)
            json_put_integer(r->out, (int64_t)((bits ^ sign) - sign));
        else
            json_put_unsigned(r->out, bits);
    }
    json_put_close(r->out, opened, bytes.size / width);
    return OK;
}

static enum err scalar(struct reader *r, const struct head *h)
{
    struct slice text = {0};

    if (h->major == POSITIVE) {
        json_put_unsigned(r->out, h->argument);
    } else if (h->major == NEGATIVE && h->argument <= INT64_MAX) {
        json_put_integer(r->out, -1 - (int64_t)h->argument);
    } else if (h->major == TEXT) {
        TRY(take(r, h->argument, &text));
        if (!json_text_is_utf8(text))
            return bad("a string that is not UTF-8");
        json_put_string(r->out, text);
    } else if (h->major == SIMPLE && h->width >= 2) {
        put_float(r->out, h->argument, h->width);
    } else if (h->major == SIMPLE && h->argument >= SIMPLE_FALSE && h->argument <= SIMPLE_NULL) {
        buf_append_byte(r->out, h->argument == SIMPLE_NULL ? JSON_NULL : h->argument == SIMPLE_TRUE ? JSON_TRUE : JSON_FALSE);
    } else {
        return bad("a value that JSON lacks");
    }
    return OK;
}

static enum err item(struct reader *r, unsigned depth) /* NOLINT(misc-no-recursion) */
{
    struct head h = {0}, name = {0};
    size_t opened;

    if (r->out->size > r->out_max)
        return err_set(ERR_INVALID, JSON_TOO_LARGE);
    TRY(head_take(r, &h));
    if (h.major != ARRAY && h.major != MAP && h.major != TAG)
        return scalar(r, &h);
    if (depth == JSON_DEPTH_MAX)
        return err_set(ERR_INVALID, JSON_TOO_DEEP);
    if (h.major == TAG)
        return typed_array(r, h.argument);
    opened = json_put_open(r->out, h.major == MAP ? JSON_OBJECT : JSON_ARRAY);
    for (uint64_t i = 0; i < h.argument; i++) { /* each takes a byte at least, so a false count ends with the input */
        if (h.major == MAP) {
            TRY(head_take(r, &name));
            TRY(name.major == TEXT ? scalar(r, &name) : bad("a name that is no string"));
        }
        TRY(item(r, depth + 1));
    }
    (h.major == MAP ? json_put_close_object : json_put_close)(r->out, opened, h.argument);
    return OK;
}

enum err json_parse_cbor(struct slice bytes, struct buf *out)
{
    struct reader r = {.rest = bytes, .out = out, .out_max = out->size + JSON_BYTES_MAX};

    TRY(item(&r, 0));
    if (out->size > r.out_max)
        return err_set(ERR_INVALID, JSON_TOO_LARGE);
    return r.rest.size == 0 ? OK : bad("bytes behind its end");
}
