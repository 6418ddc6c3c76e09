/*
 * print.c - numbers and escapes are written as RedisJSON writes them. Recursion is bounded by JSON_DEPTH_MAX.
 */
#include "engine/json/print.h"

#include "base/check.h"
#include "base/num.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { PLAIN_DIGITS_MAX = 16, PLAIN_ZEROS_MAX = 4, QUICK_DECIMALS_MAX = 9 }; /* beyond the first two a number has an exponent */

static void print_string(struct buf *out, struct slice text)
{
    static const char specials[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    size_t run = 0;

    buf_append_byte(out, '"');
    for (size_t i = 0; i < text.size; i++) {
        const char *special;

        if (text.data[i] >= 0x20 && text.data[i] != '"' && text.data[i] != '\\')
            continue;
        buf_append(out, text.data + run, i - run);
        run = i + 1;
        special = memchr(specials, text.data[i], sizeof specials - 1);
        if (special != NULL)
            buf_append(out, (const char[]){'\\', letters[special - specials]}, 2);
        else
            buf_append_format(out, "\\u%04x", text.data[i]);
    }
    if (run < text.size)
        buf_append(out, text.data + run, text.size - run);
    buf_append_byte(out, '"');
}

/* The fewest digits that read back as n, which is not negative. *point: how many of them stand before the decimal point. */
static size_t shortest_digits(double n, char digits[NUM_TEXT_MAX], int *point)
{
    char text[NUM_TEXT_MAX];
    size_t count = 0;
    double scale = 1;

    for (int decimals = 0; decimals <= QUICK_DECIMALS_MAX && n * scale < 1e15; decimals++) {
        uint64_t scaled = (uint64_t)llround(n * scale);

        if ((double)scaled / scale == n) {
            count = num_format_u64(digits, scaled);
            *point = (int)count - decimals;
            return count;
        }
        scale *= 10;
    }
    for (int precision = isnormal(n) ? DBL_DIG - 1 : 0; precision < DBL_DECIMAL_DIG; precision++) {
        snprintf(text, sizeof text, "%.*e", precision, n);
        if (strtod(text, NULL) == n)
            break;
    }
    for (const char *at = text; *at != 'e'; at++)
        if (*at != '.')
            digits[count++] = *at;
    *point = (int)strtol(strchr(text, 'e') + 1, NULL, 10) + 1;
    while (count > 1 && digits[count - 1] == '0')
        count--;
    return count;
}

static void print_double(struct buf *out, double n)
{
    static const char zeros[PLAIN_DIGITS_MAX + 1] = "0000000000000000";
    char digits[NUM_TEXT_MAX] = "";
    int point;
    size_t count = shortest_digits(fabs(n), digits, &point);

    if (signbit(n))
        buf_append_byte(out, '-');
    if (point > PLAIN_DIGITS_MAX || point < -PLAIN_ZEROS_MAX) {
        buf_append_format(out, "%c%s%.*se%d", digits[0], count > 1 ? "." : "", (int)count - 1, digits + 1, point - 1);
    } else if (point <= 0) {
        buf_append(out, "0.", 2);
        buf_append(out, zeros, (size_t)-point);
        buf_append(out, digits, count);
    } else if ((size_t)point >= count) {
        buf_append(out, digits, count);
        buf_append(out, zeros, (size_t)point - count);
        buf_append(out, ".0", 2);
    } else {
        buf_append(out, digits, (size_t)point);
        buf_append_byte(out, '.');
        buf_append(out, digits + point, count - (size_t)point);
    }
}

static void print_line(struct json_printer *p)
{
    buf_append_slice(p->out, p->newline);
    for (unsigned i = 0; p->indent.size > 0 && i < p->level && !json_print_is_full(p); i++)
        buf_append_slice(p->out, p->indent);
}

void json_print_open(struct json_printer *p, char bracket)
{
    buf_append_byte(p->out, (uint8_t)bracket);
    p->level++;
}

void json_print_next(struct json_printer *p, bool first)
{
    if (!first)
        buf_append_byte(p->out, ',');
    print_line(p);
}

void json_print_name(struct json_printer *p, struct slice name)
{
    print_string(p->out, name);
    buf_append_byte(p->out, ':');
    buf_append_slice(p->out, p->space);
}

void json_print_close(struct json_printer *p, char bracket, bool empty)
{
    p->level--;
    if (!empty && !json_print_is_full(p))
        print_line(p);
    buf_append_byte(p->out, (uint8_t)bracket);
}

static void print_container(struct json_printer *p, const uint8_t *v) /* NOLINT(misc-no-recursion) */
{
    json_print_open(p, *v == JSON_OBJECT ? '{' : '[');
    for (const uint8_t *at = json_first(v), *end = json_end(v); at < end && !json_print_is_full(p); at = json_end(at)) {
        json_print_next(p, at == json_first(v));
        if (*v == JSON_OBJECT) {
            json_print_name(p, json_string(at));
            at = json_end(at);
        }
        json_print(p, at);
    }
    json_print_close(p, *v == JSON_OBJECT ? '}' : ']', json_count(v) == 0);
}

void json_print(struct json_printer *p, const uint8_t *v) /* NOLINT(misc-no-recursion) */
{
    char text[NUM_TEXT_MAX];

    switch (json_kind(v)) {
    case JSON_NULL: buf_append_slice(p->out, SLICE_LITERAL("null")); break;
    case JSON_FALSE: buf_append_slice(p->out, SLICE_LITERAL("false")); break;
    case JSON_TRUE: buf_append_slice(p->out, SLICE_LITERAL("true")); break;
    case JSON_INTEGER: buf_append(p->out, text, num_format_i64(text, json_integer(v))); break;
    case JSON_UNSIGNED: buf_append(p->out, text, num_format_u64(text, (uint64_t)json_integer(v))); break;
    case JSON_DOUBLE: print_double(p->out, json_double(v)); break;
    case JSON_STRING: print_string(p->out, json_string(v)); break;
    case JSON_ARRAY:
    case JSON_OBJECT: print_container(p, v); break;
    case JSON_BTREE:
    case JSON_GAP: check(false);
    }
}
