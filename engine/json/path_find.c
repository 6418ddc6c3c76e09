/*
 * path_find.c - evaluates a path, depth first. Each step goes one level down, so recursion is bounded by the limits of depth and nesting.
 *
 * A short path can ask for an enormous amount of work, as `$..*..*..*` does. Work is therefore counted, in units of about one value that
 * is passed. The count depends only on the path and the document, so a replica comes to the same result.
 */
#include "engine/json/path_priv.h"

#include "base/alloc.h"
#include "base/array.h"
#include "engine/json/pattern.h"

#include <stdlib.h>

enum {
    WORK_BASE = 10000000,
    WORK_PER_BYTE = 4,     /* of the document */
    BYTES_PER_WORK = 16,   /* of what is compared */
};

/* A term that begins with $ has the same values for every candidate, so it is evaluated once. */
struct root_term {
    bool is_known;
    size_t first, count; /* in root_matches */
};

struct search {
    const struct json_path *path;
    const uint8_t *root;
    int64_t work; /* that is left; negative: the search is given up */
    bool is_replay;
    struct json_matcher *matcher;
    struct root_term *root_terms; /* by the number of the node; NULL: none has been evaluated */
    struct buf root_matches;
};

/* Where matches go. */
struct results {
    struct buf *matches;
    bool one_is_enough;
};

static bool is_over(const struct search *s, const struct results *r)
{
    return s->work < 0 || (r->one_is_enough && r->matches->size > 0);
}

static void follow(struct search *s, uint32_t step, const struct json_match *at, const struct results *r);

/* ---- Conditions ---- */

static bool matches_pattern(struct search *s, const uint8_t *subject, const uint8_t *pattern)
{
    if (json_kind(subject) != JSON_STRING || json_kind(pattern) != JSON_STRING)
        return false;
    if (s->matcher == NULL)
        s->matcher = json_matcher_new(&s->work, !s->is_replay);
    return json_matcher_finds(s->matcher, pattern, json_string(subject));
}

static bool compare(struct search *s, enum path_kind kind, const uint8_t *a, const uint8_t *b)
{
    int order;

    s->work--;
    if ((json_is_container(a) || json_is_container(b)) && (kind != PATH_EQUAL || *a != *b || json_count(a) != json_count(b)))
        return false;
    if (kind == PATH_MATCHES || json_is_container(a))
        s->work -= (int64_t)(json_size(a) + json_size(b)) / BYTES_PER_WORK;
    else
        s->work -= (int64_t)(json_size(a) < json_size(b) ? json_size(a) : json_size(b)) / BYTES_PER_WORK;
    if (kind == PATH_EQUAL)
        return json_is_same(a, b);
    if (kind == PATH_MATCHES)
        return matches_pattern(s, a, b);
    if (!json_order(a, b, &order))
        return false;
    return order == 0 ? kind == PATH_LESS_EQUAL || kind == PATH_GREATER_EQUAL : (order < 0) == (kind <= PATH_LESS_EQUAL);
}

/* The values of a term. */
struct operand {
    const uint8_t *literal;
    const struct root_term *of_root;
    struct buf matches;
    size_t count;
};

static const struct root_term *root_term_find(struct search *s, uint32_t term, bool one_is_enough) /* NOLINT(misc-no-recursion) */
{
    struct buf matches = {0};

    if (s->root_terms == NULL)
        s->root_terms = xcalloc(1 + s->path->nodes.size / sizeof(struct path_node), sizeof *s->root_terms);
    if (!s->root_terms[term].is_known) {
        follow(s, path_node(s->path, term)->left, &(struct json_match){0}, &(struct results){&matches, one_is_enough});
        s->root_terms[term] = (struct root_term){true, json_matches_count(&s->root_matches), json_matches_count(&matches)};
        buf_append_slice(&s->root_matches, buf_slice(&matches));
        buf_free(&matches);
    }
    return &s->root_terms[term];
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void operand_find(struct search *s, uint32_t term, const struct json_match *at, bool one_is_enough, struct operand *out)
{
    const struct path_node *n = path_node(s->path, term);

    *out = (struct operand){.count = 1};
    if (n->kind == PATH_LITERAL) {
        out->literal = s->path->literals.data + n->literal;
        return;
    }
    if (n->kind == PATH_ROOT) {
        out->of_root = root_term_find(s, term, one_is_enough);
        out->count = out->of_root->count;
        return;
    }
    follow(s, n->left, at, &(struct results){&out->matches, one_is_enough});
    out->count = json_matches_count(&out->matches);
}

static const uint8_t *operand_at(const struct search *s, const struct operand *o, size_t i)
{
    if (o->of_root != NULL)
        return s->root + json_matches_at(&s->root_matches, o->of_root->first + i)->value;
    return o->literal != NULL ? o->literal : s->root + json_matches_at(&o->matches, i)->value;
}

/* As in RedisJSON, a comparison holds if it holds for any pair of values. */
static bool comparison_holds(struct search *s, const struct path_node *n, const struct json_match *at) /* NOLINT(misc-no-recursion) */
{
    struct operand left, right = {0};
    bool holds;

    operand_find(s, n->left, at, n->kind == PATH_EXISTS, &left);
    holds = n->kind == PATH_EXISTS && left.count > 0;
    if (n->kind != PATH_EXISTS && left.count > 0)
        operand_find(s, n->right, at, false, &right);
    for (size_t i = 0; i < left.count && !holds && s->work >= 0; i++)
        for (size_t k = 0; k < right.count && !holds && s->work >= 0; k++)
            holds = compare(s, n->kind, operand_at(s, &left, i), operand_at(s, &right, k));
    buf_free(&left.matches);
    buf_free(&right.matches);
    return holds;
}

static bool holds(struct search *s, uint32_t condition, const struct json_match *at) /* NOLINT(misc-no-recursion) */
{
    const struct path_node *n = path_node(s->path, condition);

    s->work--;
    if (n->kind == PATH_NOT)
        return !holds(s, n->left, at);
    if (n->kind != PATH_OR && n->kind != PATH_AND)
        return comparison_holds(s, n, at);
    for (uint32_t part = n->left; part != 0; part = path_node(s->path, part)->next)
        if (holds(s, part, at) == (n->kind == PATH_OR))
            return n->kind == PATH_OR;
    return n->kind == PATH_AND;
}

/* ---- Steps ---- */

/* start: an element, or a member's name. */
static struct json_match child_of(const struct search *s, const struct json_match *parent, const uint8_t *start)
{
    const uint8_t *value = s->root[parent->value] == JSON_OBJECT ? json_end(start) : start;

    return (struct json_match){(uint32_t)(value - s->root), (uint32_t)(start - s->root), parent->value, parent->depth + 1};
}

/* As in RedisJSON, an index before the beginning means the beginning. */
static int64_t index_within(int64_t index, int64_t count, int64_t least)
{
    if (index < 0)
        return index + count > least ? index + count : least;
    return index < count + least ? index : count + least;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void select_range(struct search *s, const struct path_node *n, uint32_t next, const struct json_match *at, const struct results *r)
{
    const uint8_t *array = s->root + at->value, *element = json_first(array);
    int64_t count = json_count(array), least = n->step < 0 ? -1 : 0, stride = n->step < 0 ? -n->step : n->step;
    int64_t from = n->has_from ? index_within(n->from, count, least) : n->step < 0 ? count - 1 : 0;
    int64_t to = n->kind == PATH_INDEX ? from + 1 : n->has_to ? index_within(n->to, count, least) : n->step < 0 ? -1 : count;
    int64_t low = n->step < 0 ? to + 1 : from, high = n->step < 0 ? from + 1 : to;
    struct buf backwards = {0};

    for (int64_t i = 0; i < high && i < count && stride != 0 && !is_over(s, r); i += json_span(element), element = json_end(element)) {
        struct json_match child;

        s->work -= json_span(element) < high - i ? json_span(element) : high - i;
        if (i < low || (i - from) % stride != 0)
            continue;
        child = child_of(s, at, element);
        if (n->step < 0)
            buf_append(&backwards, &child, sizeof child);
        else
            follow(s, next, &child, r);
    }
    for (size_t i = json_matches_count(&backwards); i-- > 0 && !is_over(s, r);)
        follow(s, next, json_matches_at(&backwards, i), r);
    buf_free(&backwards);
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void select_children(struct search *s, const struct path_node *n, uint32_t next, const struct json_match *at,
                            const struct results *r)
{
    const uint8_t *v = s->root + at->value, *name;
    struct json_match child;

    if (n->kind == PATH_NAME) {
        s->work -= *v == JSON_OBJECT ? json_count(v) : 0;
        if (*v == JSON_OBJECT && (name = json_member(v, json_string(s->path->literals.data + n->literal))) != NULL) {
            child = child_of(s, at, name);
            follow(s, next, &child, r);
        }
    } else if (n->kind == PATH_INDEX || n->kind == PATH_SLICE) {
        if (*v == JSON_ARRAY)
            select_range(s, n, next, at, r);
    } else {
        for (const uint8_t *start = json_first(v); start < json_end(v) && !is_over(s, r); start = json_end(s->root + child.value)) {
            child = child_of(s, at, start);
            if (n->kind == PATH_ALL || holds(s, n->left, &child))
                follow(s, next, &child, r);
        }
    }
}

static void follow(struct search *s, uint32_t step, const struct json_match *at, const struct results *r) /* NOLINT(misc-no-recursion) */
{
    const uint8_t *v = s->root + at->value;
    const struct path_node *n;
    struct json_match child;

    s->work--;
    if (step == 0 && json_matches_count(r->matches) == JSON_PATH_MATCHES_MAX)
        s->work = -1;
    else if (step == 0)
        buf_append(r->matches, at, sizeof *at);
    if (step == 0 || !json_is_container(v))
        return;
    n = path_node(s->path, step);
    for (uint32_t selector = n->left; selector != 0 && !is_over(s, r); selector = path_node(s->path, selector)->next, s->work--)
        select_children(s, path_node(s->path, selector), n->next, at, r);
    if (n->kind != PATH_DESCENT)
        return;
    for (const uint8_t *start = json_first(v); start < json_end(v) && !is_over(s, r); start = json_end(s->root + child.value)) {
        child = child_of(s, at, start);
        follow(s, step, &child, r);
    }
}

enum err json_path_find(const struct json_path *p, const uint8_t *document, struct json_path_limit limit, struct buf *out)
{
    struct search s = {.path = p, .root = document, .is_replay = limit.is_replay};

    s.work = WORK_BASE + WORK_PER_BYTE * (int64_t)limit.document_bytes;
    follow(&s, p->first, &(struct json_match){0}, &(struct results){.matches = out});
    json_matcher_free(s.matcher);
    if (s.root_terms != NULL) {
        free(s.root_terms);
        buf_free(&s.root_matches);
    }
    return s.work >= 0 ? OK : err_set(ERR_INVALID, "JSON Path error: the path takes too much work, or selects more than 4000000 values");
}

static int by_value(const void *left, const void *right)
{
    const struct json_match *a = left, *b = right;

    return (a->value > b->value) - (a->value < b->value);
}

void json_matches_sort(struct buf *matches)
{
    struct json_match *all = (struct json_match *)(void *)matches->data;
    size_t count = json_matches_count(matches), kept = 1;

    if (count < 2)
        return;
    array_sort(all, count, sizeof *all, by_value);
    for (size_t i = 1; i < count; i++)
        if (all[i].value != all[kept - 1].value)
            all[kept++] = all[i];
    matches->size = kept * sizeof *all;
}

uint32_t *json_matches_repetitions(const struct buf *matches)
{
    const size_t count = json_matches_count(matches);
    uint32_t *repetitions = NULL, *seen;
    struct buf distinct = {0};

    if (count < 2)
        return NULL;
    buf_append_slice(&distinct, buf_slice(matches));
    json_matches_sort(&distinct);
    if (distinct.size < matches->size) {
        repetitions = xcalloc(count, sizeof *repetitions);
        seen = xcalloc(json_matches_count(&distinct), sizeof *seen);
        for (size_t i = 0; i < count; i++) {
            const struct json_match *found =
                bsearch(json_matches_at(matches, i), distinct.data, json_matches_count(&distinct), sizeof *found, by_value);

            repetitions[i] = seen[found - json_matches_at(&distinct, 0)]++;
        }
        free(seen);
    }
    buf_free(&distinct);
    return repetitions;
}
