/*
 * answer.c - RESP2, taken apart. Every length is checked before anything is allocated for it.
 */
#include "base/net/answer.h"

#include "base/alloc.h"
#include "base/net/net_line.h"
#include "base/num.h"

#include <stdlib.h>

enum { ITEMS_FIRST = 64 };

void answer_free(struct answer *r)
{
    for (size_t i = 0; i < r->count; i++)
        answer_free(&r->items[i]);
    free(r->items);
    buf_free(&r->text);
    *r = (struct answer){.kind = ANSWER_NULL};
}

const struct answer *answer_field(const struct answer *r, const char *name)
{
    for (size_t i = 0; r->kind == ANSWER_ARRAY && i + 1 < r->count; i += 2)
        if (strcmp(answer_text(&r->items[i]), name) == 0)
            return &r->items[i + 1];
    return NULL;
}

static enum err more(struct answer_source *s)
{
    if (s->at == s->in.size) {
        buf_clear(&s->in);
        s->at = 0;
    }
    return s->more(s->context, &s->in);
}

/* Without its end; borrowed until the next call. */
static enum err line_read(struct answer_source *s, struct slice *out)
{
    while (!net_line_take(&s->in, &s->at, out)) {
        if (s->in.size - s->at > ANSWER_LINE_MAX)
            return err_set(ERR_PROTOCOL, "the server sent a line that is too long");
        TRY(more(s));
    }
    return OK;
}

static void text_set(struct answer *r, struct slice text)
{
    buf_append_slice(&r->text, text);
    buf_append_byte(&r->text, '\0');
    r->text.size--;
}

static enum err bulk_read(struct answer_source *s, int64_t size, struct answer *out)
{
    if (size < 0) {
        out->kind = ANSWER_NULL;
        return OK;
    }
    if (size > ANSWER_BULK_MAX)
        return err_set(ERR_PROTOCOL, "the server sent a value with an invalid length (%lld bytes)", (long long)size);
    out->kind = ANSWER_BULK;
    while ((int64_t)out->text.size < size) {
        size_t have = s->in.size - s->at, left = (size_t)size - out->text.size;

        buf_append(&out->text, s->in.data + s->at, have < left ? have : left);
        s->at += have < left ? have : left;
        if ((int64_t)out->text.size < size)
            TRY(more(s));
    }
    while (s->in.size - s->at < 2)
        TRY(more(s));
    if (memcmp(s->in.data + s->at, "\r\n", 2) != 0)
        return err_set(ERR_PROTOCOL, "the server sent a value that is not terminated correctly");
    s->at += 2;
    text_set(out, (struct slice){0});
    return OK;
}

static enum err value_read(struct answer_source *s, int depth, struct answer *out);

static enum err items_read(struct answer_source *s, int64_t count, int depth, struct answer *out)
{
    size_t room = 0;

    if (count < 0) {
        out->kind = ANSWER_NULL;
        return OK;
    }
    if (count > ANSWER_ITEMS_MAX || depth == ANSWER_DEPTH_MAX)
        return err_set(ERR_PROTOCOL, "the server sent a reply that is too large or too deeply nested (%lld elements at depth %d)",
                       (long long)count, depth);
    out->kind = ANSWER_ARRAY;
    while ((int64_t)out->count < count) {
        if (out->count == room) { /* as they come: a number alone allocates little */
            room = room == 0 ? ITEMS_FIRST : room * 2;
            out->items = xrealloc(out->items, room * sizeof *out->items);
        }
        out->items[out->count] = (struct answer){.kind = ANSWER_NULL};
        out->count++;
        TRY(value_read(s, depth + 1, &out->items[out->count - 1]));
    }
    return OK;
}

static enum err value_read(struct answer_source *s, int depth, struct answer *out)
{
    struct slice line = {0}, rest;
    int64_t number = 0;
    char kind;

    TRY(line_read(s, &line));
    if (line.size == 0)
        return err_set(ERR_PROTOCOL, "the server sent an empty line: check that this is a Redis port");
    kind = (char)line.data[0];
    rest = slice_of(line.data + 1, line.size - 1);
    if ((kind == ':' || kind == '$' || kind == '*') && !num_parse_i64(rest, &number))
        return err_set(ERR_PROTOCOL, "the server sent a length that is not a number");
    out->number = number;
    switch (kind) {
    case '+':
    case '-':
        out->kind = kind == '+' ? ANSWER_STATUS : ANSWER_ERROR;
        text_set(out, rest);
        return OK;
    case ':':
        out->kind = ANSWER_NUMBER;
        return OK;
    case '$':
        return bulk_read(s, number, out);
    case '*':
        return items_read(s, number, depth, out);
    default:
        return err_set(ERR_PROTOCOL, "the server does not speak RESP: check that this is a Redis port, and whether it requires TLS");
    }
}

enum err answer_read(struct answer_source *s, struct answer *out)
{
    struct answer r = {.kind = ANSWER_NULL};
    enum err e = value_read(s, 0, &r);

    if (e != OK) {
        answer_free(&r);
        return e;
    }
    *out = r;
    return OK;
}

const char *answer_info(const struct answer *r, const char *name)
{
    size_t size = strlen(name);

    for (const char *line = answer_text(r); (line = strchr(line, '\n')) != NULL;)
        if (strncmp(++line, name, size) == 0 && line[size] == ':')
            return line + size + 1;
    return "";
}

bool answer_info_is(const struct answer *r, const char *name, const char *value)
{
    const char *text = answer_info(r, name);

    return strcspn(text, "\r") == strlen(value) && strncmp(text, value, strlen(value)) == 0;
}

long long answer_info_number(const struct answer *r, const char *name)
{
    return strtoll(answer_info(r, name), NULL, 10);
}
