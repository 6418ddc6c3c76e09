/*
 * lexer.h - the tokens of a Lua text, as far as dialect.c needs them. It accepts any bytes; Lua's parser finds the errors.
 */
#ifndef CAIRN_SERVER_SCRIPT_VM_LEGACY_LEXER_H
#define CAIRN_SERVER_SCRIPT_VM_LEGACY_LEXER_H

#include "base/slice.h"

enum token { TOKEN_END, TOKEN_NAME, TOKEN_NUMBER, TOKEN_STRING, TOKEN_LONG_STRING, TOKEN_COMMENT, TOKEN_SIGN };

struct lexer {
    const uint8_t *at, *end;
    enum token kind; /* of the last token */
    struct slice token;
};

struct lexer lexer_of(struct slice text);

/* Reads the next token. Keywords are names, and a sign is one byte, "::", ".." or "...". */
enum token lexer_next(struct lexer *l);
/* The same, but it skips comments. */
enum token lexer_next_code(struct lexer *l);

bool lexer_is(const struct lexer *l, const char *word);
/* Whether the last token is one of these words, each of which has a space before and after it. */
bool lexer_is_any(const struct lexer *l, const char *words);

/* Whether any token of the text is one of these words. */
bool lexer_finds_any(struct slice text, const char *words);

#endif
