/*
 * bytecode.c - completes the bytecode of a text that dialect.c has translated. Its input comes from lua_dump in this process, never
 * from a client.
 *
 *   dump       12 bytes of header, then the main function
 *   function   source: string | 2 ints, 4 bytes | count, instructions | count, constants | count, functions |
 *              count, line numbers | count, local variables (string, 2 ints) | count, names of upvalues (string)
 *   constant   type: 1 byte | nothing (nil), 1 byte (boolean), a lua_Number or a string
 *   string     size_t that includes the final zero, or 0 for none | bytes
 *
 * A mark compiles to LOADBOOL and SETGLOBAL with the first free register, whose number is that of the local variables in scope. A goto
 * becomes CLOSE, for the variables that are not in scope at its label, and JMP. A label becomes two jumps to the next instruction.
 */
#include "server/script/dialect.h"

#include <lua.h>
#include <stdlib.h>

#include "base/check.h"

enum {
    HEADER_BYTES = 12,
    INSTRUCTION_BYTES = 4, /* from the lowest bit: opcode (6 bits), A (8), and either C (9) and B (9), or Bx (18) */
    OP_SETGLOBAL = 7,
    OP_JMP = 22,
    OP_SETLIST = 34, /* if its C is 0, the next word is a number and not an instruction */
    OP_CLOSE = 35,
    JUMP_MAX = (1 << 17) - 1, /* it is added to a distance to give Bx */
};

struct place {
    size_t code; /* where the instructions of its function begin in the output; 0: the mark has not been found */
    int pc;      /* of its first instruction */
    uint32_t free_register;
};

struct copier {
    const struct dialect *dialect;
    struct slice rest;
    struct buf *out;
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

/* Returns the number of the mark that the string names, or -1. */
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
    return -1;
}

/* Returns the number of the mark that the constant names, or -1. */
static long copy_constant(struct copier *c)
{
    uint8_t type = *take(c, 1);

    buf_append_byte(c->out, type);
    if (type == LUA_TSTRING)
        return copy_string(c);
    copy(c, type == LUA_TNUMBER ? sizeof(lua_Number) : type == LUA_TBOOLEAN);
    return -1;
}

static void copy_code_and_constants(struct copier *c)
{
    int length = copy_count(c), count;
    size_t code = c->out->size;
    long *marks;

    copy(c, (size_t)length * INSTRUCTION_BYTES);
    count = copy_count(c);
    marks = calloc((size_t)count + 1, sizeof *marks);
    check(marks != NULL);
    for (int i = 0; i < count; i++)
        marks[i] = copy_constant(c);
    for (int pc = 0; pc < length; pc++) {
        uint32_t word;

        memcpy(&word, c->out->data + code + (size_t)pc * INSTRUCTION_BYTES, sizeof word);
        if ((word & 63) == OP_SETLIST && (word >> 14 & 511) == 0)
            pc++;
        else if ((word & 63) == OP_SETGLOBAL && (size_t)marks[word >> 14] < c->dialect->mark_count)
            c->places[marks[word >> 14]] = (struct place){.code = code, .pc = pc - 1, .free_register = word >> 6 & 255};
    }
    free(marks);
}

static void copy_function(struct copier *c)
{
    (void)copy_string(c);
    copy(c, 2 * sizeof(int) + 4);
    copy_code_and_constants(c);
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

static uint32_t jump(int distance)
{
    return OP_JMP | (uint32_t)(distance + JUMP_MAX) << 14;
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
    struct copier *c = calloc(1, sizeof *c);
    bool valid = true;

    check(c != NULL);
    c->dialect = d;
    c->rest = dump;
    c->out = out;
    copy(c, HEADER_BYTES);
    copy_function(c);
    for (size_t i = 0; i < d->mark_count && valid; i++)
        valid = replace_mark(c, i);
    free(c);
    return valid;
}
