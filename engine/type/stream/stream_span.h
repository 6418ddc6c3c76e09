/*
 * stream_span.h - how many entries and bytes a long stream has between certain IDs, so that a trim need not read what it removes.
 *
 * A stream that has grown long is divided into spans as entries are appended. A full span is a row (stream_row.h). The open one follows
 * struct stream_head in the record. Entries from before a stream's first span, such as those of store formats 3 and 4, are in none.
 *
 * (1) A span is exact unless it begins below stream_head.first. So trims at the head need not update spans, and other removals must.
 * (2) XSETID can make IDs usable again. An entry with such an ID begins a new generation of spans, and older ones are ignored.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_SPAN_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_SPAN_H

#include "engine/type/stream/stream.h"

enum { STREAM_SPAN_ENTRIES = 4096 };

/* After an entry of so many bytes was appended and counted. */
void stream_span_append(struct txn *t, struct obj *o, struct stream_id id, uint64_t bytes);

/* Reads what stream_span_remove will need, before the first change. */
enum err stream_span_warm(struct txn *t, struct obj *o, struct stream_id id) WARN_UNUSED;

/* Before an entry is removed without moving stream_head.first past it. */
enum err stream_span_remove(struct txn *t, struct obj *o, struct stream_id id, uint64_t bytes) WARN_UNUSED;

/* After a trim that removed so many entries: now and then deletes the rows of spans that are gone. */
enum err stream_spans_trimmed(struct txn *t, struct obj *o, uint64_t removed) WARN_UNUSED;

/* The oldest entries of a stream. */
struct stream_prefix {
    uint64_t entries, bytes;
    struct stream_id end; /* they lie below it, and all others do not */
};

/*
 * Measures the entries below the ID `end`, or the first `most` if there are more. It reads the spans, and the entries of about two.
 * ERR_NOT_FOUND: so many entries are in no span that a walk from the nearer end is better.
 */
enum err stream_spans_measure(struct txn *t, struct obj *o, struct stream_id end, uint64_t most, struct stream_prefix *out) WARN_UNUSED;

#endif
