/*
 * dialect.c - translates LuaJIT's additions to the syntax into Lua 5.1. No line changes its number.
 *
 *   goto name, ::name::        an assignment that bytecode.c replaces with a jump
 *   0b101, 0x1.8p3             the same number in decimal
 *   5LL, 5ULL, 2i              a global variable whose name says the value (cdata.h)
 *   names with bytes >= 0x80   an ASCII name that bytecode.c changes back
 *   arg, if it would be hidden the same
 *   [[ a [[ b ]]               brackets of a higher level
 *   a byte order mark, a first line that begins with #      nothing
 *
 * The rules for goto are those of Lua 5.2, and the interpreter's safety depends on them: a jump stays in its function, never enters
 * a block, and never enters the scope of a local variable.
 */
#include "server/script/vm/legacy/dialect.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/alloc.h"
#include "base/hash.h"
#include "server/script/vm/legacy/cdata.h"
#include "server/script/vm/legacy/lexer.h"

enum { NUMBER_BYTES_MAX = 100 };

static const char keywords[] =
    " and break do else elseif end false for function if in local nil not or repeat return then true until while ";

struct block {
    size_t start;      /* in the translated text */
    size_t first_mark; /* those from here on are in this block, or in one inside it */
    size_t locals;     /* how many `local` statements it has had so far */
    bool is_function, is_enclosed;
};

struct mark {
    struct slice name;
    size_t locals; /* of its block at this point; for a goto, of the block in which its label is looked for next */
    bool is_label;
    bool is_open; /* a label that is visible, or a goto that has not found its label */
};

struct translator {
    struct lexer lexer;
    struct dialect *out;
    const uint8_t *copied; /* the original text up to here has been dealt with */
    bool in_parameters;    /* the next ")" begins the body of a function */
    size_t depth;
    struct block blocks[DIALECT_BLOCKS_MAX];
    struct mark marks[DIALECT_MARKS_MAX];
};

/* ---- The translated text ---- */

static void copy_until(struct translator *t, const uint8_t *end)
{
    buf_append(&t->out->text, t->copied, (size_t)(end - t->copied));
    t->copied = end;
}

/* Leaves out the original text from `begin` to the end of the last token, but for its line breaks. The caller appends what replaces it. */
static struct buf *replace(struct translator *t, const uint8_t *begin)
{
    copy_until(t, begin);
    for (; t->copied < t->lexer.at; t->copied++)
        if (*t->copied == '\n')
            buf_append_byte(&t->out->text, '\n');
    return &t->out->text;
}

static void insert(struct buf *text, size_t at, const char *word)
{
    size_t size = strlen(word);

    (void)buf_reserve(text, size);
    memmove(text->data + at + size, text->data + at, text->size - at);
    memcpy(text->data + at, word, size);
    text->size += size;
}

/* ---- Blocks, goto statements and labels ---- */

static bool open_block(struct translator *t, bool is_function)
{
    if (t->depth == DIALECT_BLOCKS_MAX)
        return false;
    copy_until(t, t->lexer.at);
    t->blocks[t->depth++] = (struct block){.start = t->out->text.size, .first_mark = t->out->mark_count, .is_function = is_function};
    return true;
}

static struct mark *find_label(struct translator *t, struct slice name)
{
    for (size_t i = t->blocks[t->depth - 1].first_mark; i < t->out->mark_count; i++)
        if (t->marks[i].is_label && t->marks[i].is_open && slice_equal(t->marks[i].name, name))
            return &t->marks[i];
    return NULL;
}

/* Each goto of the block finds its label there, or goes on to the enclosing block. */
static bool close_block(struct translator *t)
{
    const struct block *block = &t->blocks[t->depth - 1];

    for (size_t i = block->first_mark; i < t->out->mark_count; i++) {
        struct mark *jump = &t->marks[i];
        const struct mark *label;

        if (jump->is_label || !jump->is_open)
            continue;
        label = find_label(t, jump->name);
        if (label != NULL ? label->locals > jump->locals : block->is_function)
            return false;
        if (label != NULL)
            t->out->labels[i] = (uint16_t)(label - t->marks);
        else
            jump->locals = block[-1].locals;
        jump->is_open = label == NULL;
    }
    for (size_t i = block->first_mark; i < t->out->mark_count; i++)
        t->marks[i].is_open &= !t->marks[i].is_label;
    t->depth--;
    return true;
}

static bool add_mark(struct translator *t, const uint8_t *begin, struct slice name, bool is_label)
{
    size_t number = t->out->mark_count;

    if (number == DIALECT_MARKS_MAX)
        return false;
    t->marks[number] = (struct mark){.name = name, .locals = t->blocks[t->depth - 1].locals, .is_label = is_label, .is_open = true};
    t->out->labels[number] = (uint16_t)number;
    t->out->mark_count++;
    /* Unlike "do", "repeat" can only begin a statement, so a mark in a wrong place is a syntax error. */
    buf_append_format(replace(t, begin), " repeat %s%c%zu = true until true ", t->out->prefix, DIALECT_MARK, number);
    return true;
}

static bool read_name(struct lexer *l)
{
    return lexer_next_code(l) == TOKEN_NAME && !lexer_is_any(l, keywords);
}

/* Whether only labels and semicolons follow in this block. The condition after "until" still sees the block's variables. */
static bool is_at_block_end(struct lexer l)
{
    for (int i = 0; i < DIALECT_MARKS_MAX; i++) {
        if (lexer_next_code(&l) == TOKEN_END || lexer_is_any(&l, " end else elseif "))
            return true;
        if (!lexer_is(&l, ";") && !(lexer_is(&l, "::") && read_name(&l) && lexer_next_code(&l) == TOKEN_SIGN && lexer_is(&l, "::")))
            return false;
    }
    return false;
}

static bool translate_label(struct translator *t)
{
    struct block *block = &t->blocks[t->depth - 1];
    const uint8_t *begin = t->lexer.token.data;
    struct slice name;

    if (!read_name(&t->lexer))
        return false;
    name = t->lexer.token;
    if (lexer_next_code(&t->lexer) != TOKEN_SIGN || !lexer_is(&t->lexer, "::") || find_label(t, name) != NULL)
        return false;
    if (!block->is_enclosed && is_at_block_end(t->lexer)) { /* the scope of the block's variables ends before such a label */
        copy_until(t, begin);
        insert(&t->out->text, block->start, " do ");
        buf_append_str(&t->out->text, " end ");
        block->is_enclosed = true;
        block->locals = 0;
    }
    return add_mark(t, begin, name, true);
}

/* "goto" is an ordinary name unless another name follows it. */
static bool translate_goto(struct translator *t)
{
    const uint8_t *begin = t->lexer.token.data;
    struct lexer ahead = t->lexer;

    if (!read_name(&ahead))
        return true;
    t->lexer = ahead;
    return add_mark(t, begin, ahead.token, false);
}

/* ---- Other tokens ---- */

static bool is_ascii(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] >= 0x80)
            return false;
    return true;
}

/* Replaces the last token with a name of any bytes. */
static void replace_with_name(struct translator *t, struct slice name)
{
    buf_append_format(replace(t, t->lexer.token.data), " %s%c", t->out->prefix, DIALECT_NAME);
    for (size_t i = 0; i < name.size; i++)
        buf_append_format(&t->out->text, "%02x", name.data[i]);
}

static bool translate_name(struct translator *t)
{
    const struct lexer *l = &t->lexer;

    if (lexer_is(l, "goto"))
        return translate_goto(t);
    if (!is_ascii(l->token) || (t->out->renames_arg && lexer_is(l, "arg"))) {
        replace_with_name(t, l->token);
        return true;
    }
    t->in_parameters |= lexer_is(l, "function");
    t->blocks[t->depth - 1].locals += lexer_is(l, "local");
    if (lexer_is_any(l, " end until else elseif ") && (t->depth == 1 || !close_block(t)))
        return false;
    return !lexer_is_any(l, " do then else repeat ") || open_block(t, false);
}

static bool read_suffixed(const char *text, const char *suffix, double value, struct cdata *out)
{
    int base = text[0] != '0' ? 10 : tolower(text[1]) == 'x' ? 16 : tolower(text[1]) == 'b' ? 2 : 10;
    char *end;

    if (strcasecmp(suffix, "i") == 0) {
        out->kind = CDATA_IMAGINARY;
        memcpy(&out->bits, &value, sizeof value);
        return true;
    }
    errno = 0;
    out->bits = strtoull(text + (base == 2 ? 2 : 0), &end, base);
    out->kind = strcasecmp(suffix, "LL") == 0 ? CDATA_SIGNED : CDATA_UNSIGNED;
    return errno == 0 && end == suffix && (out->kind == CDATA_SIGNED || strcasecmp(suffix, "ULL") == 0 || strcasecmp(suffix, "LLU") == 0);
}

static bool translate_suffixed(struct translator *t, const char *text, const char *suffix, double value)
{
    struct lexer ahead = t->lexer;
    struct cdata literal;
    char name[128];

    if (!read_suffixed(text, suffix, value, &literal))
        return false;
    snprintf(name, sizeof name, CDATA_LITERAL_PREFIX "%d%016" PRIx64 "%s_%zu", (int)literal.kind, literal.bits, t->out->prefix,
             t->out->literal_count++);
    replace_with_name(t, slice_str(name));
    if (lexer_next_code(&ahead) == TOKEN_SIGN && lexer_is(&ahead, "(")) /* it begins the next statement, and must not call the name */
        buf_append_byte(&t->out->text, ';');
    return true;
}

/* A malformed number ends the translation, because Lua 5.1 might read it as several tokens. */
static bool translate_number(struct translator *t)
{
    struct slice token = t->lexer.token;
    char text[NUMBER_BYTES_MAX + 1] = "", *end;
    bool is_binary;
    double value;

    if (token.size > NUMBER_BYTES_MAX)
        return false;
    memcpy(text, token.data, token.size);
    is_binary = text[0] == '0' && tolower(text[1]) == 'b' && isdigit((unsigned char)text[2]);
    value = is_binary ? (double)strtoull(text + 2, &end, 2) : strtod(text, &end);
    if (*end != '\0')
        return translate_suffixed(t, text, end, value);
    if (is_binary || (tolower(text[1]) == 'x' && strpbrk(text, ".pP") != NULL))
        buf_append_format(replace(t, token.data), value > 0x1.fffffffffffffp1023 ? " 1e999 " : " %.17g ", value);
    return true;
}

static void append_bracket(struct buf *out, uint8_t bracket, size_t level)
{
    buf_append_byte(out, bracket);
    for (size_t i = 0; i < level; i++)
        buf_append_byte(out, '=');
    buf_append_byte(out, bracket);
}

/* A string or comment whose brackets begin at `skip`. Lua 5.1 refuses "[[" between brackets of level 0. */
static void translate_long(struct translator *t, size_t skip)
{
    struct slice token = t->lexer.token, inner;
    size_t level = 1;

    if (token.size < skip + 4 || memcmp(token.data + skip, "[[", 2) != 0 || memcmp(token.data + token.size - 2, "]]", 2) != 0)
        return;
    inner = slice_of(token.data + skip + 2, token.size - skip - 4);
    if (memmem(inner.data, inner.size, "[[", 2) == NULL)
        return;
    for (size_t i = 0; i < inner.size; i++)
        level += inner.data[i] == '=';
    copy_until(t, token.data + skip);
    append_bracket(&t->out->text, '[', level);
    buf_append_slice(&t->out->text, inner);
    append_bracket(&t->out->text, ']', level);
    t->copied = t->lexer.at;
}

static bool translate_token(struct translator *t)
{
    switch (t->lexer.kind) {
    case TOKEN_NAME:
        return translate_name(t);
    case TOKEN_NUMBER:
        return translate_number(t);
    case TOKEN_LONG_STRING:
        translate_long(t, 0);
        return true;
    case TOKEN_COMMENT:
        translate_long(t, 2);
        return true;
    default:
        break;
    }
    if (t->in_parameters && lexer_is(&t->lexer, ")")) {
        t->in_parameters = false;
        return open_block(t, true);
    }
    return !lexer_is(&t->lexer, "::") || translate_label(t);
}

static void skip_preamble(struct lexer *l)
{
    if (l->end - l->at >= 3 && memcmp(l->at, "\xef\xbb\xbf", 3) == 0)
        l->at += 3;
    if (l->at < l->end && *l->at == '#')
        while (l->at < l->end && *l->at != '\n')
            l->at++;
}

bool dialect_translate(struct slice text, struct dialect *out)
{
    struct translator *t;
    bool valid;

    if (text.size == 0 || text.size > DIALECT_BYTES_MAX)
        return false;
    snprintf(out->prefix, sizeof out->prefix, "_%016" PRIx64, (uint64_t)hash_sum(text));
    if (memmem(text.data, text.size, out->prefix, DIALECT_PREFIX_BYTES) != NULL)
        return false;
    t = xcalloc(1, sizeof *t);
    t->lexer = lexer_of(text);
    t->out = out;
    skip_preamble(&t->lexer);
    t->copied = t->lexer.at;
    valid = open_block(t, true);
    while (valid && lexer_next(&t->lexer) != TOKEN_END)
        valid = translate_token(t);
    valid = valid && t->depth == 1 && close_block(t);
    copy_until(t, t->lexer.end);
    free(t);
    return valid && !slice_equal(buf_slice(&out->text), text);
}
