/*
 * control_state.c - see control_state.h. A new field needs a row in the table and a new format.
 */
#include "persistence/control_state.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/num.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>

enum { FORMAT = 1, SUM_LINE_BYTES = 21 };

enum kind { FLAG, NUMBER, TEXT };

#define FIELD(name) #name ":", offsetof(struct control_state, name), sizeof((struct control_state){0}.name)

/* The names and their order are on disk; never change them. */
static const struct field {
    const char *prefix;
    size_t offset, size;
    enum kind kind;
} fields[] = {
    /* Identity */
    {FIELD(directory_id), NUMBER},
    {FIELD(copy_id), NUMBER},
    {FIELD(home), TEXT},
    /* The role */
    {FIELD(follows), FLAG},
    {FIELD(source), TEXT},
    {FIELD(source_directory_id), NUMBER},
    {FIELD(refused_replid), TEXT},
    {FIELD(dialect), TEXT},
    {FIELD(started_empty), FLAG},
    /* What the data may lack */
    {FIELD(power_cut), FLAG},
    {FIELD(lost_end_replid), TEXT},
    {FIELD(lost_end_position), NUMBER},
    {FIELD(inexact), FLAG},
    {FIELD(lacks_change), FLAG},
    {FIELD(needs_full_sync), FLAG},
    {FIELD(unapplied), TEXT},
    /* Files that are needed */
    {FIELD(needs_syncset), FLAG},
    {FIELD(needs_slot_ledger), FLAG},
};

enum { FIELDS = sizeof fields / sizeof fields[0] };

bool control_state_equal(const struct control_state *a, const struct control_state *b)
{
    for (const struct field *f = fields; f < fields + FIELDS; f++) {
        const char *x = (const char *)a + f->offset, *y = (const char *)b + f->offset;

        if (f->kind == TEXT ? strcmp(x, y) != 0 : memcmp(x, y, f->size) != 0)
            return false;
    }
    return true;
}

void control_state_print(const struct control_state *state, struct buf *out)
{
    for (const struct field *f = fields; f < fields + FIELDS; f++) {
        const void *value = (const char *)state + f->offset;

        buf_append_str(out, f->prefix);
        if (f->kind == TEXT)
            for (const uint8_t *c = value; *c != '\0'; c++)
                buf_append_byte(out, *c < ' ' ? '?' : *c);
        else
            buf_append_format(out, "%" PRIu64, f->kind == FLAG ? *(const bool *)value : *(const uint64_t *)value);
        buf_append_byte(out, '\n');
    }
}

static struct slice after_sum(const uint8_t *block)
{
    return slice_of(block + SUM_LINE_BYTES, CONTROL_BLOCK_BYTES - SUM_LINE_BYTES);
}

static void sum_line(const uint8_t *block, char out[SUM_LINE_BYTES + 1])
{
    snprintf(out, SUM_LINE_BYTES + 1, "sum %016" PRIx64 "\n", hash_sum(after_sum(block)));
}

void control_state_encode(const struct control_state *state, uint64_t sequence, uint8_t block[CONTROL_BLOCK_BYTES])
{
    char sum[SUM_LINE_BYTES + 1];
    struct buf text = {0};

    buf_append_format(&text, "cairn-control %d\nsequence %" PRIu64 "\n", FORMAT, sequence);
    control_state_print(state, &text);
    check(text.size <= CONTROL_BLOCK_BYTES - SUM_LINE_BYTES);
    memset(block, 0, CONTROL_BLOCK_BYTES);
    memcpy(block + SUM_LINE_BYTES, text.data, text.size);
    sum_line(block, sum);
    memcpy(block, sum, SUM_LINE_BYTES);
    buf_free(&text);
}

/* Takes the next line, which must begin with the prefix. */
static bool take_line(struct slice *rest, const char *prefix, struct slice *value)
{
    const uint8_t *end = memchr(rest->data, '\n', rest->size);
    const size_t skip = strlen(prefix), size = end != NULL ? (size_t)(end - rest->data) : 0;

    if (end == NULL || size < skip || memcmp(rest->data, prefix, skip) != 0)
        return false;
    *value = slice_of(rest->data + skip, size - skip);
    *rest = slice_of(end + 1, rest->size - size - 1);
    return true;
}

static bool take_number(struct slice *rest, const char *prefix, uint64_t *out)
{
    struct slice value;

    return take_line(rest, prefix, &value) && num_parse_u64(value, out);
}

static bool take_field(struct slice *rest, const struct field *f, void *out)
{
    struct slice value;

    if (f->kind == NUMBER)
        return take_number(rest, f->prefix, out);
    if (!take_line(rest, f->prefix, &value))
        return false;
    if (f->kind == FLAG) {
        *(bool *)out = slice_is(value, "1");
        return *(bool *)out || slice_is(value, "0");
    }
    if (value.size >= f->size)
        return false;
    memcpy(out, value.data, value.size);
    return true;
}

enum err control_state_decode(struct slice block, struct control_state *out, uint64_t *sequence)
{
    struct control_state state = {0};
    char sum[SUM_LINE_BYTES + 1];
    uint64_t format, number;
    struct slice rest;

    if (block.size != CONTROL_BLOCK_BYTES)
        return err_set(ERR_CORRUPT, "it is too short");
    sum_line(block.data, sum);
    if (memcmp(block.data, sum, SUM_LINE_BYTES) != 0)
        return err_set(ERR_CORRUPT, "its checksum does not match");
    rest = after_sum(block.data);
    if (!take_number(&rest, "cairn-control ", &format) || format == 0)
        return err_set(ERR_CORRUPT, "it does not name its format");
    if (format > FORMAT)
        return err_later_format("the control file", format, FORMAT);
    if (!take_number(&rest, "sequence ", &number))
        return err_set(ERR_CORRUPT, "it has no sequence number");
    for (const struct field *f = fields; f < fields + FIELDS; f++)
        if (!take_field(&rest, f, (char *)&state + f->offset))
            return err_set(ERR_CORRUPT, "its line '%s' is missing or malformed", f->prefix);
    *out = state;
    *sequence = number;
    return OK;
}
