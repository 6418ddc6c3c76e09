/*
 * path_parse.c - recursive descent that JSON_PATH_NESTING_MAX bounds. After the first fault every function gives up at once.
 *
 *   steps      = { "." name | "." "*" | ["."] brackets | ".." (name | "*" | brackets) }
 *   brackets   = "[" selector { "," selector } "]"
 *   selector   = string | "*" | index | [index] ":" [index] [":" [index]] | "?" or
 *   or         = and { "||" and }
 *   and        = condition { "&&" condition }
 *   condition  = "!" condition | "(" or ")" | term [ ("==" | "!=" | "<" | "<=" | ">" | ">=" | "=~") term ]
 *   term       = ("@" | "$") steps | string | number | "true" | "false" | "null"
 */
#include "engine/json/path_priv.h"

#include "engine/json/text.h"

#include <ctype.h>

#define INDEX_MAX (INT64_C(1) << 53) /* larger ones select the same */

struct parser {
    struct json_path *path;
    const uint8_t *at, *end;
    const char *fault;
    unsigned nesting, filters;
    struct buf scratch;
};

/* A list of nodes that grows at its end. */
struct chain {
    uint32_t first, last;
};

static uint32_t fail(struct parser *p, const char *fault)
{
    if (p->fault == NULL)
        p->fault = fault;
    return 0;
}

static uint32_t add(struct parser *p, struct path_node node)
{
    buf_append(&p->path->nodes, &node, sizeof node);
    return (uint32_t)(p->path->nodes.size / sizeof node);
}

static void chain_add(struct parser *p, struct chain *c, uint32_t node)
{
    if (c->last != 0)
        path_node(p->path, c->last)->next = node;
    else
        c->first = node;
    c->last = node;
}

/* The next byte that is no white space; 0 at the end, and after a fault. */
static uint8_t peek(struct parser *p)
{
    while (p->fault == NULL && p->at < p->end && json_text_is_space(*p->at))
        p->at++;
    return p->fault == NULL && p->at < p->end ? *p->at : 0;
}

static bool take(struct parser *p, const char *token)
{
    size_t size = strlen(token);

    if (peek(p) != (uint8_t)token[0] || (size_t)(p->end - p->at) < size || memcmp(p->at, token, size) != 0)
        return false;
    p->at += size;
    return true;
}

/* ---- Selectors ---- */

static uint32_t quoted(struct parser *p, enum path_kind kind)
{
    uint32_t literal = (uint32_t)p->path->literals.size;

    p->fault = json_text_string(&p->at, p->end, &p->scratch, &p->path->literals);
    return add(p, (struct path_node){.kind = kind, .literal = literal});
}

static bool is_name_byte(uint8_t c)
{
    return isalnum(c) || c >= 0x80 || (c != '\0' && strchr("_-$:/#%+^~`", c) != NULL);
}

static uint32_t bare_name(struct parser *p)
{
    uint32_t literal = (uint32_t)p->path->literals.size;
    const uint8_t *from;

    if (take(p, "*"))
        return add(p, (struct path_node){.kind = PATH_ALL});
    for (from = p->at; p->at < p->end && is_name_byte(*p->at);)
        p->at++;
    if (p->at == from || !json_text_is_utf8(slice_of(from, (size_t)(p->at - from))))
        return fail(p, "expected a name, '*' or '['");
    json_put_string(&p->path->literals, slice_of(from, (size_t)(p->at - from)));
    return add(p, (struct path_node){.kind = PATH_NAME, .literal = literal});
}

/* False if none stands here. */
static bool index_take(struct parser *p, int64_t *out)
{
    bool negative = take(p, "-");
    const uint8_t *from = p->at;
    int64_t n = 0;

    for (; p->at < p->end && isdigit(*p->at); p->at++)
        n = n < INDEX_MAX ? n * 10 + (*p->at - '0') : INDEX_MAX;
    if ((p->at == from && negative) || (p->at - from > 1 && *from == '0'))
        (void)fail(p, "invalid index");
    if (p->at > from)
        *out = negative ? -n : n;
    return p->at > from;
}

static uint32_t index_or_slice(struct parser *p)
{
    struct path_node n = {.kind = PATH_INDEX, .step = 1};

    n.has_from = index_take(p, &n.from);
    if (!take(p, ":"))
        return n.has_from ? add(p, n) : fail(p, "expected an index, a slice, a quoted name, '*' or '?'");
    n.kind = PATH_SLICE;
    n.has_to = index_take(p, &n.to);
    if (take(p, ":"))
        (void)index_take(p, &n.step);
    return add(p, n);
}

static uint32_t list(struct parser *p, enum path_kind kind);

static uint32_t selector(struct parser *p) /* NOLINT(misc-no-recursion) */
{
    uint32_t condition;

    if (peek(p) == '\'' || peek(p) == '"')
        return quoted(p, PATH_NAME);
    if (take(p, "*"))
        return add(p, (struct path_node){.kind = PATH_ALL});
    if (!take(p, "?"))
        return index_or_slice(p);
    if (++p->filters > JSON_PATH_FILTERS_MAX)
        return fail(p, "more than 8 filters inside each other");
    condition = list(p, PATH_OR);
    p->filters--;
    return add(p, (struct path_node){.kind = PATH_FILTER, .left = condition});
}

static uint32_t brackets(struct parser *p) /* NOLINT(misc-no-recursion) */
{
    struct chain selectors = {0};

    do
        chain_add(p, &selectors, selector(p));
    while (take(p, ","));
    return take(p, "]") ? selectors.first : fail(p, "expected ']'");
}

/* dotted: it goes on as if a dot had been read. */
static uint32_t steps(struct parser *p, bool dotted) /* NOLINT(misc-no-recursion) */
{
    struct chain chain = {0};

    for (;; dotted = false) {
        enum path_kind kind = !dotted && take(p, "..") ? PATH_DESCENT : PATH_STEP;
        uint32_t selectors;

        dotted = dotted || kind == PATH_DESCENT || take(p, ".");
        if (take(p, "["))
            selectors = brackets(p);
        else if (dotted)
            selectors = bare_name(p);
        else
            return chain.first;
        chain_add(p, &chain, add(p, (struct path_node){.kind = kind, .left = selectors}));
    }
}

/* ---- Filters ---- */

static uint32_t term(struct parser *p) /* NOLINT(misc-no-recursion) */
{
    static const char *const words[] = {[JSON_NULL] = "null", [JSON_FALSE] = "false", [JSON_TRUE] = "true"};
    struct path_node n = {.kind = PATH_LITERAL, .literal = (uint32_t)p->path->literals.size};
    uint8_t first = peek(p);

    if (first == '\'' || first == '"')
        return quoted(p, PATH_LITERAL);
    if (take(p, "@") || take(p, "$")) {
        n.kind = first == '@' ? PATH_CURRENT : PATH_ROOT;
        n.left = steps(p, false);
        return add(p, n);
    }
    if (first == '-' || isdigit(first)) {
        p->fault = json_text_number(&p->at, p->end, &p->path->literals);
        return add(p, n);
    }
    for (size_t kind = 0; kind < sizeof words / sizeof *words; kind++)
        if (take(p, words[kind])) {
            buf_append_byte(&p->path->literals, (uint8_t)kind);
            return add(p, n);
        }
    return fail(p, "expected '@', '$', a string, a number, true, false or null");
}

static uint32_t comparison(struct parser *p) /* NOLINT(misc-no-recursion) */
{
    static const struct {
        const char *token;
        enum path_kind kind;
    } operators[] = {{"==", PATH_EQUAL}, {"!=", PATH_EQUAL},  {"<=", PATH_LESS_EQUAL}, {">=", PATH_GREATER_EQUAL},
                     {"<", PATH_LESS},   {">", PATH_GREATER}, {"=~", PATH_MATCHES}};
    struct path_node n = {.kind = PATH_EXISTS, .left = term(p)};

    for (size_t i = 0; i < sizeof operators / sizeof *operators; i++)
        if (take(p, operators[i].token)) {
            n.kind = operators[i].kind;
            n.right = term(p);
            if (operators[i].token[0] == '!')
                n = (struct path_node){.kind = PATH_NOT, .left = add(p, n)};
            break;
        }
    return add(p, n);
}

static uint32_t condition(struct parser *p) /* NOLINT(misc-no-recursion) */
{
    uint32_t inner;

    if (++p->nesting > JSON_PATH_NESTING_MAX)
        return fail(p, "more than 64 conditions inside each other");
    if (take(p, "!")) {
        inner = condition(p);
        inner = add(p, (struct path_node){.kind = PATH_NOT, .left = inner});
    } else if (take(p, "(")) {
        inner = list(p, PATH_OR);
        if (!take(p, ")"))
            (void)fail(p, "expected ')'");
    } else {
        inner = comparison(p);
    }
    p->nesting--;
    return inner;
}

static uint32_t list(struct parser *p, enum path_kind kind) /* NOLINT(misc-no-recursion) */
{
    struct chain parts = {0};

    do
        chain_add(p, &parts, kind == PATH_OR ? list(p, PATH_AND) : condition(p));
    while (take(p, kind == PATH_OR ? "||" : "&&"));
    return parts.first == parts.last ? parts.first : add(p, (struct path_node){.kind = kind, .left = parts.first});
}

/* ---- The whole path ---- */

enum err json_path_parse(struct slice text, struct json_path *out)
{
    enum { SHOWN_BYTES = 100 };
    struct parser p = {.path = out, .at = text.data};

    *out = (struct json_path){.legacy = true};
    if (text.size == 0 || text.size > JSON_PATH_BYTES_MAX)
        return err_set(ERR_INVALID, "JSON Path error: the path is %s", text.size == 0 ? "empty" : "longer than 64 kB");
    p.end = text.data + text.size;
    out->legacy = text.data[0] != '$' || (text.size > 1 && text.data[1] != '.' && text.data[1] != '[');
    out->is_root = text.size == 1 && (text.data[0] == '$' || text.data[0] == '.');
    if (out->is_root)
        return OK;
    p.at += !out->legacy;
    out->first = steps(&p, out->legacy && text.data[0] != '.');
    if (peek(&p) != 0 || p.at < p.end)
        (void)fail(&p, "expected '.' or '['");
    buf_free(&p.scratch);
    if (p.fault == NULL)
        return OK;
    return err_set(ERR_INVALID, "JSON Path error: %s at position %zu of '%.*s'", p.fault, (size_t)(p.at - text.data) + 1,
                   (int)(text.size < SHOWN_BYTES ? text.size : SHOWN_BYTES), (const char *)text.data);
}

void json_path_free(struct json_path *p)
{
    buf_free(&p->nodes);
    buf_free(&p->literals);
}

enum json_path_end json_path_cut(struct json_path *p, const uint8_t **name)
{
    const struct path_node *selected = NULL;
    uint32_t *last = &p->first;

    for (uint32_t *link = &p->first; *link != 0; link = &path_node(p, *link)->next) {
        const struct path_node *step = path_node(p, *link);

        selected = path_node(p, step->left);
        if (step->kind != PATH_STEP || selected->next != 0 || (selected->kind != PATH_NAME && selected->kind != PATH_INDEX))
            return JSON_PATH_NOT_DEFINITE;
        last = link;
    }
    if (selected == NULL || selected->kind == PATH_INDEX)
        return JSON_PATH_ENDS_IN_INDEX;
    *name = p->literals.data + selected->literal;
    *last = 0;
    return JSON_PATH_ENDS_IN_NAME;
}
