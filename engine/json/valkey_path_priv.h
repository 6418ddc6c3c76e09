/*
 * valkey_path_priv.h - what the steps of a path (valkey_path.c) share with its conditions (valkey_condition.c).
 *
 * Functions take the place in the path's text, which ends with a zero byte. Their errors are those of valkey_path_select.
 */
#ifndef CAIRN_ENGINE_JSON_VALKEY_PATH_PRIV_H
#define CAIRN_ENGINE_JSON_VALKEY_PATH_PRIV_H

#include "engine/json/valkey_path.h"

enum { VALKEY_NESTING_MAX = 512 }; /* of recursive calls */

struct valkey_search {
    const uint8_t *root;
    const char *end; /* of the text */
    enum valkey_purpose purpose;
    bool is_legacy, has_descended;
    unsigned nesting;
    int64_t work; /* that is left */
    struct valkey_selection *out;
    struct buf name, operand, scratch; /* the first two hold a value each, until the next one is read */
    struct buf references;             /* the results of valkey_read_reference so far */
};

static inline char valkey_peek(const char **text)
{
    *text += strspn(*text, " ");
    return **text;
}

static inline bool valkey_take(const char **text, const char *token)
{
    if (valkey_peek(text) != token[0] || strncmp(*text, token, strlen(token)) != 0)
        return false;
    *text += strlen(token);
    return true;
}

static inline enum err valkey_expect(const char **text, const char *token)
{
    return valkey_take(text, token) ? OK : ERR_SYNTAX;
}

/* Returns false if no index stands here. */
bool valkey_take_index(const char **text, int64_t *out);

/* Reads a quoted or unquoted name into s->name. */
enum err valkey_read_name(struct valkey_search *s, const char **text) WARN_UNUSED;

/* As json_member for s->name, but v may be any value or NULL. */
const uint8_t *valkey_member(struct valkey_search *s, const uint8_t *v);

/* Evaluates another path, which must select a single scalar, and puts that into s->operand. */
enum err valkey_read_reference(struct valkey_search *s, struct slice path) WARN_UNUSED;

/* What a condition tests: an element of the filtered array, or else the filtered value itself. */
struct valkey_candidate {
    const uint8_t *value; /* NULL: the condition is only parsed */
    bool is_element;
};

/* Reads a condition with its parentheses. */
enum err valkey_condition(struct valkey_search *s, const char **text, struct valkey_candidate c, bool *holds) WARN_UNUSED;

#endif
