/*
 * valkey_path.c - the steps of a path.
 *
 * valkey-json parses a path while it evaluates it, and never looks at the rest of a path that selects nothing. So this file interprets the
 * text too. It accepts spaces in more places, which does no harm because a path that valkey-json refuses is not replicated.
 * VALKEY_NESTING_MAX and JSON_DEPTH_MAX bound the recursion.
 */
#include "engine/json/valkey_path_priv.h"

#include "base/array.h"
#include "engine/json/text.h"

#include <ctype.h>

/* NOLINTBEGIN(misc-no-recursion) */

enum {
    PATH_BYTES_MAX = 128 << 10,
    WORK_BASE = 10000000, /* in values and in bytes of the path that are passed */
    WORK_PER_BYTE = 16,   /* of the document */
};

/* One way through the document. A step moves it to a child, or ends it after following each selected child separately. */
struct walk {
    const char *text;
    struct json_match at;
    bool has_ended;
};

static enum err walk_from(struct valkey_search *s, const char *text, struct json_match at);

/* ---- Words ---- */

bool valkey_take_index(const char **text, int64_t *out)
{
    char sign = valkey_peek(text);
    const char *digit = *text + (sign == '-' || sign == '+');
    int64_t n = 0;

    if (!isdigit((uint8_t)*digit))
        return false;
    for (; isdigit((uint8_t)*digit); digit++)
        n = n < INT32_MAX ? n * 10 + (*digit - '0') : n; /* no array is as long */
    *out = sign == '-' ? -n : n;
    *text = digit;
    return true;
}

/* In single quotes, an unknown escape stays as it is, and a quote after a backslash never ends the name. */
static enum err read_single_quoted(struct valkey_search *s, const char **text)
{
    static const char letters[] = "\\'bfnrt", meanings[] = "\\'\b\f\n\r\t";
    const char *at = *text + 1;

    buf_clear(&s->scratch);
    for (; *at != '\'' || at[-1] == '\\'; at++) {
        const char *letter = *at == '\\' ? memchr(letters, at[1], sizeof letters - 1) : NULL;

        if (*at == '\0')
            return ERR_SYNTAX;
        buf_append_byte(&s->scratch, (uint8_t)(letter != NULL ? meanings[letter - letters] : *at));
        at += letter != NULL;
    }
    json_put_string(&s->name, buf_slice(&s->scratch));
    *text = at + 1;
    return OK;
}

enum err valkey_read_name(struct valkey_search *s, const char **text)
{
    char first = valkey_peek(text);
    const uint8_t *at = (const uint8_t *)*text;
    size_t size = strcspn(*text, " .[]()<>=!&|'\"");

    buf_clear(&s->name);
    if (first == '\'')
        return read_single_quoted(s, text);
    if (size > 0)
        json_put_string(&s->name, slice_of(at, size));
    else if (first != '"' || json_text_string(&at, (const uint8_t *)s->end, &s->scratch, &s->name) != NULL)
        return ERR_SYNTAX;
    *text = (const char *)at + size;
    return OK;
}

const uint8_t *valkey_member(struct valkey_search *s, const uint8_t *v)
{
    if (v == NULL || *v != JSON_OBJECT)
        return NULL;
    s->work -= json_count(v);
    return json_member(v, json_string(s->name.data));
}

/* ---- Steps ---- */

/* start: an element, or a member's name. */
static struct json_match child_of(const struct valkey_search *s, struct json_match parent, const uint8_t *start)
{
    const uint8_t *value = s->root[parent.value] == JSON_OBJECT ? json_end(start) : start;

    return (struct json_match){(uint32_t)(value - s->root), (uint32_t)(start - s->root), parent.value, parent.depth + 1};
}

static enum err add_match(struct buf *list, struct json_match m)
{
    buf_append(list, &m, sizeof m);
    return json_matches_count(list) <= JSON_PATH_MATCHES_MAX ? OK : ERR_SYNTAX;
}

/* Follows one of several values. It is no error if the rest of the path does not fit this one. */
static enum err branch(struct valkey_search *s, const char *text, struct json_match at)
{
    enum err e = walk_from(s, text, at);

    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err each_child(struct valkey_search *s, const char *text, struct json_match at,
                           enum err (*visit)(struct valkey_search *s, const char *text, struct json_match at))
{
    const uint8_t *v = s->root + at.value;

    for (const uint8_t *start = json_first(v); start < json_end(v); s->work--) {
        struct json_match child = child_of(s, at, start);

        TRY(visit(s, text, child));
        start = json_end(s->root + child.value);
    }
    return OK;
}

static enum err descend(struct valkey_search *s, const char *text, struct json_match at)
{
    if (!json_is_container(s->root + at.value))
        return OK;
    TRY(branch(s, text, at));
    return each_child(s, text, at, descend);
}

static enum err step_to_member(struct valkey_search *s, struct walk *w)
{
    const uint8_t *v = s->root + w->at.value, *name = valkey_member(s, v);

    if (name != NULL) {
        w->at = child_of(s, w->at, name);
        return OK;
    }
    w->has_ended = true;
    if (*v != JSON_OBJECT)
        return s->purpose == VALKEY_UPDATE ? OK : ERR_NOT_FOUND;
    if (s->purpose != VALKEY_SET || s->has_descended)
        return OK;
    if (s->end - w->text > 1 && strcmp(w->text, "..") != 0) /* a name counts as the last one if at most one token follows it */
        return ERR_NOT_FOUND;
    if (s->out->name.size == 0)
        buf_append_slice(&s->out->name, buf_slice(&s->name));
    return slice_equal(buf_slice(&s->out->name), buf_slice(&s->name)) ? add_match(&s->out->lacking, w->at) : ERR_SYNTAX;
}

static enum err step_names(struct valkey_search *s, struct walk *w)
{
    const uint8_t *v = s->root + w->at.value, *name;
    const char *list = w->text;
    size_t count = 0;

    for (; count == 0 || valkey_take(&w->text, ","); count++)
        TRY(valkey_read_name(s, &w->text));
    TRY(valkey_expect(&w->text, "]"));
    (void)valkey_peek(&w->text);
    if (count == 1 || *v != JSON_OBJECT)
        return step_to_member(s, w);
    w->has_ended = true;
    do {
        TRY(valkey_read_name(s, &list));
        if ((name = valkey_member(s, v)) != NULL)
            TRY(branch(s, w->text, child_of(s, w->at, name)));
    } while (valkey_take(&list, ",") && s->work >= 0);
    return OK;
}

/* A filter selects among the elements of an array. Any other value is itself kept or dropped. */
static enum err step_filter(struct valkey_search *s, struct walk *w)
{
    const uint8_t *v = s->root + w->at.value;
    const char *condition = w->text;
    bool holds = false;

    TRY(valkey_condition(s, &w->text, (struct valkey_candidate){*v == JSON_ARRAY ? NULL : v, *v == JSON_ARRAY}, &holds));
    TRY(valkey_expect(&w->text, "]"));
    w->has_ended = *v != JSON_OBJECT || !holds;
    if (*v != JSON_ARRAY)
        return holds && w->has_ended ? branch(s, w->text, w->at) : OK;
    for (const uint8_t *element = json_first(v); element < json_end(v); element = json_end(element)) {
        const char *text = condition;

        TRY(valkey_condition(s, &text, (struct valkey_candidate){element, true}, &holds));
        if (holds)
            TRY(branch(s, w->text, child_of(s, w->at, element)));
    }
    return OK;
}

/* A wildcard before a filter has no effect. */
static enum err step_wildcard(struct valkey_search *s, struct walk *w)
{
    if (valkey_take(&w->text, "[?"))
        return step_filter(s, w);
    if (!json_is_container(s->root + w->at.value))
        return s->is_legacy ? ERR_SYNTAX : ERR_NOT_FOUND;
    w->has_ended = true;
    return each_child(s, w->text, w->at, branch);
}

static int64_t slice_bound(int64_t index, int64_t count)
{
    index += index < 0 ? count : 0;
    return index < 0 ? 0 : index < count ? index : count;
}

/* The bounds default to 0 and the length, also for a negative step. */
static enum err step_slice(struct valkey_search *s, struct walk *w, int64_t from)
{
    const uint8_t *v = s->root + w->at.value, *element = json_first(v);
    int64_t count = json_count(v), to = count, step = 1;

    (void)valkey_take_index(&w->text, &to);
    if (valkey_take(&w->text, ":"))
        (void)valkey_take_index(&w->text, &step);
    if (step == 0 || !valkey_take(&w->text, "]"))
        return ERR_SYNTAX;
    from = slice_bound(from, count);
    to = slice_bound(to, count);
    w->has_ended = true;
    for (int64_t i = 0; i < count; i++, element = json_end(element), s->work--)
        if ((step > 0 ? i >= from && i < to : i <= from && i > to) && (i - from) % step == 0)
            TRY(branch(s, w->text, child_of(s, w->at, element)));
    return OK;
}

static bool find_element(struct valkey_search *s, struct json_match array, int64_t index, struct json_match *out)
{
    const uint8_t *v = s->root + array.value;

    index += index < 0 ? json_count(v) : 0;
    if (index < 0 || index >= json_count(v))
        return false;
    s->work -= index;
    *out = child_of(s, array, json_element(v, (size_t)index));
    return true;
}

/* Unlike the other steps, a list of indexes stops at the first element that the rest of the path does not fit. */
static enum err step_indexes(struct valkey_search *s, struct walk *w)
{
    const char *list = w->text, *close = strchr(list, ']');
    int64_t index = 0;
    bool has_index = valkey_take_index(&w->text, &index);
    struct json_match element;

    if (s->root[w->at.value] != JSON_ARRAY)
        return ERR_NOT_FOUND;
    if (valkey_take(&w->text, ":"))
        return step_slice(s, w, index);
    if (!has_index || close == NULL)
        return ERR_SYNTAX;
    if (valkey_take(&w->text, "]"))
        return find_element(s, w->at, index, &w->at) ? OK : ERR_NOT_FOUND;
    w->has_ended = true;
    w->text = close + 1;
    do {
        if (!valkey_take_index(&list, &index))
            return ERR_SYNTAX;
        if (find_element(s, w->at, index, &element))
            TRY(walk_from(s, w->text, element));
    } while (valkey_take(&list, ","));
    return valkey_expect(&list, "]");
}

static enum err step_brackets(struct valkey_search *s, struct walk *w)
{
    if (valkey_take(&w->text, "*"))
        return valkey_take(&w->text, "]") ? step_wildcard(s, w) : ERR_SYNTAX;
    if (valkey_take(&w->text, "?"))
        return step_filter(s, w);
    return *w->text == '"' || *w->text == '\'' ? step_names(s, w) : step_indexes(s, w);
}

static void skip_single_dot(const char **text)
{
    *text += (*text)[0] == '.' && (*text)[1] != '.';
}

static enum err step(struct valkey_search *s, struct walk *w)
{
    if (valkey_take(&w->text, "..")) {
        s->has_descended = w->has_ended = true;
        return *w->text == '.' ? ERR_NOT_FOUND : descend(s, w->text, w->at);
    }
    skip_single_dot(&w->text);
    if (valkey_take(&w->text, "["))
        return step_brackets(s, w);
    if (valkey_take(&w->text, "*")) {
        skip_single_dot(&w->text);
        return step_wildcard(s, w);
    }
    TRY(valkey_read_name(s, &w->text));
    return step_to_member(s, w);
}

/* The rest of a path is read like a whole one. So a $ after a wildcard or a descent is not part of a name, and fits only the root. */
static enum err walk_from(struct valkey_search *s, const char *text, struct json_match at)
{
    struct walk w = {.text = text, .at = at};
    enum err e = OK;

    if (!valkey_take(&w.text, "$"))
        skip_single_dot(&w.text);
    else if (at.depth > 0)
        return ERR_NOT_FOUND;
    if (++s->nesting > VALKEY_NESTING_MAX || s->work < 0)
        e = ERR_SYNTAX;
    while (e == OK && !w.has_ended && valkey_peek(&w.text) != '\0')
        e = step(s, &w);
    s->nesting--;
    s->work -= 1 + (w.text - text);
    return e != OK || w.has_ended ? e : add_match(&s->out->matches, w.at);
}

/* ---- The whole path ---- */

static int by_offset(const void *left, const void *right)
{
    const struct json_match *a = left, *b = right;

    return (a->value > b->value) - (a->value < b->value);
}

static void sort_distinct(struct buf *list)
{
    struct json_match *all = (struct json_match *)(void *)list->data;
    size_t count = json_matches_count(list), kept = 1;

    if (count < 2)
        return;
    array_sort(all, count, sizeof *all, by_offset);
    for (size_t i = 1; i < count; i++)
        if (all[i].value != all[kept - 1].value)
            all[kept++] = all[i];
    list->size = kept * sizeof *all;
}

static enum err search(struct valkey_search *s, struct slice path)
{
    struct buf copy = {0};
    const char *text;
    enum err e;

    buf_append_slice(&copy, path);
    buf_append_byte(&copy, '\0');
    text = (const char *)copy.data;
    s->end = text + strlen(text);
    s->is_legacy = text[0] != '$';
    e = walk_from(s, text, (struct json_match){0});
    sort_distinct(&s->out->matches);
    sort_distinct(&s->out->lacking);
    buf_free(&copy);
    buf_free(&s->name);
    buf_free(&s->operand);
    buf_free(&s->references);
    buf_free(&s->scratch);
    return s->work < 0 ? ERR_SYNTAX : e;
}

/* A path from the root has the same value for every candidate, so it is evaluated once. */
struct reference {
    const uint8_t *text, *value;
};

static enum err reference_add(struct valkey_search *s, struct slice path)
{
    struct valkey_selection found = {0};
    struct valkey_search inner = {.root = s->root, .nesting = s->nesting, .work = s->work, .out = &found};
    enum err e = search(&inner, path);
    const uint8_t *v = json_matches_count(&found.matches) == 1 ? s->root + json_matches_at(&found.matches, 0)->value : NULL;

    s->work = inner.work;
    valkey_selection_free(&found);
    TRY(e);
    if (v == NULL || json_is_container(v))
        return ERR_SYNTAX;
    buf_append(&s->references, &(struct reference){path.data, v}, sizeof(struct reference));
    return OK;
}

enum err valkey_read_reference(struct valkey_search *s, struct slice path)
{
    struct reference known = {0};
    size_t at = 0;

    do {
        if (at == s->references.size)
            TRY(reference_add(s, path));
        memcpy(&known, s->references.data + at, sizeof known);
        at += sizeof known;
    } while (known.text != path.data);
    buf_append_slice(&s->operand, json_bytes(known.value));
    s->work -= (int64_t)(json_size(known.value) + at / sizeof known);
    return OK;
}

enum err valkey_path_select(struct slice path, enum valkey_purpose purpose, const uint8_t *document, size_t document_bytes,
                            struct valkey_selection *out)
{
    struct valkey_search s = {.root = document, .purpose = purpose, .out = out};

    s.work = WORK_BASE + WORK_PER_BYTE * (int64_t)document_bytes;
    return path.size <= PATH_BYTES_MAX ? search(&s, path) : ERR_SYNTAX;
}

void valkey_selection_free(struct valkey_selection *s)
{
    buf_free(&s->matches);
    buf_free(&s->lacking);
    buf_free(&s->name);
}

/* ---- Needs ---- */

/* Reads a step as `step` does, if it is a single name or index. */
static bool take_definite_step(struct valkey_search *s, const char **text, unsigned depth, struct buf *needs)
{
    bool has_bracket;
    int64_t index = 0;

    if (valkey_take(text, ".."))
        return false;
    skip_single_dot(text);
    has_bracket = valkey_take(text, "[");
    if (has_bracket && valkey_peek(text) != '"' && **text != '\'') {
        if (!valkey_take_index(text, &index))
            return false;
        json_needs_add(needs, (struct json_need){depth, JSON_NEED_ELEMENTS, index, index});
    } else {
        if (valkey_take(text, "*") || valkey_read_name(s, text) != OK)
            return false;
        json_needs_add_member(needs, depth, s->name.data);
    }
    return !has_bracket || valkey_take(text, "]");
}

/* Any other step needs all of the value that it applies to, or all of the document if a condition may name the root. */
void valkey_path_needs(struct slice path, const struct json_use *use, struct buf *needs)
{
    struct valkey_search s = {0};
    struct buf copy = {0};
    const char *text, *rest;
    unsigned depth = 0;

    buf_append_slice(&copy, path);
    buf_append_byte(&copy, '\0');
    text = (const char *)copy.data;
    s.end = text + strlen(text);
    if (!valkey_take(&text, "$"))
        skip_single_dot(&text);
    for (rest = text; valkey_peek(&rest) != '\0' && take_definite_step(&s, &text, depth, needs); rest = text)
        depth++;
    json_needs_add_use(needs, strchr(rest, '$') != NULL ? 0 : depth, *rest == '\0' ? use : &(struct json_use){.kind = JSON_USE_WHOLE});
    buf_free(&copy);
    buf_free(&s.name);
    buf_free(&s.scratch);
}

/* NOLINTEND(misc-no-recursion) */
