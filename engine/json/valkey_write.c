/*
 * valkey_write.c - one function for each command, which changes one selected value.
 *
 * The aim is to get the master's document, so this file also repeats results of valkey-json that look unintended.
 */
#include "engine/json/valkey_write.h"

#include "base/num.h"
#include "engine/json/parse.h"
#include "engine/json/print.h"
#include "engine/json/text.h"
#include "engine/json/valkey_path.h"

#include <math.h>

struct writing {
    const uint8_t *document;
    size_t document_bytes;
    struct json_edits *edits;
    struct valkey_equivalent *same;
    struct valkey_selection selection;
    struct json_match at; /* the value that is being changed */

    /* The request's words */
    int64_t numbers[2];
    struct json_run values;
    const struct slice *texts;
    size_t value_count;
    unsigned depth; /* of the deepest value */

    /* For the equivalent command, which describes the last change */
    size_t changes;
    const uint8_t *target;
    struct json_run replacement;
};

static enum err refused(void)
{
    return err_set(ERR_NOT_FOUND, "valkey-json would have refused the command for this document");
}

static const uint8_t *first_value(const struct writing *w)
{
    return w->edits->bytes.data + w->values.at;
}

static enum err check_depth(unsigned depth)
{
    return depth <= JSON_DEPTH_MAX ? OK : err_set(ERR_INVALID, "ERR " JSON_TOO_DEEP);
}

static void note(struct writing *w, const char *command, const uint8_t *target)
{
    w->same->command = command;
    w->target = target;
    w->changes++;
}

static enum err replace(struct writing *w, const uint8_t *v, struct json_run with)
{
    json_edit_replace(w->edits, w->document, v, with);
    w->replacement = with;
    note(w, "JSON.SET", v);
    return w->edits->bytes.size <= 2 * (size_t)JSON_BYTES_MAX ? OK : err_set(ERR_INVALID, "ERR " JSON_TOO_LARGE);
}

static void remove_children(struct writing *w, const uint8_t *container, const uint8_t *from, const uint8_t *to, int64_t count)
{
    json_edit_splice(w->edits, w->document, container, from, to, (struct json_run){0}, -count);
}

/* ---- Any value ---- */

/* A match inside another one is replaced again if its path also exists in the new value. This looks only at the path's last step. */
static bool may_be_set_twice(const struct writing *w)
{
    const uint8_t *value = first_value(w), *name = w->document + w->at.start;

    if (!json_is_container(value) || json_count(value) == 0)
        return false;
    if (w->at.start == w->at.value || num_parse_u64(json_string(name), &(uint64_t){0}))
        return true;
    return memmem(value, json_size(value), name, json_size(name)) != NULL;
}

static enum err set(struct writing *w, const uint8_t *v)
{
    if (w->target != NULL && v < json_end(w->target))
        return may_be_set_twice(w) ? err_set(ERR_SYNTAX, "the path may also select a part of the new value") : OK;
    TRY(check_depth(w->at.depth + w->depth));
    return replace(w, v, w->values);
}

/* If the command also replaces exactly one value, the new members get that old value. */
static enum err add_members(struct writing *w)
{
    const struct valkey_selection *s = &w->selection;
    struct slice name = json_string(s->name.data);
    struct buf *bytes = &w->edits->bytes;
    size_t before = bytes->size;
    const uint8_t *value;
    unsigned depth;

    if (memchr(name.data, '/', name.size) != NULL || memchr(name.data, '~', name.size) != NULL)
        return err_set(ERR_SYNTAX, "valkey-json takes a new name with / or ~ for a JSON pointer");
    if (!json_text_is_utf8(name))
        return err_set(ERR_INVALID, "ERR invalid UTF-8 in a name");
    buf_append_slice(bytes, buf_slice(&s->name));
    (void)buf_reserve(bytes, w->values.size);
    value = json_matches_count(&s->matches) == 1 ? w->document + json_matches_at(&s->matches, 0)->value : first_value(w);
    depth = json_depth(value);
    buf_append_slice(bytes, json_bytes(value));
    w->replacement = w->values;
    for (size_t i = 0; i < json_matches_count(&s->lacking); i++) {
        const struct json_match *m = json_matches_at(&s->lacking, i);
        const uint8_t *object = w->document + m->value;

        TRY(check_depth(m->depth + 1 + depth));
        json_edit_splice(w->edits, w->document, object, json_end(object), json_end(object), json_edits_since(w->edits, before), 1);
        note(w, "JSON.SET", object);
    }
    return OK;
}

static enum err del(struct writing *w, const uint8_t *v)
{
    if (w->at.depth == 0)
        return OK;
    remove_children(w, w->document + w->at.parent, w->document + w->at.start, json_end(v), 1);
    note(w, w->at.depth == 1 && json_count(w->document) == 1 ? NULL : "JSON.DEL", v); /* RedisJSON deletes a document that it empties */
    return OK;
}

static enum err clear(struct writing *w, const uint8_t *v)
{
    struct buf *bytes = &w->edits->bytes;
    size_t before = bytes->size;

    if (*v == JSON_NULL || (json_is_number(v) && json_double(v) == 0))
        return OK;
    if (json_is_container(v))
        json_put_close(bytes, json_put_open(bytes, json_kind(v)), 0);
    else if (json_kind(v) == JSON_STRING)
        json_put_string_head(bytes, 0);
    else if (*v == JSON_DOUBLE)
        json_put_double(bytes, 0);
    else if (json_is_number(v))
        json_put_integer(bytes, 0);
    else
        buf_append_byte(bytes, JSON_FALSE);
    return replace(w, v, json_edits_since(w->edits, before));
}

/* ---- Scalars ---- */

static enum err toggle(struct writing *w, const uint8_t *v)
{
    buf_append_byte(&w->edits->bytes, *v == JSON_TRUE ? JSON_FALSE : JSON_TRUE);
    return replace(w, v, json_edits_since(w->edits, w->edits->bytes.size - 1));
}

static struct slice before_zero(const uint8_t *string)
{
    struct slice text = json_string(string);

    return slice_of(text.data, strnlen((const char *)text.data, text.size));
}

static enum err append_string(struct writing *w, const uint8_t *v)
{
    struct buf *bytes = &w->edits->bytes;
    size_t before = bytes->size, size;

    if (json_kind(first_value(w)) != JSON_STRING)
        return refused();
    size = before_zero(v).size + before_zero(first_value(w)).size;
    json_put_string_head(bytes, size);
    (void)buf_reserve(bytes, size);
    buf_append_slice(bytes, before_zero(v));
    buf_append_slice(bytes, before_zero(first_value(w)));
    return replace(w, v, json_edits_since(w->edits, before));
}

/* valkey-json prints a whole result without a decimal point, so it becomes an integer if it is within the limit. */
static enum err replace_with_result(struct writing *w, const uint8_t *v, double result, double integer_limit)
{
    if (!isfinite(result))
        return refused();
    if (result == trunc(result) && result >= -integer_limit && result < integer_limit)
        json_put_integer(&w->edits->bytes, (int64_t)result);
    else
        json_put_double(&w->edits->bytes, result);
    return replace(w, v, json_edits_since(w->edits, w->edits->bytes.size - JSON_HEAD_BYTES));
}

static enum err increment(struct writing *w, const uint8_t *v)
{
    const uint8_t *by = first_value(w);
    int64_t sum;

    if (!json_is_number(by))
        return refused();
    if (*v != JSON_INTEGER || *by != JSON_INTEGER || __builtin_add_overflow(json_integer(v), json_integer(by), &sum))
        return replace_with_result(w, v, json_double(v) + json_double(by), 0x1p53); /* later sums of a larger one are rounded too */
    json_put_integer(&w->edits->bytes, sum);
    return replace(w, v, json_edits_since(w->edits, w->edits->bytes.size - JSON_HEAD_BYTES));
}

static enum err multiply(struct writing *w, const uint8_t *v)
{
    return json_is_number(first_value(w)) ? replace_with_result(w, v, json_double(v) * json_double(first_value(w)), 0x1p63) : refused();
}

/* ---- Arrays ---- */

static void note_numbers(struct writing *w, size_t count, int64_t first, int64_t second)
{
    w->same->number_count = count;
    w->same->numbers[0] = first;
    w->same->numbers[1] = second;
}

static enum err insert_at(struct writing *w, const uint8_t *v, int64_t index)
{
    const uint8_t *place;

    if (index < 0 || index > json_count(v))
        return refused();
    place = json_element(v, (size_t)index);
    json_edit_splice(w->edits, w->document, v, place, place, w->values, (int64_t)w->value_count);
    note(w, "JSON.ARRINSERT", v);
    note_numbers(w, 1, index, 0);
    w->same->values = w->texts;
    w->same->value_count = w->value_count;
    return check_depth(w->at.depth + 1 + w->depth);
}

static enum err append(struct writing *w, const uint8_t *v)
{
    return insert_at(w, v, json_count(v));
}

static enum err insert(struct writing *w, const uint8_t *v)
{
    int64_t index = w->numbers[0];

    return insert_at(w, v, index >= 0 ? index : json_count(v) == 0 ? 0 : index + json_count(v));
}

static enum err pop(struct writing *w, const uint8_t *v)
{
    int64_t count = json_count(v), index = w->numbers[0] + (w->numbers[0] < 0 ? count : 0);
    const uint8_t *element;

    if (count == 0)
        return OK;
    index = index < 0 ? 0 : index < count ? index : count - 1;
    element = json_element(v, (size_t)index);
    remove_children(w, v, element, json_end(element), 1);
    note(w, "JSON.ARRPOP", v);
    note_numbers(w, 1, index, 0);
    return OK;
}

/* A negative index does not count from the end. */
static enum err trim(struct writing *w, const uint8_t *v)
{
    int64_t count = json_count(v), first = w->numbers[0] > 0 ? w->numbers[0] : 0, end = w->numbers[1] < count ? w->numbers[1] + 1 : count;

    if (first >= end)
        return clear(w, v);
    remove_children(w, v, json_first(v), json_element(v, (size_t)first), first);
    remove_children(w, v, json_element(v, (size_t)end), json_end(v), count - end);
    note(w, "JSON.ARRTRIM", v);
    note_numbers(w, 2, first, end - 1);
    return OK;
}

/* Changing an array moves its elements in valkey-json, which then changes a selected element at its old address. */
static enum err check_nested_arrays(const struct writing *w)
{
    const uint8_t *selected[JSON_DEPTH_MAX + 1] = {0}; /* the last array at each depth */

    for (size_t i = 0; i < json_matches_count(&w->selection.matches); i++) {
        const struct json_match *m = json_matches_at(&w->selection.matches, i);

        if (m->depth > 0 && selected[m->depth - 1] == w->document + m->parent)
            return err_set(ERR_SYNTAX, "the path selects both an array and one of its elements");
        if (w->document[m->value] == JSON_ARRAY)
            selected[m->depth] = w->document + m->value;
    }
    return OK;
}

/* ---- Requests ---- */

enum {
    ANY_KIND = (2 << JSON_OBJECT) - 1,
    BOOLEANS = 1 << JSON_FALSE | 1 << JSON_TRUE,
    NUMBERS = 1 << JSON_INTEGER | 1 << JSON_UNSIGNED | 1 << JSON_DOUBLE,
    STRINGS = 1 << JSON_STRING,
    ARRAYS = 1 << JSON_ARRAY,
};

static const struct operation {
    const char *command;
    enum err (*change)(struct writing *w, const uint8_t *v);
    unsigned kinds; /* of the values that it changes */
    enum valkey_purpose purpose;
    size_t numbers, values_max; /* its words. Further ones are NX or XX, which the master has checked */
} operations[] = {
    {"json.arrappend", append, ARRAYS, VALKEY_UPDATE, 0, SIZE_MAX},
    {"json.arrinsert", insert, ARRAYS, VALKEY_UPDATE, 1, SIZE_MAX},
    {"json.arrpop", pop, ARRAYS, VALKEY_UPDATE, 1, 0},
    {"json.arrtrim", trim, ARRAYS, VALKEY_UPDATE, 2, 0},
    {"json.clear", clear, ANY_KIND, VALKEY_UPDATE, 0, 0},
    {"json.del", del, ANY_KIND, VALKEY_DELETE, 0, 0},
    {"json.numincrby", increment, NUMBERS, VALKEY_UPDATE, 0, 1},
    {"json.nummultby", multiply, NUMBERS, VALKEY_UPDATE, 0, 1},
    {"json.set", set, ANY_KIND, VALKEY_SET, 0, 1},
    {"json.strappend", append_string, STRINGS, VALKEY_UPDATE, 0, 1},
    {"json.toggle", toggle, BOOLEANS, VALKEY_UPDATE, 0, 0},
};

static enum err read_words(struct writing *w, const struct operation *op, const struct valkey_request *request)
{
    size_t i = 0, before = w->edits->bytes.size;

    for (; i < op->numbers && i < request->count; i++)
        if (!num_parse_i64(request->words[i], &w->numbers[i]))
            return refused();
    for (w->texts = request->words + i; i < request->count && w->value_count < op->values_max; i++, w->value_count++) {
        size_t at = w->edits->bytes.size;
        unsigned depth;

        TRY(at <= JSON_BYTES_MAX ? json_parse(request->words[i], &w->edits->bytes) : err_set(ERR_INVALID, "ERR " JSON_TOO_LARGE));
        depth = json_depth(w->edits->bytes.data + at);
        w->depth = depth > w->depth ? depth : w->depth;
    }
    w->values = json_edits_since(w->edits, before);
    return op->values_max > 0 && w->value_count == 0 ? refused() : OK;
}

static enum err change_all(struct writing *w, const struct operation *op, struct slice path)
{
    enum err e = valkey_path_select(path, op->purpose, w->document, w->document_bytes, &w->selection);

    if (e == ERR_SYNTAX)
        return err_set(e, "the path is not understood, or takes too much work");
    if (e != OK && op->change != toggle) /* only JSON.TOGGLE goes on with what the path has selected so far */
        return refused();
    if (op->kinds == ARRAYS)
        TRY(check_nested_arrays(w));
    for (size_t i = 0; i < json_matches_count(&w->selection.matches); i++) {
        w->at = *json_matches_at(&w->selection.matches, i);
        if ((op->kinds & 1U << json_kind(w->document + w->at.value)) != 0)
            TRY(op->change(w, w->document + w->at.value));
    }
    return w->selection.lacking.size > 0 ? add_members(w) : OK;
}

static void put_name(struct buf *path, const uint8_t *name)
{
    buf_append_byte(path, '[');
    json_print(&(struct json_printer){.out = path}, name);
    buf_append_byte(path, ']');
}

/* Completes the equivalent of a single change. Its path consists of names and indexes alone. */
static void describe(const struct writing *w)
{
    struct buf *path = &w->same->path;

    buf_append_byte(path, '$');
    for (const uint8_t *v = w->document; v != w->target;) {
        const uint8_t *child = json_first(v), *name = child;
        size_t index = 0;

        for (; json_end(child) <= w->target; index += json_span(child), child = json_end(child))
            name = child;
        if (*v == JSON_OBJECT)
            put_name(path, name);
        else
            buf_append_format(path, "[%zu]", index);
        v = child;
    }
    if (w->selection.lacking.size > 0)
        put_name(path, w->selection.name.data);
    if (w->replacement.size > 0)
        json_print(&(struct json_printer){.out = &w->same->value}, w->edits->bytes.data + w->replacement.at);
}

static const struct operation *operation_of(const struct valkey_request *request)
{
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        if (strcmp(operations[i].command, request->command) == 0)
            return &operations[i];
    return NULL;
}

void valkey_write_needs(const struct valkey_request *request, struct buf *needs)
{
    const struct operation *op = operation_of(request);
    struct json_use use = {.kind = JSON_USE_HEAD, .from = -1};

    if (op == NULL)
        return;
    if (op->kinds == STRINGS || op->numbers > 0)
        use.kind = op->kinds == STRINGS ? JSON_USE_WHOLE : JSON_USE_CUTS;
    for (size_t i = 0; i < op->numbers && i < request->count; i++)
        if (!num_parse_i64(request->words[i], i == 0 ? &use.from : &use.to))
            return; /* the plan refuses the request before it looks at the document */
    valkey_path_needs(request->path, &use, needs);
}

enum err valkey_write_plan(const struct valkey_request *request, const uint8_t *document, size_t document_bytes, struct json_edits *edits,
                           struct valkey_equivalent *same)
{
    struct writing w = {.document = document, .document_bytes = document_bytes, .edits = edits, .same = same, .numbers = {-1}};
    const struct operation *op = operation_of(request);
    enum err e;

    *same = (struct valkey_equivalent){0};
    if (op == NULL)
        return err_set(ERR_SYNTAX, "valkey-json is not known to have this command");
    TRY(read_words(&w, op, request));
    e = change_all(&w, op, request->path);
    if (e == OK && w.changes == 1)
        describe(&w);
    if (w.changes != 1 || same->path.size > JSON_PATH_BYTES_MAX)
        same->command = NULL;
    valkey_selection_free(&w.selection);
    return e;
}
