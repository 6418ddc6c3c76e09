/*
 * cmd_json_get.c - reading JSON documents (docs/json.md).
 *
 * A JSONPath is answered with something for each value that it selects, and a legacy path with something for the first.
 */
#include "engine/set/txn/bounds.h"
#include "server/cmd/module/json_call.h"
#include "server/run/command.h"

/* ---- JSON.GET and JSON.MGET ---- */

enum { PATHS_MAX = 1024 };

struct getting {
    struct json_printer printer;
    enum json_format format;
    struct slice paths[PATHS_MAX];
    size_t count;
};

static enum err print_matches(struct json_call *j, struct json_printer *p, bool legacy)
{
    if (legacy && json_call_count(j) == 0)
        return err_set(ERR_INVALID, JSON_NO_PATH);
    if (legacy) {
        json_print(p, json_call_value(j, 0));
        return OK;
    }
    json_print_open(p, '[');
    for (size_t i = 0; i < json_call_count(j) && !json_print_is_full(p); i++) {
        json_print_next(p, i == 0);
        json_print(p, json_call_value(j, i));
    }
    json_print_close(p, ']', json_call_count(j) == 0);
    return OK;
}

/* An object whose names are the paths. Its values are those of legacy paths only if all paths are such. */
static enum err print_paths(struct json_call *j, struct getting *g)
{
    bool legacy = true;

    for (size_t i = 0; i < g->count; i++) {
        json_path_free(&j->path);
        TRY(json_path_parse(g->paths[i], &j->path));
        legacy &= j->path.legacy;
    }
    json_print_open(&g->printer, '{');
    for (size_t i = 0; i < g->count && !json_print_is_full(&g->printer); i++) {
        size_t earlier = 0;

        while (!slice_equal(g->paths[earlier], g->paths[i]))
            earlier++;
        if (earlier < i)
            continue;
        json_print_next(&g->printer, i == 0);
        json_print_name(&g->printer, g->paths[i]);
        TRY(json_call_find(j, g->paths[i]));
        TRY(print_matches(j, &g->printer, legacy));
    }
    json_print_close(&g->printer, '}', false);
    return OK;
}

static enum err reply_expanded(struct json_call *j, const struct getting *g)
{
    size_t mark = reply_mark(j->c);

    (void)reply_array(j->c, g->count);
    for (size_t i = 0; i < g->count; i++) {
        TRY(json_call_find(j, g->paths[i]));
        (void)reply_array(j->c, json_call_count(j));
        for (size_t k = 0; k < json_call_count(j); k++) {
            TRY(json_reply_value(j->c, json_call_value(j, k), g->format, &g->printer));
            TRY(json_reply_check(j->c, mark));
        }
    }
    return OK;
}

static enum err get_options(struct call *c, struct getting *g)
{
    for (size_t i = 2; i < c->argc; i++) {
        struct slice word = c->argv[i];
        struct slice *layout = slice_is(word, "INDENT")    ? &g->printer.indent
                               : slice_is(word, "NEWLINE") ? &g->printer.newline
                               : slice_is(word, "SPACE")   ? &g->printer.space
                                                           : NULL;

        if (layout == NULL && !slice_is(word, "FORMAT")) {
            if (g->count == PATHS_MAX)
                return err_set(ERR_INVALID, "ERR more than %d paths", PATHS_MAX);
            g->paths[g->count] = word;
            g->count += !slice_is(word, "NOESCAPE");
        } else if (++i == c->argc) {
            return reply_arity(c);
        } else if (layout != NULL) {
            *layout = c->argv[i];
        } else {
            TRY(json_format_parse(c, c->argv[i], &g->format));
        }
    }
    if (g->count == 0)
        g->paths[g->count++] = SLICE_LITERAL(".");
    return g->format != JSON_FORMAT_STRINGS ? OK : err_set(ERR_INVALID, "ERR wrong reply format");
}

static enum err get(struct json_call *j) /* JSON.GET key [INDENT text] [NEWLINE text] [SPACE text] [FORMAT format] [path ...] */
{
    struct getting g; /* its many paths are not zeroed */

    g.printer = (struct json_printer){.out = j->c->scratch, .is_reply = true};
    g.format = JSON_FORMAT_STRING;
    g.count = 0;
    TRY(get_options(j->c, &g));
    TRY(json_call_read(j, j->c->argv[1]));
    if (j->document.o == NULL)
        return reply_null(j->c);
    if (g.format != JSON_FORMAT_STRING)
        return reply_expanded(j, &g);
    if (g.count > 1) {
        TRY(print_paths(j, &g));
    } else {
        TRY(json_call_find(j, g.paths[0]));
        TRY(print_matches(j, &g.printer, j->path.legacy));
    }
    return json_reply_printed(j->c, &g.printer);
}

static enum err mget(struct json_call *j) /* JSON.MGET key [key ...] path */
{
    struct call *c = j->c;

    (void)reply_array(c, c->argc - 2);
    for (size_t i = 1; i + 1 < c->argc; i++) {
        struct json_printer p = {.out = c->scratch, .is_reply = true};
        enum err e = json_call_read(j, c->argv[i]);

        if (e != OK && e != ERR_WRONG_TYPE)
            return e;
        buf_clear(p.out);
        TRY(json_call_find(j, c->argv[c->argc - 1]));
        TRY(j->document.o != NULL && print_matches(j, &p, j->path.legacy) == OK ? json_reply_printed(c, &p) : reply_null(c));
        txn_release_loaded(c->txn);
    }
    return OK;
}

/* ---- Commands that tell something about each value ---- */

struct question {
    unsigned kinds; /* a bit for each enum json_kind that it can be asked of. For the others the answer is null */
    enum err (*answer)(struct json_call *j, const uint8_t *v, const void *context);
    const void *context;
    /* Errors; NULL: the answer is null. */
    const char *no_key, *legacy_no_key, *legacy_no_match, *legacy_wrong_kind;
};

#define ANY_KIND (~0u)
#define EXPECTED "WRONGTYPE wrong type of path value - expected "

static enum err error_or_null(struct call *c, const char *error)
{
    return error != NULL ? err_set(ERR_INVALID, "%s", error) : reply_null(c);
}

/* The document has been looked up and searched. */
static enum err answer_all(struct json_call *j, const struct question *q)
{
    size_t mark = reply_mark(j->c);

    if (j->document.o == NULL)
        return error_or_null(j->c, j->path.legacy ? q->legacy_no_key : q->no_key);
    if (j->path.legacy && json_call_count(j) == 0)
        return error_or_null(j->c, q->legacy_no_match);
    if (!j->path.legacy)
        (void)reply_array(j->c, json_call_count(j));
    for (size_t i = 0; i < (j->path.legacy ? 1 : json_call_count(j)); i++) {
        const uint8_t *v = json_call_value(j, i);

        if (q->kinds >> json_kind(v) & 1)
            TRY(q->answer(j, v, q->context));
        else
            TRY(error_or_null(j->c, j->path.legacy ? q->legacy_wrong_kind : NULL));
        TRY(json_reply_check(j->c, mark));
    }
    return OK;
}

static enum err ask(struct json_call *j, const struct question *q) /* COMMAND key [path] */
{
    if (j->c->argc > 3)
        return reply_arity(j->c);
    TRY(json_call_read(j, j->c->argv[1]));
    TRY(json_call_find(j, json_call_path_word(j, 2)));
    return answer_all(j, q);
}

static enum err answer_type(struct json_call *j, const uint8_t *v, const void *context)
{
    static const char *const names[] = {"null", "boolean", "boolean", "integer", "integer", "number", "string", "array", "object"};

    (void)context;
    return reply_bulk_str(j->c, names[json_kind(v)]);
}

static enum err type(struct json_call *j) /* JSON.TYPE key [path] */
{
    j->use.kind = JSON_USE_HEAD;
    if (reply_protocol(j->c) == 3 && j->c->argc <= 3)
        (void)reply_array(j->c, 1);
    return ask(j, &(struct question){.kinds = ANY_KIND, .answer = answer_type});
}

static enum err answer_length(struct json_call *j, const uint8_t *v, const void *context)
{
    (void)context;
    return reply_int(j->c, (int64_t)json_document_length(&j->document, v));
}

static enum err str_len(struct json_call *j) /* JSON.STRLEN key [path] */
{
    j->use.kind = JSON_USE_HEAD;
    return ask(j, &(struct question){1u << JSON_STRING, answer_length, NULL, JSON_NO_KEY, NULL, JSON_NO_PATH, EXPECTED "string"});
}

static enum err arr_len(struct json_call *j) /* JSON.ARRLEN key [path] */
{
    j->use.kind = JSON_USE_HEAD;
    return ask(j, &(struct question){1u << JSON_ARRAY, answer_length, NULL, JSON_NO_KEY, NULL, JSON_NO_PATH,
                                     JSON_NO_PATH " or not an array"});
}

static enum err obj_len(struct json_call *j) /* JSON.OBJLEN key [path] */
{
    j->use.kind = JSON_USE_HEAD;
    return ask(j, &(struct question){1u << JSON_OBJECT, answer_length, NULL, JSON_NO_PATH " or not an object", NULL, NULL,
                                     EXPECTED "object"});
}

static enum err answer_keys(struct json_call *j, const uint8_t *v, const void *context)
{
    (void)context;
    (void)reply_array(j->c, json_count(v));
    for (const uint8_t *name = json_first(v); name < json_end(v); name = json_end(json_end(name)))
        (void)reply_bulk(j->c, json_string(name));
    return OK;
}

static enum err obj_keys(struct json_call *j) /* JSON.OBJKEYS key [path] */
{
    j->use.kind = JSON_USE_CHILDREN;
    return ask(j, &(struct question){1u << JSON_OBJECT, answer_keys, NULL, JSON_NO_KEY, NULL, NULL, JSON_NO_PATH " or not an object"});
}

static enum err answer_resp(struct json_call *j, const uint8_t *v, const void *context) /* NOLINT(misc-no-recursion): JSON_DEPTH_MAX */
{
    if (*v == JSON_FALSE || *v == JSON_TRUE)
        return reply_status(j->c, *v == JSON_TRUE ? "true" : "false");
    if (!json_is_container(v))
        return json_reply_value(j->c, v, JSON_FORMAT_EXPAND, NULL);
    (void)reply_array(j->c, 1 + (size_t)json_count(v) * (*v == JSON_OBJECT ? 2 : 1));
    (void)reply_status(j->c, *v == JSON_OBJECT ? "{" : "[");
    for (const uint8_t *child = json_first(v); child < json_end(v); child = json_end(child))
        TRY(answer_resp(j, child, context));
    return OK;
}

static enum err resp(struct json_call *j) /* JSON.RESP key [path] */
{
    return ask(j, &(struct question){.kinds = ANY_KIND, .answer = answer_resp, .legacy_no_match = JSON_NO_PATH});
}

struct wanted {
    const uint8_t *value;
    int64_t start, stop;
};

static enum err answer_index(struct json_call *j, const uint8_t *v, const void *context)
{
    const struct wanted *w = context;
    int64_t count = json_count(v), start = w->start < 0 ? w->start + count : w->start < count ? w->start : count - 1;
    int64_t stop = w->stop <= 0 ? w->stop + count : w->stop, i = 0;

    for (const uint8_t *element = json_first(v); i < count && i < stop; i++, element = json_end(element))
        if (i >= start && (*element == JSON_DOUBLE) == (*w->value == JSON_DOUBLE) && json_is_same(element, w->value))
            return reply_int(j->c, i);
    return reply_int(j->c, -1);
}

static enum err arr_index(struct json_call *j) /* JSON.ARRINDEX key path value [start [stop]] */
{
    struct call *c = j->c;
    struct wanted w = {0};
    struct json_run value = {0};

    if (c->argc > 6)
        return reply_arity(c);
    if ((c->argc > 4 && !num_parse_i64(c->argv[4], &w.start)) || (c->argc > 5 && !num_parse_i64(c->argv[5], &w.stop)))
        return ERR_NOT_INTEGER;
    TRY(json_call_read(j, c->argv[1]));
    TRY(json_call_parse(j, c->argv[3], &value));
    TRY(json_call_find(j, c->argv[2]));
    w.value = j->edits.bytes.data + value.at;
    return answer_all(j, &(struct question){1u << JSON_ARRAY, answer_index, &w, JSON_NO_PATH, JSON_NO_PATH, JSON_NO_PATH,
                                            EXPECTED "array"});
}

static enum err answer_memory(struct json_call *j, const uint8_t *v, const void *context)
{
    (void)context;
    return reply_int(j->c, (int64_t)json_document_size(&j->document, v));
}

static enum err debug_memory(struct json_call *j) /* JSON.DEBUG MEMORY key [path] */
{
    if (j->c->argc > 4)
        return reply_arity(j->c);
    j->use.kind = JSON_USE_HEAD;
    TRY(json_call_read(j, j->c->argv[2]));
    TRY(json_call_find(j, json_call_path_word(j, 3)));
    if (j->document.o == NULL)
        return j->path.legacy ? reply_int(j->c, 0) : reply_array(j->c, 0);
    return answer_all(j, &(struct question){.kinds = ANY_KIND, .answer = answer_memory, .legacy_no_match = JSON_NO_PATH});
}

static enum err debug_help(struct call *c) /* JSON.DEBUG HELP */
{
    (void)reply_array(c, 2);
    (void)reply_bulk_str(c, "MEMORY <key> [path] - Return the bytes that the values take in memory.");
    return reply_bulk_str(c, "HELP - Print this help.");
}

JSON_COMMAND(arr_index)
JSON_COMMAND(arr_len)
JSON_COMMAND(debug_memory)
JSON_COMMAND(get)
JSON_COMMAND(mget)
JSON_COMMAND(obj_keys)
JSON_COMMAND(obj_len)
JSON_COMMAND(resp)
JSON_COMMAND(str_len)
JSON_COMMAND(type)

static const struct command_binding rows[] = {
    {"json.arrindex", arr_index_command, ACCESS_ANY},
    {"json.arrlen", arr_len_command, ACCESS_ANY},
    {"json.debug|help", debug_help, COMMAND_NO_TXN | COMMAND_ALONE},
    {"json.debug|memory", debug_memory_command, ACCESS_ANY},
    {"json.get", get_command, ACCESS_ANY},
    {"json.mget", mget_command, ACCESS_ANY},
    {"json.objkeys", obj_keys_command, ACCESS_ANY},
    {"json.objlen", obj_len_command, ACCESS_ANY},
    {"json.resp", resp_command, ACCESS_ANY},
    {"json.strlen", str_len_command, ACCESS_ANY},
    {"json.type", type_command, ACCESS_ANY},
};

const struct command_table cmd_json_get_table = COMMAND_TABLE(rows);
