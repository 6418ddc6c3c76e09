/*
 * dialect.h - LuaJIT's additions to the syntax of Lua 5.1, for scripts and stored libraries that were written for Cairn 0.1.0.
 *
 * A text that Lua 5.1 refuses is translated (dialect.c) and compiled, and its bytecode is then completed (bytecode.c).
 */
#ifndef CAIRN_SERVER_SCRIPT_VM_LEGACY_DIALECT_H
#define CAIRN_SERVER_SCRIPT_VM_LEGACY_DIALECT_H

#include "base/buf.h"

enum {
    DIALECT_BYTES_MAX = 16 << 20, /* of a text that is translated */
    DIALECT_MARKS_MAX = 4096,     /* of its goto statements and labels together */
    DIALECT_BLOCKS_MAX = 200,     /* Lua's parser nests no deeper */
    DIALECT_PREFIX_BYTES = 17,
    DIALECT_MARK = 'm', /* after the prefix: the number of a mark follows */
    DIALECT_NAME = 'n', /* after the prefix: the bytes of a name follow in hexadecimal */
};

/* A translated text. Each goto statement and each label is a "mark": an assignment to a global variable that has its number. */
struct dialect {
    bool renames_arg; /* set by the caller: no variable `arg` is hidden by that of Lua 5.1 */
    struct buf text;
    char prefix[DIALECT_PREFIX_BYTES + 1]; /* of the names that the translation has made; the original text does not contain it */
    size_t literal_count;                  /* of 5LL, 5ULL and 2i */
    size_t mark_count;
    uint16_t labels[DIALECT_MARKS_MAX]; /* for each mark, the label that it jumps to; a label has its own number */
};

/* Whether the text seems to mean its own variable where Lua 5.1 has `arg`. If it declares none there, bytecode_complete fails. */
bool hidden_arg_find(struct slice text);

/* Returns false if the text has none of these additions, or uses them wrongly. The caller frees out->text in either case. */
bool dialect_translate(struct slice text, struct dialect *out);

/* Copies what lua_dump wrote for the translated text, with jumps for the marks and the original names. */
bool bytecode_complete(const struct dialect *d, struct slice dump, struct buf *out);

#endif
