/*
 * text.c - RFC 8259, sections 6 and 7. Every byte is outside input.
 */
#include "engine/json/text.h"

#include "engine/json/value.h"

#include <math.h>
#include <stdlib.h>

/* ---- Strings ---- */

/* The bytes of the character at `at`, which is not ASCII; 0 if they are no valid UTF-8. */
static size_t utf8_size(const uint8_t *at, const uint8_t *end)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    size_t size = *at >= 0xf8 ? 0 : *at >= 0xf0 ? 4 : *at >= 0xe0 ? 3 : *at >= 0xc0 ? 2 : 0;
    uint32_t code = *at & (0xffu >> (size + 1));

    if (size == 0 || (size_t)(end - at) < size)
        return 0;
    for (size_t i = 1; i < size; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (at[i] & 0x3fu);
    }
    return code < least[size] || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff) ? 0 : size;
}

bool json_text_is_utf8(struct slice text)
{
    for (size_t at = 0, size; at < text.size; at += size) {
        size = text.data[at] < 0x80 ? 1 : utf8_size(text.data + at, text.data + text.size);
        if (size == 0)
            return false;
    }
    return true;
}

static void utf8_put(struct buf *out, uint32_t code)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    unsigned more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;

    buf_append_byte(out, (uint8_t)(leads[more] | code >> (6 * more)));
    while (more-- > 0)
        buf_append_byte(out, (uint8_t)(0x80 | (code >> (6 * more) & 0x3f)));
}

/* A backslash, u, and four hexadecimal digits. */
static bool unit_take(const uint8_t **at, const uint8_t *end, uint32_t *unit)
{
    if (end - *at < 6 || (*at)[0] != '\\' || (*at)[1] != 'u')
        return false;
    *unit = 0;
    for (int i = 2; i < 6; i++) {
        unsigned c = (*at)[i], letter = (c | 0x20) - 'a';

        if (c - '0' > 9 && letter > 5)
            return false;
        *unit = *unit << 4 | (c - '0' <= 9 ? c - '0' : letter + 10);
    }
    *at += 6;
    return true;
}

static const char *escape_take(const uint8_t **at, const uint8_t *end, uint8_t quote, struct buf *out)
{
    static const char letters[] = "\\/bfnrt", meanings[] = "\\/\b\f\n\r\t";
    const char *letter;
    uint32_t code, low;

    if (end - *at < 2)
        return "EOF while parsing a string";
    letter = memchr(letters, (*at)[1], sizeof letters - 1);
    if (letter != NULL || (*at)[1] == quote) {
        buf_append_byte(out, letter != NULL ? (uint8_t)meanings[letter - letters] : quote);
        *at += 2;
        return NULL;
    }
    if (!unit_take(at, end, &code))
        return "invalid escape";
    if (code >= 0xd800 && code <= 0xdfff) {
        if (code > 0xdbff || !unit_take(at, end, &low) || low < 0xdc00 || low > 0xdfff)
            return "lone surrogate in hex escape";
        code = 0x10000 + ((code - 0xd800) << 10 | (low - 0xdc00));
    }
    utf8_put(out, code);
    return NULL;
}

const char *json_text_string(const uint8_t **at, const uint8_t *end, struct buf *scratch, struct buf *out)
{
    const uint8_t quote = **at, *p = *at + 1, *run = p;
    const char *fault = NULL;

    buf_clear(scratch);
    while (fault == NULL && p < end && *p != quote) {
        if (*p == '\\') {
            buf_append(scratch, run, (size_t)(p - run));
            fault = escape_take(&p, end, quote, scratch);
            run = p;
        } else if (*p >= 0x80) {
            size_t size = utf8_size(p, end);

            fault = size == 0 ? "invalid UTF-8 in a string" : NULL;
            p += size;
        } else if (*p < 0x20) {
            fault = "control character (\\u0000-\\u001F) found while parsing a string";
        } else {
            p++;
        }
    }
    *at = p;
    if (fault != NULL || p == end)
        return fault != NULL ? fault : "EOF while parsing a string";
    json_put_string_head(out, scratch->size + (size_t)(p - run));
    buf_append_slice(out, buf_slice(scratch));
    buf_append(out, run, (size_t)(p - run));
    *at = p + 1;
    return NULL;
}

/* ---- Numbers ---- */

struct digits {
    uint64_t value;
    bool overflows;
};

/* Returns how many there were. */
static size_t digits_take(const uint8_t **at, const uint8_t *end, struct digits *d)
{
    const uint8_t *from = *at;

    for (; *at < end && **at >= '0' && **at <= '9'; ++*at)
        d->overflows |= __builtin_mul_overflow(d->value, 10, &d->value) || __builtin_add_overflow(d->value, **at - '0', &d->value);
    return (size_t)(*at - from);
}

static double double_of(const uint8_t *from, const uint8_t *to)
{
    struct buf text = {0};
    double n;

    buf_append(&text, from, (size_t)(to - from));
    buf_append_byte(&text, '\0');
    n = strtod((const char *)text.data, NULL);
    buf_free(&text);
    return n;
}

const char *json_text_number(const uint8_t **at, const uint8_t *end, struct buf *out)
{
    static const double tens[] = {1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15};
    const uint8_t *from = *at;
    bool negative = *from == '-', has_exponent;
    struct digits d = {0}, exponent = {0};
    size_t whole, decimals = 0;
    double n;

    *at += negative;
    whole = digits_take(at, end, &d);
    if (whole == 0 || (whole > 1 && from[negative] == '0'))
        return "invalid number";
    if (*at < end && **at == '.') {
        ++*at;
        if ((decimals = digits_take(at, end, &d)) == 0)
            return "invalid number";
    }
    has_exponent = *at < end && (**at | 0x20) == 'e';
    if (has_exponent) {
        *at += 1 + (*at + 1 < end && ((*at)[1] == '+' || (*at)[1] == '-'));
        if (digits_take(at, end, &exponent) == 0)
            return "invalid number";
    }
    if (decimals == 0 && !has_exponent && !d.overflows && (!negative || d.value - 1 <= INT64_MAX)) {
        if (negative)
            json_put_integer(out, -(int64_t)(d.value - 1) - 1);
        else
            json_put_unsigned(out, d.value);
        return NULL;
    }
    if (!has_exponent && whole + decimals < sizeof tens / sizeof *tens) /* both are exact, so the quotient is rounded correctly */
        n = (negative ? -(double)d.value : (double)d.value) / tens[decimals];
    else
        n = double_of(from, *at);
    if (isinf(n))
        return "number out of range";
    json_put_double(out, n);
    return NULL;
}
