/*
 * summed_text.c - the checksum is checked first, so that damage is never reported as a later format.
 */
#include "persistence/summed_text.h"

#include "base/hash.h"
#include "base/num.h"

#include <inttypes.h>
#include <stdio.h>

#define SUM_LINE "sum %016" PRIx64 "\n"

enum { SUM_LINE_BYTES = 21 };

void summed_text_close(struct buf *text, size_t from)
{
    buf_append_format(text, SUM_LINE, hash_sum(slice_of(text->data + from, text->size - from)));
}

enum err summed_text_open(struct slice text, struct summed_text_kind kind, struct slice *lines)
{
    char sum[SUM_LINE_BYTES + 1];
    struct slice first;
    uint64_t format;

    if (text.size <= SUM_LINE_BYTES)
        return err_set(ERR_CORRUPT, "the file is truncated");
    *lines = slice_of(text.data, text.size - SUM_LINE_BYTES);
    snprintf(sum, sizeof sum, SUM_LINE, hash_sum(*lines));
    if (memcmp(text.data + lines->size, sum, SUM_LINE_BYTES) != 0 || lines->data[lines->size - 1] != '\n')
        return err_set(ERR_CORRUPT, "the file was altered or truncated: its checksum is wrong");
    first = slice_take(lines, '\n');
    if (!slice_skip(&first, kind.word) || !slice_skip(&first, " ") || !num_parse_u64(first, &format) || format == 0)
        return err_set(ERR_CORRUPT, "the file does not begin with its version");
    return format > kind.newest_format ? err_later_format(kind.description, format, kind.newest_format) : OK;
}
