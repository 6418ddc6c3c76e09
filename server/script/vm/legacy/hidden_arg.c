/*
 * hidden_arg.c - finds texts in which Lua 5.1 would hide a script's own variable `arg`, which LuaJIT did not.
 *
 * Lua 5.1 gives every function with the parameter "..." a local variable `arg`. It is a table of the arguments, or nil if the function
 * uses "..." itself. A script for Redis has no reason to read that nil, or to give the function a parameter that it cannot reach.
 */
#include "server/script/vm/legacy/dialect.h"

#include "server/script/vm/legacy/lexer.h"

struct scope {
    bool is_function, is_vararg;
    bool has_parameter, has_local; /* named `arg` */
    bool uses_dots, uses_arg;      /* uses_arg includes the functions inside it */
};

struct finder {
    struct lexer lexer, previous;
    struct scope scopes[DIALECT_BLOCKS_MAX];
    size_t depth;
    bool in_parameters, found;
};

static struct scope *function_of(struct finder *f)
{
    struct scope *s = &f->scopes[f->depth - 1];

    while (!s->is_function)
        s--;
    return s;
}

/* These return false if the text may need Lua's own `arg`. */
static bool close_scope(struct finder *f)
{
    const struct scope *s = &f->scopes[--f->depth];

    if (f->depth == 0)
        return false;
    function_of(f)->uses_arg |= s->uses_arg && !s->has_parameter;
    if (!s->is_vararg || !s->uses_arg)
        return true;
    f->found |= !s->has_local;
    return s->uses_dots || s->has_parameter;
}

static bool note_arg(struct finder *f)
{
    struct scope *s = function_of(f);
    struct lexer ahead = f->lexer;
    bool is_assigned = lexer_next_code(&ahead) == TOKEN_SIGN && lexer_is(&ahead, "=") && (ahead.at == ahead.end || *ahead.at != '=');

    if (f->in_parameters)
        s->has_parameter = true;
    else if (lexer_is(&f->previous, "local"))
        s->has_local = true;
    else if (is_assigned && s->is_vararg && !s->has_parameter) /* as in arg = {...} */
        return false;
    else
        s->uses_arg = true;
    return true;
}

static bool read_token(struct finder *f)
{
    const struct lexer *l = &f->lexer;

    if (lexer_is_any(l, " function do if repeat ")) {
        if (f->depth == DIALECT_BLOCKS_MAX)
            return false;
        f->in_parameters = lexer_is(l, "function");
        f->scopes[f->depth++] = (struct scope){.is_function = f->in_parameters};
    } else if (lexer_is_any(l, " end until ")) {
        return close_scope(f);
    } else if (lexer_is(l, "...")) {
        *(f->in_parameters ? &function_of(f)->is_vararg : &function_of(f)->uses_dots) = true;
    } else if (lexer_is(l, "arg") && !lexer_is(&f->previous, ".") && !lexer_is(&f->previous, ":")) {
        return note_arg(f);
    } else if (f->in_parameters && lexer_is(l, "(")) { /* what came before is the name of the function */
        function_of(f)->has_parameter = false;
    } else if (lexer_is(l, ")")) {
        f->in_parameters = false;
    }
    return true;
}

bool hidden_arg_find(struct slice text)
{
    struct finder f = {.lexer = lexer_of(text), .scopes = {{.is_function = true}}, .depth = 1};

    if (text.size == 0 || memmem(text.data, text.size, "...", 3) == NULL)
        return false;
    for (; lexer_next_code(&f.lexer) != TOKEN_END; f.previous = f.lexer)
        if (!read_token(&f))
            return false;
    return f.found;
}
