/*
 * toml_syntax.c - keys, values and the four kinds of strings.
 */
#include "server/conf/toml_syntax.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/num.h"
#include "server/conf/text.h"

struct toml {
    const char *p, *end;
    char table[TOML_PATH_BYTES]; /* "" or with a dot at its end */
    char *words[TOML_WORDS_MAX];
    size_t count;
    struct buf string;
    toml_take *take;
    void *context;
};

static enum err invalid(const char *text)
{
    return err_set(ERR_INVALID, "%s", text);
}

static bool at(const struct toml *t, const char *text)
{
    size_t size = strlen(text);

    return (size_t)(t->end - t->p) >= size && memcmp(t->p, text, size) == 0;
}

static void blanks(struct toml *t)
{
    while (t->p < t->end && (*t->p == ' ' || *t->p == '\t'))
        t->p++;
}

/* Blanks, and line ends and comments too: between statements and inside arrays. */
static void space(struct toml *t)
{
    while (t->p < t->end && (isspace((unsigned char)*t->p) || *t->p == '#')) {
        if (*t->p == '#')
            while (t->p < t->end && *t->p != '\n')
                t->p++;
        else
            t->p++;
    }
}

static enum err add(struct toml *t, const char *text, size_t size)
{
    if (t->count == TOML_WORDS_MAX)
        return err_set(ERR_INVALID, "array of more than %d values", (int)TOML_WORDS_MAX);
    t->words[t->count] = strndup(text, size);
    check(t->words[t->count++] != NULL);
    return OK;
}

/* ---- Strings ---- */

static enum err unicode_escape(struct toml *t, int digits)
{
    uint32_t code = 0;
    uint8_t wide[4];
    struct buf utf16 = {0};
    enum err e;

    for (int i = 0; i < digits; i++, t->p++) {
        if (t->p == t->end || !isxdigit((unsigned char)*t->p))
            return err_set(ERR_INVALID, "\\%c in a string needs %d hexadecimal digits", digits == 4 ? 'u' : 'U', digits);
        code = code << 4 | (uint32_t)(isdigit((unsigned char)*t->p) ? *t->p - '0' : (*t->p | 0x20) - 'a' + 10);
    }
    if (code == 0 || code > 0x10ffff || (code >= 0xd800 && code < 0xe000))
        return err_set(ERR_INVALID, "U+%04X in a string is not a valid character", (unsigned)code);
    if (code >= 0x10000) {
        uint32_t high = 0xd800 + ((code - 0x10000) >> 10), low = 0xdc00 + ((code - 0x10000) & 0x3ff);

        wide[0] = (uint8_t)(high >> 8), wide[1] = (uint8_t)high, wide[2] = (uint8_t)(low >> 8), wide[3] = (uint8_t)low;
    } else {
        wide[0] = (uint8_t)(code >> 8), wide[1] = (uint8_t)code;
    }
    buf_append(&utf16, "\xfe\xff", 2);
    buf_append(&utf16, wide, code >= 0x10000 ? 4 : 2);
    e = text_decode(buf_slice(&utf16), &t->string);
    buf_free(&utf16);
    return e;
}

/* Behind a backslash. */
static enum err escape(struct toml *t, bool many_lines)
{
    static const char from[] = "btnfre\"\\", to[] = "\b\t\n\f\r\x1b\"\\";
    const char *known;
    const char *p = t->p;

    while (many_lines && p < t->end && (*p == ' ' || *p == '\t' || *p == '\r'))
        p++;
    if (many_lines && p < t->end && *p == '\n') { /* the line goes on at its next visible character */
        while (p < t->end && isspace((unsigned char)*p))
            p++;
        t->p = p;
        return OK;
    }
    if (t->p < t->end && (*t->p == 'u' || *t->p == 'U'))
        return unicode_escape(t, *t->p++ == 'u' ? 4 : 8);
    if (t->p == t->end || (known = strchr(from, *t->p)) == NULL || *known == '\0')
        return invalid("unknown escape in a string (put a path that contains \\ in single quotes)");
    buf_append_byte(&t->string, (uint8_t)to[known - from]);
    t->p++;
    return OK;
}

/* One of "...", '...', """...""", '''...'''; into t->string. */
static enum err string(struct toml *t)
{
    char quote = *t->p, close[4] = {quote, quote, quote, 0};
    bool many_lines = at(t, close);

    buf_clear(&t->string);
    if (!many_lines)
        close[1] = '\0';
    t->p += strlen(close);
    if (many_lines && at(t, "\r\n"))
        t->p += 2;
    else if (many_lines && at(t, "\n"))
        t->p++;
    while (t->p < t->end && (many_lines || *t->p != '\n')) {
        if (at(t, close)) {
            t->p += strlen(close);
            while (many_lines && t->p < t->end && *t->p == quote) { /* up to two may stand before the closing ones */
                buf_append_byte(&t->string, (uint8_t)quote);
                t->p++;
            }
            return OK;
        }
        if (t->string.size >= TOML_STRING_BYTES_MAX)
            return err_set(ERR_INVALID, "string of more than %d bytes", (int)TOML_STRING_BYTES_MAX);
        if (*t->p == '\\' && quote == '"') {
            t->p++;
            TRY(escape(t, many_lines));
        } else {
            buf_append_byte(&t->string, (uint8_t)*t->p++);
        }
    }
    return invalid("string without its closing quote");
}

/* ---- Numbers and the like ---- */

/* Digits of a base with single _ between them; into `out` without those. */
static bool digits_take(const char *text, size_t size, int base, char *out)
{
    size_t n = 0;

    for (size_t i = 0; i < size; i++) {
        int c = (unsigned char)text[i], digit = isdigit(c) ? c - '0' : isxdigit(c) ? (c | 0x20) - 'a' + 10 : 99;

        if (c == '_' && i > 0 && i + 1 < size && text[i - 1] != '_')
            continue;
        if (digit >= base)
            return false;
        out[n++] = (char)c;
    }
    out[n] = '\0';
    return n > 0;
}

static enum err number(struct toml *t, const char *text, size_t size)
{
    static const struct {
        const char *prefix;
        int base;
    } bases[] = {{"0x", 16}, {"0o", 8}, {"0b", 2}};
    char digits[80], out[88];
    size_t sign = size > 0 && (text[0] == '-' || text[0] == '+'), n = 0;
    double value;

    for (size_t i = 0; i < 3; i++)
        if (size > 2 && memcmp(text, bases[i].prefix, 2) == 0 && digits_take(text + 2, size - 2, bases[i].base, digits)) {
            errno = 0;
            snprintf(out, sizeof out, "%lld", strtoll(digits, NULL, bases[i].base));
            return errno == 0 ? add(t, out, strlen(out)) : invalid("the number is too large");
        }
    if (digits_take(text + sign, size - sign, 10, digits)) {
        if (digits[0] == '0' && digits[1] != '\0')
            return invalid("a number must not begin with 0 (write an octal number as 0o777)");
        snprintf(out, sizeof out, "%s%s", text[0] == '-' && strcmp(digits, "0") != 0 ? "-" : "", digits);
        return add(t, out, strlen(out));
    }
    for (size_t i = text[0] == '+'; i < size; i++) {
        if (text[i] != '_')
            digits[n++] = text[i];
        else if (i == 0 || i + 1 == size || !isdigit((unsigned char)text[i - 1]) || !isdigit((unsigned char)text[i + 1]))
            return ERR_NOT_FOUND;
    }
    if (!num_parse_double(slice_of(digits, n), &value))
        return ERR_NOT_FOUND;
    return add(t, out, num_format_double(out, value)); /* 7000.0, as some programs write it, is 7000 */
}

static enum err bare(struct toml *t)
{
    const char *start = t->p;
    size_t size;
    enum err e = ERR_NOT_FOUND;

    while (t->p < t->end && strchr(" \t\r\n,]}#=", *t->p) == NULL)
        t->p++;
    size = (size_t)(t->p - start);
    if (size == 0)
        return invalid("a value is missing");
    if (size == 4 && memcmp(start, "true", 4) == 0)
        return add(t, "yes", 3);
    if (size == 5 && memcmp(start, "false", 5) == 0)
        return add(t, "no", 2);
    if (size < 64 && (isdigit((unsigned char)*start) || *start == '-' || *start == '+'))
        e = number(t, start, size);
    if (e != ERR_NOT_FOUND)
        return e;
    return err_set(ERR_INVALID, "this is not a valid value: strings need quotes, and booleans are true or false");
}

/* ---- Structure ---- */

/* One part or several with dots; appended to the path with a dot at the end. */
static enum err key(struct toml *t, char path[TOML_PATH_BYTES])
{
    size_t n = strlen(path);

    for (;;) {
        struct slice part;

        blanks(t);
        if (t->p < t->end && (*t->p == '"' || *t->p == '\'')) {
            TRY(string(t));
            part = buf_slice(&t->string);
        } else {
            const char *start = t->p;

            while (t->p < t->end && (isalnum((unsigned char)*t->p) || *t->p == '_' || *t->p == '-'))
                t->p++;
            part = slice_of(start, (size_t)(t->p - start));
        }
        if (part.size == 0)
            return invalid("expected a key");
        if (n + part.size + 2 > TOML_PATH_BYTES || memchr(part.data, 0, part.size) != NULL)
            return invalid("key too long");
        memcpy(path + n, part.data, part.size);
        n += part.size;
        path[n++] = '.';
        path[n] = '\0';
        blanks(t);
        if (t->p == t->end || *t->p != '.')
            return OK;
        t->p++;
    }
}

static enum err assignment(struct toml *t, const char *prefix, int depth);

static enum err inline_table(struct toml *t, const char *path, int depth)
{
    t->p++;
    space(t);
    if (t->p < t->end && *t->p == '}') {
        t->p++;
        return OK;
    }
    for (;;) {
        TRY(assignment(t, path, depth + 1));
        space(t);
        if (t->p == t->end || (*t->p != ',' && *t->p != '}'))
            return invalid("inline table without its closing brace");
        if (*t->p++ == '}')
            return OK;
        space(t);
        if (t->p < t->end && *t->p == '}') {
            t->p++;
            return OK;
        }
    }
}

static enum err value(struct toml *t, int depth)
{
    if (depth > TOML_DEPTH_MAX)
        return invalid("values are nested too deeply");
    if (t->p < t->end && (*t->p == '"' || *t->p == '\'')) {
        TRY(string(t));
        return add(t, t->string.size > 0 ? (const char *)t->string.data : "", t->string.size);
    }
    if (t->p == t->end || *t->p != '[')
        return t->p < t->end && *t->p == '{' ? invalid("a table within an array is not supported") : bare(t);
    t->p++;
    for (;;) {
        space(t);
        if (t->p < t->end && *t->p == ']') {
            t->p++;
            return OK;
        }
        TRY(value(t, depth + 1));
        space(t);
        if (t->p < t->end && *t->p == ',')
            t->p++;
        else if (t->p == t->end || *t->p != ']')
            return invalid("array without its closing bracket");
    }
}

static void words_drop(struct toml *t)
{
    for (size_t i = 0; i < t->count; i++)
        free(t->words[i]);
    t->count = 0;
}

static enum err assignment(struct toml *t, const char *prefix, int depth)
{
    char path[TOML_PATH_BYTES];
    enum err e;

    if (depth > TOML_DEPTH_MAX)
        return invalid("values are nested too deeply");
    snprintf(path, sizeof path, "%s", prefix);
    TRY(key(t, path));
    blanks(t);
    if (t->p == t->end || *t->p != '=')
        return err_set(ERR_INVALID, "expected '=' behind '%.*s'", (int)(strlen(path) - strlen(prefix)) - 1, path + strlen(prefix));
    t->p++;
    blanks(t);
    if (t->p < t->end && *t->p == '{')
        return inline_table(t, path, depth);
    path[strlen(path) - 1] = '\0';
    e = value(t, depth);
    if (e == OK)
        e = t->take(t->context, path, t->words, t->count);
    words_drop(t);
    return e;
}

/* One table header or assignment; the line must end behind it. */
static enum err statement(struct toml *t)
{
    if (at(t, "[["))
        return invalid("an array of tables is not supported: write [name]");
    if (*t->p == '[') {
        t->p++;
        t->table[0] = '\0';
        TRY(key(t, t->table));
        if (t->p == t->end || *t->p++ != ']')
            return invalid("table name without its closing bracket");
    } else {
        TRY(assignment(t, t->table, 0));
    }
    blanks(t);
    if (t->p < t->end && *t->p != '\n' && *t->p != '\r' && *t->p != '#')
        return invalid("unexpected text after the value");
    return OK;
}

enum err toml_read(struct slice text, toml_take *take, void *context, const char **line)
{
    struct toml t = {.p = (const char *)text.data, .end = (const char *)text.data + text.size, .take = take, .context = context};
    enum err e = OK;

    while (e == OK) {
        space(&t);
        *line = t.p;
        if (t.p == t.end)
            break;
        e = statement(&t);
    }
    words_drop(&t);
    buf_free(&t.string);
    return e;
}
