/*
 * valkey_condition.c - the conditions of valkey-json's filters.
 *
 *   condition = "(" test { ("&&" | "||") test } ")"
 *   test      = condition | subject [operator operand] | operand operator subject | "@" member "[?" condition "]"
 *   subject   = "@" [member ["[" index "]"]]
 *   operand   = a scalar, or a path from the root that selects one
 *
 * Values of different kinds satisfy no comparison, not even !=. A null satisfies only ==.
 */
#include "engine/json/valkey_path_priv.h"

#include "engine/json/text.h"

/* NOLINTBEGIN(misc-no-recursion): VALKEY_NESTING_MAX bounds it */

enum { LESS = 1, EQUAL = 2, GREATER = 4 };

/* Returns the orders that satisfy the operator, or 0 if there is none. */
static unsigned take_operator(const char **text)
{
    static const struct {
        const char *token;
        unsigned orders;
    } operators[] = {{"==", EQUAL}, {"!=", LESS | GREATER}, {"<=", LESS | EQUAL}, {">=", GREATER | EQUAL}, {"<", LESS}, {">", GREATER}};

    for (size_t i = 0; i < sizeof operators / sizeof *operators; i++)
        if (valkey_take(text, operators[i].token))
            return operators[i].orders;
    return 0;
}

static bool satisfies(const uint8_t *a, unsigned orders, const uint8_t *b)
{
    int order;

    if (a == NULL || b == NULL || !json_order(a, b, &order))
        return false;
    if (*a == JSON_NULL)
        return orders == EQUAL;
    if ((*a == JSON_UNSIGNED && *b == JSON_INTEGER && json_integer(b) < 0) ||
        (*b == JSON_UNSIGNED && *a == JSON_INTEGER && json_integer(a) < 0)) /* valkey-json compares these as signed numbers */
        order = (json_integer(a) > json_integer(b)) - (json_integer(a) < json_integer(b));
    return (orders & (order < 0 ? LESS : order > 0 ? GREATER : EQUAL)) != 0;
}

static enum err read_reference(struct valkey_search *s, const char **text)
{
    const char *first = *text;
    int64_t index;

    while (*(*text += strcspn(*text, " []()<>=!&|'\"")) == '[') {
        ++*text;
        if (!valkey_take_index(text, &index))
            TRY(valkey_read_name(s, text));
        TRY(valkey_expect(text, "]"));
    }
    return valkey_read_reference(s, slice_of(first, (size_t)(*text - first)));
}

static enum err read_operand(struct valkey_search *s, const char **text)
{
    static const char *const words[] = {[JSON_NULL] = "null", [JSON_FALSE] = "false", [JSON_TRUE] = "true"};
    char first = valkey_peek(text);
    const uint8_t *at = (const uint8_t *)*text, *end = (const uint8_t *)s->end;
    const char *fault;

    buf_clear(&s->operand);
    if (first == '$')
        return read_reference(s, text);
    for (size_t kind = 0; kind < sizeof words / sizeof *words; kind++)
        if (valkey_take(text, words[kind])) {
            buf_append_byte(&s->operand, (uint8_t)kind);
            return OK;
        }
    fault = first == '"' || first == '\'' ? json_text_string(&at, end, &s->scratch, &s->operand) : json_text_number(&at, end, &s->operand);
    *text = (const char *)at;
    return fault == NULL ? OK : ERR_SYNTAX;
}

/* Reads "@" and the member after it, if there is one. *out is NULL if the candidate lacks it. */
static enum err read_member(struct valkey_search *s, const char **text, struct valkey_candidate c, const uint8_t **out)
{
    bool has_dot, has_bracket;
    const uint8_t *name;

    TRY(valkey_expect(text, "@"));
    has_dot = valkey_take(text, ".");
    has_bracket = valkey_take(text, "[");
    if (has_dot || has_bracket) {
        TRY(valkey_read_name(s, text));
    } else if (c.value == NULL || c.is_element || *c.value != JSON_OBJECT) {
        *out = c.value;
        return OK;
    } else { /* in a filtered object, @ alone is the member with the empty name */
        buf_clear(&s->name);
        json_put_string_head(&s->name, 0);
    }
    name = valkey_member(s, c.value);
    *out = name != NULL ? json_end(name) : NULL;
    return has_bracket ? valkey_expect(text, "]") : OK;
}

/* Reads the rest of "[index]" or "[?(condition)]". *out is that element of the array, or the first one that fits, or NULL. */
static enum err read_element(struct valkey_search *s, const char **text, const uint8_t *array, const uint8_t **out)
{
    int64_t count = array != NULL && *array == JSON_ARRAY ? json_count(array) : 0, index = 0;
    const uint8_t *element = count > 0 ? json_first(array) : NULL;
    const char *condition = valkey_take(text, "?") ? *text : NULL;
    bool holds = false;

    if (condition != NULL)
        TRY(valkey_condition(s, text, (struct valkey_candidate){NULL, true}, &holds));
    else if (!valkey_take_index(text, &index))
        return ERR_SYNTAX;
    *out = NULL;
    for (int64_t i = 0; i < count && *out == NULL; i++, element = json_end(element), s->work--) {
        const char *again = condition;

        if (condition != NULL)
            TRY(valkey_condition(s, &again, (struct valkey_candidate){element, true}, &holds));
        if (condition != NULL ? holds : i == index || i == index + count)
            *out = element;
    }
    return valkey_expect(text, "]");
}

static enum err read_subject(struct valkey_search *s, const char **text, struct valkey_candidate c, const uint8_t **out)
{
    TRY(read_member(s, text, c, out));
    return valkey_take(text, "[") ? read_element(s, text, c.is_element ? *out : NULL, out) : OK;
}

static enum err test(struct valkey_search *s, const char **text, struct valkey_candidate c, bool *holds)
{
    const uint8_t *subject = NULL;
    unsigned orders;

    if (valkey_peek(text) == '(')
        return valkey_condition(s, text, c, holds);
    if (**text != '@') {
        TRY(read_operand(s, text));
        orders = take_operator(text);
        TRY(read_subject(s, text, c, &subject));
        *holds = satisfies(s->operand.data, orders, subject);
        return orders != 0 ? OK : ERR_SYNTAX;
    }
    TRY(read_subject(s, text, c, &subject));
    if ((orders = take_operator(text)) != 0)
        TRY(read_operand(s, text));
    *holds = orders != 0 ? satisfies(subject, orders, s->operand.data) : subject != NULL;
    return OK;
}

static enum err tests(struct valkey_search *s, const char **text, struct valkey_candidate c, bool *holds)
{
    *holds = false;
    do {
        bool all = true, one = false;

        do {
            TRY(s->work >= 0 ? test(s, text, c, &one) : ERR_SYNTAX);
            all &= one;
        } while (valkey_take(text, "&&"));
        *holds |= all;
    } while (valkey_take(text, "||"));
    return OK;
}

enum err valkey_condition(struct valkey_search *s, const char **text, struct valkey_candidate c, bool *holds)
{
    const char *first = *text;
    enum err e = ++s->nesting <= VALKEY_NESTING_MAX && valkey_take(text, "(") ? tests(s, text, c, holds) : ERR_SYNTAX;

    s->nesting--;
    s->work -= *text - first;
    return e == OK ? valkey_expect(text, ")") : e;
}

/* NOLINTEND(misc-no-recursion) */
