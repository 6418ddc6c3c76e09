/*
 * parse.c - JSON text, by recursive descent that JSON_DEPTH_MAX bounds. The errors are worded as RedisJSON's are.
 */
#include "engine/json/parse.h"

#include "engine/json/members.h"
#include "engine/json/text.h"

struct parser {
    const uint8_t *at, *end;
    struct buf *out, scratch;
    size_t out_max;
};

/* The next byte that is no white space; 0 at the end. */
static uint8_t peek(struct parser *p)
{
    while (p->at < p->end && json_text_is_space(*p->at))
        p->at++;
    return p->at < p->end ? *p->at : 0;
}

static const char *word(struct parser *p, struct slice text, enum json_kind kind)
{
    if ((size_t)(p->end - p->at) < text.size || memcmp(p->at, text.data, text.size) != 0)
        return "expected ident";
    p->at += text.size;
    buf_append_byte(p->out, (uint8_t)kind);
    return NULL;
}

static const char *name(struct parser *p)
{
    const char *fault = peek(p) == '"' ? json_text_string(&p->at, p->end, &p->scratch, p->out) : "key must be a string";

    if (fault != NULL || peek(p) != ':')
        return fault != NULL ? fault : "expected `:`";
    p->at++;
    return NULL;
}

static const char *value(struct parser *p, unsigned depth);

static const char *container(struct parser *p, bool object, unsigned depth) /* NOLINT(misc-no-recursion) */
{
    size_t opened = json_put_open(p->out, object ? JSON_OBJECT : JSON_ARRAY), count = 0;
    const uint8_t closer = object ? '}' : ']';

    if (depth == JSON_DEPTH_MAX)
        return JSON_TOO_DEEP;
    for (p->at++; peek(p) != closer; count++) {
        const char *fault;

        if (p->at == p->end)
            return object ? "EOF while parsing an object" : "EOF while parsing a list";
        if (count > 0 && *p->at != ',')
            return object ? "expected `,` or `}`" : "expected `,` or `]`";
        p->at += count > 0;
        if (peek(p) == closer)
            return "trailing comma";
        if ((object && (fault = name(p)) != NULL) || (fault = value(p, depth + 1)) != NULL)
            return fault;
    }
    p->at++;
    (object ? json_put_close_object : json_put_close)(p->out, opened, count);
    return NULL;
}

static const char *value(struct parser *p, unsigned depth) /* NOLINT(misc-no-recursion) */
{
    uint8_t first = peek(p);

    if (p->out->size > p->out_max)
        return JSON_TOO_LARGE;
    switch (first) {
    case '"': return json_text_string(&p->at, p->end, &p->scratch, p->out);
    case '[': return container(p, false, depth);
    case '{': return container(p, true, depth);
    case 'n': return word(p, SLICE_LITERAL("null"), JSON_NULL);
    case 'f': return word(p, SLICE_LITERAL("false"), JSON_FALSE);
    case 't': return word(p, SLICE_LITERAL("true"), JSON_TRUE);
    default: break;
    }
    if (first == '-' || (first >= '0' && first <= '9'))
        return json_text_number(&p->at, p->end, p->out);
    return p->at == p->end ? "EOF while parsing a value" : "expected value";
}

static enum err refuse(struct slice text, size_t at, const char *fault)
{
    size_t line = 1, line_start = 0;

    if (at == 0 && text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0)
        fault = "expected value, but found a byte-order mark";
    for (size_t i = 0; i < at; i++)
        if (text.data[i] == '\n') {
            line++;
            line_start = i + 1;
        }
    return err_set(ERR_INVALID, "%s at line %zu column %zu", fault, line, at - line_start + (at < text.size));
}

enum err json_parse(struct slice text, struct buf *out)
{
    struct parser p = {.at = text.data, .out = out, .out_max = out->size + JSON_BYTES_MAX};
    const char *fault;

    if (text.size == 0)
        return refuse(text, 0, "EOF while parsing a value");
    p.end = text.data + text.size;
    fault = value(&p, 0);
    buf_free(&p.scratch);
    if (fault == NULL && out->size > p.out_max)
        fault = JSON_TOO_LARGE;
    if (fault == NULL && (peek(&p) != 0 || p.at < p.end))
        fault = "trailing characters";
    return fault == NULL ? OK : refuse(text, (size_t)(p.at - text.data), fault);
}
