/*
 * slot_ranges.c - see slot_ranges.h.
 */
#include "server/cluster/slot_ranges.h"

#include <string.h>

#include "base/num.h"
#include "server/replication/state/repl_slot_marks.h"

static bool cut_number(struct slice *text, char end, int64_t *out)
{
    const uint8_t *at = memchr(text->data, end, text->size);
    size_t size = at != NULL ? (size_t)(at - text->data) : text->size;

    if (text->size == 0 || !num_parse_i64(slice_of(text->data, size), out) || *out < 0 || *out >= SLOTS)
        return false;
    size += at != NULL;
    *text = slice_of(text->data + size, text->size - size);
    return true;
}

bool slot_ranges_parse(struct slice text, uint8_t bits[SLOTS / 8])
{
    int64_t a, b;

    while (text.size > 0) {
        if (!cut_number(&text, '-', &a) || !cut_number(&text, ',', &b))
            return false;
        for (int64_t s = a; s <= b; s++)
            bits[s / 8] = (uint8_t)(bits[s / 8] | 1u << s % 8);
    }
    return true;
}

void slot_ranges_print(const uint8_t bits[SLOTS / 8], char separator, struct buf *out)
{
    bool any = false;

    for (unsigned s = 0; s < SLOTS; s++) {
        unsigned first = s;

        if ((bits[s / 8] >> s % 8 & 1) == 0)
            continue;
        while (s + 1 < SLOTS && (bits[(s + 1) / 8] >> (s + 1) % 8 & 1) != 0)
            s++;
        if (any)
            buf_append_byte(out, (uint8_t)separator);
        any = true;
        buf_append_format(out, "%u-%u", first, s);
    }
}

bool slot_ranges_next_change(struct slice *lines, struct slot_change *out)
{
    struct slice line = slice_take(lines, '\n');

    *out = (struct slot_change){.is_gain = slice_skip(&line, REPL_CHANGE_CLAIMING)};
    if (out->is_gain ? !num_parse_u64(slice_take(&line, ' '), &out->epoch) : !slice_skip(&line, REPL_CHANGE_DROPPING))
        return false;
    return slot_ranges_parse(line, out->slots);
}
