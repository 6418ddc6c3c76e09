/*
 * lexer.c - see lexer.h. Strings and comments must end exactly where they end for Lua 5.1: dialect.c relies on it.
 */
#include "server/script/vm/legacy/lexer.h"

#include <ctype.h>

struct lexer lexer_of(struct slice text)
{
    return (struct lexer){.at = text.data, .end = text.size > 0 ? text.data + text.size : text.data};
}

static int peek(const struct lexer *l, size_t ahead)
{
    return (size_t)(l->end - l->at) > ahead ? l->at[ahead] : 0;
}

static bool is_name_byte(int c)
{
    return isalnum(c) || c == '_' || c >= 0x80;
}

static size_t count_equals(const struct lexer *l)
{
    size_t count = 0;

    while (peek(l, 1 + count) == '=')
        count++;
    return count;
}

/* Skips a text in long brackets, such as [[...]] or [==[...]==], if one begins here. */
static bool skip_long(struct lexer *l)
{
    size_t level = peek(l, 0) == '[' ? count_equals(l) : 0;

    if (peek(l, 0) != '[' || peek(l, 1 + level) != '[')
        return false;
    for (l->at += level + 2; l->at < l->end; l->at++) {
        if (*l->at == ']' && count_equals(l) == level && peek(l, 1 + level) == ']') {
            l->at += level + 2;
            break;
        }
    }
    return true;
}

static void skip_comment(struct lexer *l)
{
    l->at += 2;
    if (skip_long(l))
        return;
    while (l->at < l->end && *l->at != '\n' && *l->at != '\r')
        l->at++;
}

static void skip_string(struct lexer *l)
{
    uint8_t quote = *l->at++;

    while (l->at < l->end && *l->at != quote)
        l->at += *l->at == '\\' && l->at + 1 < l->end ? 2 : 1;
    if (l->at < l->end)
        l->at++;
}

static void skip_number(struct lexer *l)
{
    int exponent = *l->at == '0' && tolower(peek(l, 1)) == 'x' ? 'p' : 'e';

    for (l->at++; l->at < l->end; l->at++)
        if (!is_name_byte(*l->at) && *l->at != '.' && !((*l->at == '+' || *l->at == '-') && tolower(l->at[-1]) == exponent))
            break;
}

static enum token skip_token(struct lexer *l)
{
    int c = peek(l, 0);

    if (l->at == l->end)
        return TOKEN_END;
    if (isdigit(c) || (c == '.' && isdigit(peek(l, 1)))) {
        skip_number(l);
        return TOKEN_NUMBER;
    }
    if (is_name_byte(c)) {
        while (is_name_byte(peek(l, 0)))
            l->at++;
        return TOKEN_NAME;
    }
    if (c == '"' || c == '\'') {
        skip_string(l);
        return TOKEN_STRING;
    }
    if (c == '-' && peek(l, 1) == '-') {
        skip_comment(l);
        return TOKEN_COMMENT;
    }
    if (skip_long(l))
        return TOKEN_LONG_STRING;
    if (c == '.' && peek(l, 1) == '.') /* a digit after ".." or "..." begins a number of its own */
        l->at += peek(l, 2) == '.' ? 3 : 2;
    else
        l->at += c == ':' && peek(l, 1) == ':' ? 2 : 1;
    return TOKEN_SIGN;
}

enum token lexer_next(struct lexer *l)
{
    const uint8_t *begin;

    while (isspace(peek(l, 0)))
        l->at++;
    begin = l->at;
    l->kind = skip_token(l);
    l->token = slice_of(begin, (size_t)(l->at - begin));
    return l->kind;
}

enum token lexer_next_code(struct lexer *l)
{
    while (lexer_next(l) == TOKEN_COMMENT)
        continue;
    return l->kind;
}

bool lexer_is(const struct lexer *l, const char *word)
{
    return slice_equal(l->token, slice_str(word));
}

bool lexer_is_any(const struct lexer *l, const char *words)
{
    char wanted[16] = " ";

    if (l->kind != TOKEN_NAME || l->token.size > sizeof wanted - 3)
        return false;
    memcpy(wanted + 1, l->token.data, l->token.size);
    wanted[1 + l->token.size] = ' ';
    return strstr(words, wanted) != NULL;
}

bool lexer_finds_any(struct slice text, const char *words)
{
    struct lexer l = lexer_of(text);

    while (lexer_next(&l) != TOKEN_END)
        if (lexer_is_any(&l, words))
            return true;
    return false;
}
