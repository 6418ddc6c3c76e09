/*
 * holdings_file.c - prints and parses the formats of holdings_file.h.
 */
#include "server/replication/wire/holdings_file.h"

#include "base/hash.h"
#include "base/num.h"
#include "base/words.h"

#define FIRST_LINE "cairn-holdings 1\n"

static void print_at(const struct holdings_at *at, struct buf *out)
{
    buf_append_format(out, "%s %llu ", at->replid, (unsigned long long)at->position);
    holdings_print(&at->holdings, out);
}

void holdings_file_print(const struct holdings_file *f, struct buf *out)
{
    const size_t start = out->size;

    buf_append_format(out, FIRST_LINE "%llu %llu ", (unsigned long long)f->copy_id, (unsigned long long)f->log_generation);
    print_at(&f->base, out);
    buf_append_byte(out, '\n');
    if (f->staged.at.replid[0] != '\0') {
        buf_append_format(out, "%llu %d ", (unsigned long long)f->staged.prepared_id, f->staged.is_rewind);
        print_at(&f->staged.at, out);
    }
    buf_append_byte(out, '\n');
    for (size_t i = 0; i < f->partners.count; i++)
        buf_append_format(out, "%s%llu", i > 0 ? " " : "", (unsigned long long)f->partners.ids[i]);
    buf_append_byte(out, '\n');
    buf_append_format(out, "%llu\n", (unsigned long long)hash_sum(slice_of(out->data + start, out->size - start)));
}

static bool take_number(struct slice *line, uint64_t *out)
{
    return num_parse_u64(slice_take(line, ' '), out);
}

static bool parse_at(struct slice line, struct holdings_at *out)
{
    const struct slice replid = slice_take(&line, ' ');

    if (replid.size != HISTORY_ID_BYTES)
        return false;
    memcpy(out->replid, replid.data, HISTORY_ID_BYTES);
    return history_id_valid(out->replid) && take_number(&line, &out->position) && holdings_parse(line, &out->holdings);
}

static bool parse_staged(struct slice line, struct staged_copy *out)
{
    uint64_t is_rewind = 0;

    if (line.size > 0 && !(take_number(&line, &out->prepared_id) && take_number(&line, &is_rewind) && parse_at(line, &out->at)))
        return false;
    out->is_rewind = is_rewind != 0;
    return true;
}

bool holdings_file_parse(struct slice text, struct holdings_file *out)
{
    struct slice rest = text, line;
    uint64_t sum;

    memset(out, 0, sizeof *out);
    if (!slice_skip(&rest, FIRST_LINE))
        return false;
    line = slice_take(&rest, '\n');
    if (!take_number(&line, &out->copy_id) || !take_number(&line, &out->log_generation) || !parse_at(line, &out->base) ||
        !parse_staged(slice_take(&rest, '\n'), &out->staged))
        return false;
    for (line = slice_take(&rest, '\n'); line.size > 0; out->partners.count++)
        if (out->partners.count == RELEASE_PARTNERS_MAX || !take_number(&line, &out->partners.ids[out->partners.count]))
            return false;
    text.size -= rest.size;
    return num_parse_u64(slice_take(&rest, '\n'), &sum) && sum == hash_sum(text) && rest.size == 0;
}

void holdings_mark_print(const struct holdings *h, struct buf *out)
{
    struct buf message = {0};

    buf_append_str(&message, HOLDINGS_MARK);
    holdings_print(h, &message);
    WORDS(out, SLICE_LITERAL("PING"), buf_slice(&message));
    buf_free(&message);
}

bool holdings_mark_find(struct slice command, struct slice *text)
{
    if (!slice_skip(&command, "*2\r\n$4\r\nPING\r\n$"))
        return false;
    (void)slice_take(&command, '\n');
    if (!slice_skip(&command, HOLDINGS_MARK))
        return false;
    *text = slice_take(&command, '\r');
    return true;
}
