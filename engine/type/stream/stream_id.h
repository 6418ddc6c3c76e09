/*
 * stream_id.h - ids of stream entries: milliseconds and a sequence number, "1526919030474-55" as text.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_ID_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_ID_H

#include "base/slice.h"

struct stream_id {
    uint64_t ms, seq;
};

enum { STREAM_ID_TEXT = 41 };

#define STREAM_ID_MAX ((struct stream_id){UINT64_MAX, UINT64_MAX})

static inline int stream_id_compare(struct stream_id a, struct stream_id b)
{
    if (a.ms != b.ms)
        return a.ms < b.ms ? -1 : 1;
    return (a.seq > b.seq) - (a.seq < b.seq);
}

static inline bool stream_id_is_zero(struct stream_id id)
{
    return id.ms == 0 && id.seq == 0;
}

/* The next, the one before; false: there is none. */
bool stream_id_next(struct stream_id *id);
bool stream_id_previous(struct stream_id *id);

/* "ms-seq", or "ms" alone: then seq is missing_seq. */
bool stream_id_parse(struct slice word, uint64_t missing_seq, struct stream_id *out);

/* "ms-*" */
bool stream_id_parse_any_seq(struct slice word, uint64_t *ms);

struct slice stream_id_format(char out[STREAM_ID_TEXT], struct stream_id id);

#endif
