/*
 * bytecode.c - completes the bytecode of a text that dialect.c has translated. Its input comes from lua_dump in this process, never
 * from a client.
 *
 *   dump       12 bytes of header, then the main function
 *   function   source: string | 2 ints, 3 bytes, the number of registers | count, instructions | count, constants | count, functions |
 *              count, line numbers | count, local variables (string, 2 ints) | count, names of upvalues (string)
 *   constant   type: 1 byte | nothing (nil), 1 byte (boolean), a lua_Number or a string
 *   string     size_t that includes the final zero, or 0 for none | bytes
 *
 * A mark compiles to LOADBOOL and SETGLOBAL with the first free register, whose number is that of the local variables in scope. A goto
 * becomes CLOSE, for the variables that are not in scope at its label, and JMP. A label becomes two jumps to the next instruction.
 */
#include "server/script/vm/legacy/dialect.h"

#include <lua.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "server/script/vm/core/vm_priv.h"

enum {
    HEADER_BYTES = 12,
    INSTRUCTION_BYTES = 4,
    RENAMED_ARG = -2, /* in place of the number of a mark */
};

struct place {
    size_t code; /* where the instructions of its function begin in the output; 0: the mark has not been found */
    int pc;      /* of its first instruction */
    uint32_t free_register;
};

/* The instructions of one function, in the input. */
struct code {
    const uint8_t *words;
    int length;
};

struct copier {
    const struct dialect *dialect;
    struct slice rest;
    struct buf *out;
    bool has_global_arg; /* `arg` was renamed where it meant Lua's own */
    struct place places[DIALECT_MARKS_MAX];
};

static const uint8_t *take(struct copier *c, size_t size)
{
    const uint8_t *at = c->rest.data;

    check(size <= c->rest.size);
    c->rest = slice_of(at + size, c->rest.size - size);
    return at;
}

static void copy(struct copier *c, size_t size)
{
    buf_append(c->out, take(c, size), size);
}

static int copy_count(struct copier *c)
{
    int count;

    memcpy(&count, take(c, sizeof count), sizeof count);
    buf_append(c->out, &count, sizeof count);
    return count;
}

/* What follows the prefix and this letter in a name that the translation has made; NULL for any other string. */
static const char *made_name(const struct copier *c, const char *text, size_t size, char letter)
{
    bool made = size > DIALECT_PREFIX_BYTES + 1 && memcmp(text, c->dialect->prefix, DIALECT_PREFIX_BYTES) == 0 &&
                text[DIALECT_PREFIX_BYTES] == letter;

    return made ? text + DIALECT_PREFIX_BYTES + 1 : NULL;
}

/* Returns the number of the mark that the string names, RENAMED_ARG, or -1. */
static long copy_string(struct copier *c)
{
    const char *text, *hex, *number;
    size_t size;

    memcpy(&size, take(c, sizeof size), sizeof size);
    text = (const char *)take(c, size);
    hex = made_name(c, text, size, DIALECT_NAME);
    number = made_name(c, text, size, DIALECT_MARK);
    if (hex != NULL)
        size = strlen(hex) / 2 + 1;
    buf_append(c->out, &size, sizeof size);
    if (hex == NULL) {
        buf_append(c->out, text, size);
        return number != NULL ? strtol(number, NULL, 10) : -1;
    }
    for (size_t i = 0; i + 1 < size; i++)
        buf_append_byte(c->out, (uint8_t)strtol((char[]){hex[2 * i], hex[2 * i + 1], '\0'}, NULL, 16));
    buf_append_byte(c->out, '\0');
    return strcmp((const char *)c->out->data + c->out->size - size, "arg") == 0 ? RENAMED_ARG : -1;
}

/* Returns what copy_string does, or -1. */
static long copy_constant(struct copier *c)
{
    uint8_t type = *take(c, 1);

    buf_append_byte(c->out, type);
    if (type == LUA_TSTRING)
        return copy_string(c);
    copy(c, type == LUA_TNUMBER ? sizeof(lua_Number) : type == LUA_TBOOLEAN);
    return -1;
}

/* ---- Instructions ---- */

static uint32_t word_at(const struct code *code, int pc)
{
    uint32_t word;

    memcpy(&word, code->words + (size_t)pc * INSTRUCTION_BYTES, sizeof word);
    return word;
}

/* The first instruction from pc on that has this opcode, or the length. */
static int find(const struct code *code, int pc, uint32_t opcode)
{
    for (; pc < code->length && (word_at(code, pc) & 63) != opcode; pc++)
        pc += (word_at(code, pc) & 63) == OP_SETLIST && (word_at(code, pc) >> 14 & 511) == 0;
    return pc < code->length ? pc : code->length;
}

static uint32_t jump(int distance)
{
    return OP_JMP | (uint32_t)(distance + JUMP_MAX) << 14;
}

/* Copies the number of registers and the instructions. Returns where these begin in the output. */
static size_t copy_code(struct copier *c, struct code *code)
{
    size_t start;

    copy(c, 1);
    code->length = copy_count(c);
    code->words = c->rest.data;
    start = c->out->size;
    copy(c, (size_t)code->length * INSTRUCTION_BYTES);
    return start;
}

/* Also notes the places of the marks in the code, which begins at `start` in the output. */
static void copy_constants(struct copier *c, const struct code *code, size_t start)
{
    int count = copy_count(c);
    long *marks = xcalloc((size_t)count + 1, sizeof *marks);

    for (int i = 0; i < count; i++)
        marks[i] = copy_constant(c);
    for (int pc = find(code, 0, OP_SETGLOBAL); pc < code->length; pc = find(code, pc + 1, OP_SETGLOBAL)) {
        uint32_t word = word_at(code, pc);

        if ((size_t)marks[word >> 14] < c->dialect->mark_count)
            c->places[marks[word >> 14]] = (struct place){.code = start, .pc = pc - 1, .free_register = word >> 6 & 255};
        c->has_global_arg |= marks[word >> 14] == RENAMED_ARG;
    }
    for (int pc = find(code, 0, OP_GETGLOBAL); pc < code->length; pc = find(code, pc + 1, OP_GETGLOBAL))
        c->has_global_arg |= marks[word_at(code, pc) >> 14] == RENAMED_ARG;
    free(marks);
}

static void copy_function(struct copier *c)
{
    struct code code;
    size_t start;

    (void)copy_string(c);
    copy(c, 2 * sizeof(int) + 3);
    start = copy_code(c, &code);
    copy_constants(c, &code, start);
    for (int count = copy_count(c); count > 0; count--)
        copy_function(c);
    copy(c, (size_t)copy_count(c) * sizeof(int));
    for (int count = copy_count(c); count > 0; count--) {
        (void)copy_string(c);
        copy(c, 2 * sizeof(int));
    }
    for (int count = copy_count(c); count > 0; count--)
        (void)copy_string(c);
}

static bool replace_mark(struct copier *c, size_t number)
{
    const struct place *from = &c->places[number], *to = &c->places[c->dialect->labels[number]];
    uint32_t words[2] = {jump(0), jump(0)};
    int distance = to->pc - (from->pc + 2);

    if (from->code == 0 || from->code != to->code || abs(distance) > JUMP_MAX)
        return false;
    if (from != to) {
        words[0] = OP_CLOSE | to->free_register << 6;
        words[1] = jump(distance);
    }
    memcpy(c->out->data + from->code + (size_t)from->pc * INSTRUCTION_BYTES, words, sizeof words);
    return to->free_register <= from->free_register;
}

bool bytecode_complete(const struct dialect *d, struct slice dump, struct buf *out)
{
    struct copier *c = xcalloc(1, sizeof *c);
    bool valid;

    c->dialect = d;
    c->rest = dump;
    c->out = out;
    copy(c, HEADER_BYTES);
    copy_function(c);
    valid = !c->has_global_arg;
    for (size_t i = 0; i < d->mark_count && valid; i++)
        valid = replace_mark(c, i);
    free(c);
    return valid;
}
