/*
 * stream_id.c - ids of stream entries and their text.
 */
#include "engine/type/stream/stream_id.h"

#include <errno.h>
#include <stdlib.h>

#include "base/keyword.h"
#include "base/num.h"

enum { TEXT_MAX = 127 };

bool stream_id_next(struct stream_id *id)
{
    if (id->seq < UINT64_MAX) {
        id->seq++;
        return true;
    }
    if (id->ms == UINT64_MAX)
        return false;
    *id = (struct stream_id){id->ms + 1, 0};
    return true;
}

bool stream_id_previous(struct stream_id *id)
{
    if (id->seq > 0) {
        id->seq--;
        return true;
    }
    if (id->ms == 0)
        return false;
    *id = (struct stream_id){id->ms - 1, UINT64_MAX};
    return true;
}

/* Redis falls back to strtoull, so it accepts leading spaces, zeros and signs. It refuses only a negative number in its usual form. */
static bool parse_number(struct slice text, uint64_t *out)
{
    char copy[TEXT_MAX + 1], *end;
    int64_t negative;

    if (num_parse_u64(text, out))
        return true;
    if (text.size == 0 || text.size > TEXT_MAX || num_parse_i64(text, &negative))
        return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    errno = 0;
    *out = strtoull(copy, &end, 10);
    return errno == 0 && *end == '\0';
}

/* Redis reads an ID as a C string, and its replicas get the ID as the client wrote it. */
bool stream_id_parse(struct slice word, uint64_t missing_seq, struct stream_id *out)
{
    struct slice text = keyword_text(word);
    const uint8_t *dash = text.size > 0 ? memchr(text.data, '-', text.size) : NULL;
    struct stream_id id = {0, missing_seq};

    if (dash == NULL) {
        if (!parse_number(text, &id.ms))
            return false;
    } else if (!parse_number(slice_of(text.data, (size_t)(dash - text.data)), &id.ms) ||
               !parse_number(slice_of(dash + 1, text.size - (size_t)(dash - text.data) - 1), &id.seq)) {
        return false;
    }
    *out = id;
    return true;
}

bool stream_id_parse_any_seq(struct slice word, uint64_t *ms)
{
    struct slice text = keyword_text(word);

    return text.size > 2 && text.data[text.size - 1] == '*' && memchr(text.data, '-', text.size) == text.data + text.size - 2 &&
           parse_number(slice_of(text.data, text.size - 2), ms);
}

struct slice stream_id_format(char out[STREAM_ID_TEXT], struct stream_id id)
{
    char number[NUM_TEXT_MAX];
    size_t size = num_format_u64(number, id.ms), more;

    memcpy(out, number, size);
    out[size++] = '-';
    more = num_format_u64(number, id.seq);
    memcpy(out + size, number, more);
    return slice_of(out, size + more);
}
