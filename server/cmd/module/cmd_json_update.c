/*
 * cmd_json_update.c - changing the values of one kind that a path selects (docs/json.md). If one change is impossible, none is made.
 *
 * A JSONPath is answered with something for each value, null if it is of another kind. A legacy path changes the same values, and is
 * answered for the last of them.
 */
#include "engine/json/parse.h"
#include "server/cmd/module/json_call.h"
#include "server/run/command.h"

#include <math.h>
#include <stdlib.h>

struct update {
    const char *event;
    enum json_kind kind;
    const char *kind_name; /* for the error if a legacy path selects none */
    enum err (*change)(struct json_call *j, const struct update *u, const uint8_t *v, bool replies);
    /* The command's arguments */
    struct json_run values;
    size_t value_count;
    unsigned depth; /* of the deepest value */
    int64_t from, to;
    enum json_format format;
    uint32_t repetitions; /* how often values have already been inserted into the present match */
};

/* The key must exist. Most commands here need only the head of each match. */
static enum err open_document(struct json_call *j)
{
    j->use.kind = JSON_USE_HEAD;
    TRY(json_call_write(j, j->c->argv[1]));
    return j->document.o != NULL ? OK : err_set(ERR_INVALID, JSON_NO_KEY);
}

static bool suits(const struct update *u, const uint8_t *v)
{
    return json_kind(v) == u->kind || (u->kind == JSON_TRUE && *v == JSON_FALSE);
}

static enum err change_matches(struct json_call *j, struct update *u, const uint32_t *repetitions)
{
    size_t answered = SIZE_MAX, mark = reply_mark(j->c);

    for (size_t i = 0; i < json_call_count(j) && j->path.legacy; i++)
        if (suits(u, json_call_value(j, i)))
            answered = i;
    if (j->path.legacy && answered == SIZE_MAX)
        return err_set(ERR_INVALID, JSON_NO_PATH " or not %s", u->kind_name);
    if (!j->path.legacy)
        (void)reply_array(j->c, json_call_count(j));
    for (size_t i = 0; i < json_call_count(j); i++) {
        if (j->edits.bytes.size > 2 * (size_t)JSON_BYTES_MAX)
            return err_set(ERR_INVALID, "ERR " JSON_TOO_LARGE);
        if (suits(u, json_call_value(j, i))) {
            u->repetitions = repetitions != NULL ? repetitions[i] : 0;
            TRY(json_call_check_depth(json_matches_at(&j->matches, i)->depth + (u->kind == JSON_ARRAY), u->depth));
            TRY(u->change(j, u, json_call_value(j, i), !j->path.legacy || i == answered));
        } else if (!j->path.legacy) {
            (void)reply_null(j->c);
        }
        TRY(json_reply_check(j->c, mark));
    }
    return OK;
}

static enum err update_all(struct json_call *j, struct update *u, struct slice path)
{
    uint32_t *repetitions;
    enum err e;

    TRY(json_call_find(j, path));
    repetitions = u->value_count > 0 ? json_matches_repetitions(&j->matches) : NULL;
    e = change_matches(j, u, repetitions);
    free(repetitions);
    TRY(e);
    TRY(json_document_prepare(&j->document, &j->edits));
    return json_call_apply(j, u->event);
}

/* ---- Arrays ---- */

/* The values from that word on. */
static enum err values_parse(struct json_call *j, size_t first, struct update *u)
{
    for (size_t i = first; i < j->c->argc; i++) {
        struct json_run value = {0};
        unsigned depth;

        TRY(json_call_parse(j, j->c->argv[i], &value));
        depth = json_depth(j->edits.bytes.data + value.at);
        u->depth = depth > u->depth ? depth : u->depth;
    }
    u->values = json_edits_since(&j->edits, 0);
    u->value_count = j->c->argc - first;
    return OK;
}

static enum err insert_at(struct json_call *j, const struct update *u, const uint8_t *v, int64_t index, bool replies)
{
    const uint8_t *at = json_element(v, (size_t)index);

    json_edit_splice(&j->edits, json_call_document(j), v, at, at, u->values, (int64_t)u->value_count);
    return replies ? reply_int(j->c, (int64_t)(json_count(v) + (u->repetitions + 1) * u->value_count)) : OK;
}

static enum err append_one(struct json_call *j, const struct update *u, const uint8_t *v, bool replies)
{
    return insert_at(j, u, v, json_count(v), replies);
}

static enum err arr_append(struct json_call *j) /* JSON.ARRAPPEND key path value [value ...] */
{
    struct update u = {.event = "json.arrappend", .kind = JSON_ARRAY, .kind_name = "an array", .change = append_one};

    TRY(open_document(j));
    TRY(values_parse(j, 3, &u));
    return update_all(j, &u, j->c->argv[2]);
}

static enum err insert_one(struct json_call *j, const struct update *u, const uint8_t *v, bool replies)
{
    int64_t index = u->from < 0 ? u->from + json_count(v) : u->from;

    return index >= 0 && index <= json_count(v) ? insert_at(j, u, v, index, replies) : err_set(ERR_INVALID, "ERR index out of bounds");
}

static enum err arr_insert(struct json_call *j) /* JSON.ARRINSERT key path index value [value ...] */
{
    struct update u = {.event = "json.arrinsert", .kind = JSON_ARRAY, .kind_name = "an array", .change = insert_one};

    TRY(arg_i64(j->c, 3, &u.from));
    TRY(open_document(j));
    TRY(values_parse(j, 4, &u));
    j->use = (struct json_use){.kind = JSON_USE_CUTS, .from = u.from, .to = u.from};
    return update_all(j, &u, j->c->argv[2]);
}

static enum err pop_one(struct json_call *j, const struct update *u, const uint8_t *v, bool replies)
{
    const uint8_t *element;

    if (j->path.legacy && u->format != JSON_FORMAT_STRINGS)
        return err_set(ERR_INVALID, "Legacy paths are supported only with FORMAT STRINGS");
    if (json_count(v) == 0)
        return replies ? reply_null(j->c) : OK;
    element = json_element(v, (size_t)json_nearest_index(u->from, json_count(v)));
    json_edit_splice(&j->edits, json_call_document(j), v, element, json_end(element), (struct json_run){0}, -1);
    return replies ? json_reply_value(j->c, element, u->format, NULL) : OK;
}

static enum err arr_pop(struct json_call *j) /* JSON.ARRPOP key [FORMAT format] [path [index]] */
{
    struct update u = {.event = "json.arrpop", .kind = JSON_ARRAY, .kind_name = "an array", .change = pop_one, .from = -1,
                       .format = JSON_FORMAT_STRINGS};
    struct call *c = j->c;
    size_t path = c->argc > 3 && slice_is(c->argv[2], "FORMAT") ? 4 : 2;

    if (path == 4)
        TRY(json_format_parse(c, c->argv[3], &u.format));
    if (u.format == JSON_FORMAT_STRING)
        return err_set(ERR_INVALID, "ERR wrong reply format");
    if (c->argc > path + 2)
        return reply_arity(c);
    if (c->argc == path + 2)
        TRY(arg_i64(c, path + 1, &u.from));
    TRY(open_document(j));
    j->use = (struct json_use){.kind = JSON_USE_ELEMENT, .from = u.from};
    TRY(update_all(j, &u, json_call_path_word(j, path)));
    if (path == 4 && j->edits.count > 0) /* the log is read in RESP2, which has no FORMAT */
        TXN_EFFECT(c->txn, j->document.o, SLICE_LITERAL("JSON.ARRPOP"), c->argv[1], json_call_path_word(j, 4),
                   c->argc > 5 ? c->argv[5] : SLICE_LITERAL("-1"));
    return OK;
}

static enum err trim_one(struct json_call *j, const struct update *u, const uint8_t *v, bool replies)
{
    int64_t count = json_count(v), first = u->from >= count ? count : json_nearest_index(u->from, count);
    int64_t end = count == 0 ? 0 : json_nearest_index(u->to, count) + 1;

    if (first >= end)
        first = end = 0;
    json_edit_splice(&j->edits, json_call_document(j), v, json_first(v), json_element(v, (size_t)first), (struct json_run){0}, -first);
    json_edit_splice(&j->edits, json_call_document(j), v, json_element(v, (size_t)end), json_end(v), (struct json_run){0}, end - count);
    return replies ? reply_int(j->c, end - first) : OK;
}

static enum err arr_trim(struct json_call *j) /* JSON.ARRTRIM key path start stop */
{
    struct update u = {.event = "json.arrtrim", .kind = JSON_ARRAY, .kind_name = "an array", .change = trim_one};

    TRY(arg_i64(j->c, 3, &u.from));
    TRY(arg_i64(j->c, 4, &u.to));
    TRY(open_document(j));
    j->use = (struct json_use){.kind = JSON_USE_CUTS, .from = u.from, .to = u.to};
    return update_all(j, &u, j->c->argv[2]);
}

/* ---- Strings and booleans ---- */

static enum err str_append_one(struct json_call *j, const struct update *u, const uint8_t *v, bool replies)
{
    struct buf *bytes = &j->edits.bytes;
    size_t before = bytes->size, size;

    if (json_kind(bytes->data + u->values.at) != JSON_STRING)
        return err_set(ERR_INVALID, "WRONGTYPE wrong type of path value - expected string");
    size = json_string(v).size + json_string(bytes->data + u->values.at).size;
    json_put_string_head(bytes, size);
    (void)buf_reserve(bytes, size);
    buf_append_slice(bytes, json_string(v));
    buf_append_slice(bytes, json_string(bytes->data + u->values.at));
    json_edit_extend(&j->edits, json_call_document(j), v, json_edits_since(&j->edits, before));
    return replies ? reply_int(j->c, (int64_t)(size - json_string(v).size + json_document_length(&j->document, v))) : OK;
}

static enum err str_append(struct json_call *j) /* JSON.STRAPPEND key [path] value */
{
    struct update u = {.event = "json.strappend", .kind = JSON_STRING, .kind_name = "a string", .change = str_append_one};
    struct call *c = j->c;

    if (c->argc > 4)
        return reply_arity(c);
    TRY(open_document(j));
    TRY(json_call_parse(j, c->argv[c->argc - 1], &u.values));
    return update_all(j, &u, c->argc == 4 ? c->argv[2] : SLICE_LITERAL("."));
}

static enum err toggle_one(struct json_call *j, const struct update *u, const uint8_t *v, bool replies)
{
    bool now = *v == JSON_FALSE;

    (void)u;
    buf_append_byte(&j->edits.bytes, now ? JSON_TRUE : JSON_FALSE);
    json_edit_replace(&j->edits, json_call_document(j), v, json_edits_since(&j->edits, j->edits.bytes.size - 1));
    if (!replies)
        return OK;
    return j->path.legacy ? reply_bulk_str(j->c, now ? "true" : "false") : reply_int(j->c, now);
}

static enum err toggle(struct json_call *j) /* JSON.TOGGLE key path */
{
    TRY(open_document(j));
    return update_all(j, &(struct update){.event = "json.toggle", .kind = JSON_TRUE, .kind_name = "a bool", .change = toggle_one},
                      j->c->argv[2]);
}

/* ---- Numbers ---- */

enum operation { ADD, MULTIPLY, POWER };

__extension__ typedef __int128 wide_t;

static wide_t wide_of(const uint8_t *v)
{
    return *v == JSON_UNSIGNED ? (wide_t)(uint64_t)json_integer(v) : json_integer(v);
}

/* False: the result is far beyond 64 bits, or no integer. */
static bool compute_integers(enum operation operation, wide_t a, wide_t b, wide_t *out)
{
    const wide_t most = INT64_MAX; /* of one of two factors, so that their product fits */

    if (operation != POWER) {
        if (operation == MULTIPLY && a > most && b > most)
            return false;
        *out = operation == ADD ? a + b : a * b;
        return true;
    }
    if (b < 0 || b > UINT32_MAX)
        return false;
    if (a >= -1 && a <= 1 && b > 2)
        b = 2 - b % 2;
    for (*out = 1; b > 0; b--) {
        if (*out > most || *out < -most)
            return false;
        *out *= a;
    }
    return true;
}

/*
 * Appends the result to `out`, in which `b` must not lie. Two integers give an integer. As in RedisJSON, it may exceed INT64_MAX only if
 * one of them does, or if it is an element of an array.
 */
static enum err compute(enum operation operation, const uint8_t *a, const uint8_t *b, bool in_array, struct buf *out)
{
    double x = json_double(a), y = json_double(b), real;
    wide_t integer, most = in_array || *a == JSON_UNSIGNED || *b == JSON_UNSIGNED ? (wide_t)UINT64_MAX : INT64_MAX;

    if (*a != JSON_DOUBLE && *b != JSON_DOUBLE) {
        if (!compute_integers(operation, wide_of(a), wide_of(b), &integer) || integer < INT64_MIN || integer > most)
            return err_set(ERR_INVALID, "ERR numeric overflow");
        if (integer < 0)
            json_put_integer(out, (int64_t)integer);
        else
            json_put_unsigned(out, (uint64_t)integer);
        return OK;
    }
    real = operation == ADD ? x + y : operation == MULTIPLY ? x * y : pow(x, y);
    if (!isfinite(real))
        return err_set(ERR_INVALID, "ERR result is not a number");
    json_put_double(out, real);
    return OK;
}

/* results: an array of the new values, with null for what is no number. last: the last number in it. */
static enum err reply_numbers(struct json_call *j, const uint8_t *results, const uint8_t *last)
{
    if (reply_protocol(j->c) == 3)
        return json_reply_value(j->c, results, JSON_FORMAT_EXPAND, NULL);
    if (j->path.legacy && last == results)
        return err_set(ERR_INVALID, JSON_NO_PATH " or does not contains a number");
    return json_reply_value(j->c, j->path.legacy ? last : results, JSON_FORMAT_STRING, NULL);
}

static enum err calculate(struct json_call *j, enum operation operation, const char *event) /* COMMAND key path number */
{
    struct buf *bytes = &j->edits.bytes;
    uint8_t operand[JSON_HEAD_BYTES] = {JSON_NULL};
    struct json_run parsed = {0};
    size_t results, last;

    TRY(open_document(j));
    TRY(json_call_parse(j, j->c->argv[3], &parsed));
    if (json_is_number(bytes->data))
        memcpy(operand, bytes->data, sizeof operand);
    TRY(json_call_find(j, j->c->argv[2]));
    results = last = json_put_open(bytes, JSON_ARRAY);
    for (size_t i = 0; i < json_call_count(j); i++) {
        const struct json_match *m = json_matches_at(&j->matches, i);
        const uint8_t *v = json_call_value(j, i);
        bool in_array = m->depth > 0 && json_call_document(j)[m->parent] == JSON_ARRAY;

        if (!json_is_number(v)) {
            buf_append_byte(bytes, JSON_NULL);
            continue;
        }
        last = bytes->size;
        TRY(json_is_number(operand) ? compute(operation, v, operand, in_array, bytes) : err_set(ERR_INVALID, "bad input number"));
        json_edit_replace(&j->edits, json_call_document(j), v, json_edits_since(&j->edits, last));
    }
    json_put_close(bytes, results, json_call_count(j));
    TRY(reply_numbers(j, bytes->data + results, bytes->data + last));
    TRY(json_document_prepare(&j->document, &j->edits));
    return json_call_apply(j, event);
}

static enum err num_incr_by(struct json_call *j)
{
    return calculate(j, ADD, "json.numincrby");
}

static enum err num_mult_by(struct json_call *j)
{
    return calculate(j, MULTIPLY, "json.nummultby");
}

static enum err num_pow_by(struct json_call *j)
{
    return calculate(j, POWER, "json.numpowby");
}

JSON_COMMAND(arr_append)
JSON_COMMAND(arr_insert)
JSON_COMMAND(arr_pop)
JSON_COMMAND(arr_trim)
JSON_COMMAND(num_incr_by)
JSON_COMMAND(num_mult_by)
JSON_COMMAND(num_pow_by)
JSON_COMMAND(str_append)
JSON_COMMAND(toggle)

static const struct command_binding rows[] = {
    {"json.arrappend", arr_append_command, ACCESS_ANY},
    {"json.arrinsert", arr_insert_command, ACCESS_ANY},
    {"json.arrpop", arr_pop_command, ACCESS_ANY},
    {"json.arrtrim", arr_trim_command, ACCESS_ANY},
    {"json.numincrby", num_incr_by_command, ACCESS_ANY},
    {"json.nummultby", num_mult_by_command, ACCESS_ANY},
    {"json.numpowby", num_pow_by_command, ACCESS_ANY},
    {"json.strappend", str_append_command, ACCESS_ANY},
    {"json.toggle", toggle_command, ACCESS_ANY},
};

const struct command_table cmd_json_update_table = COMMAND_TABLE(rows);
