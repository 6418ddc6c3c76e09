/*
 * stream_span.c - keeps the spans of a stream, and measures its oldest entries with them.
 */
#include "engine/type/stream/stream_span.h"

#include "engine/set/txn/rows/ordered_peek.h"

enum {
    FIRST_SPAN_AT = 2 * STREAM_SPAN_ENTRIES, /* entries; a shorter stream gets no spans */
    OPEN_AT = sizeof(struct obj_big) + sizeof(struct stream_head),
    GENERATION_END = 5, /* bytes of a span's name up to its ID */
};

static bool open_get(const struct obj *o, struct stream_open_span *out)
{
    if (o->value_size != OPEN_AT + sizeof *out)
        return false;
    memcpy(out, obj_bytes(o) + OPEN_AT, sizeof *out);
    return true;
}

static void open_set(struct obj *o, const struct stream_open_span *open)
{
    obj_value_splice(o, OPEN_AT, o->value_size - OPEN_AT, slice_of(open, sizeof *open));
}

static struct stream_name span_name(uint64_t generation, struct stream_id last)
{
    struct stream_name n = {.bytes = {STREAM_ROW_SPAN}, .size = 1};

    stream_name_u32(&n, (uint32_t)generation);
    stream_name_id(&n, last);
    return n;
}

static void span_put(struct txn *t, struct obj *o, uint64_t generation, const struct stream_span *span)
{
    struct stream_name name = span_name(generation, span->last);

    if (span->entries > 0)
        txn_element_put(t, o, stream_name_slice(&name), slice_of(span, sizeof *span));
    else
        txn_element_delete(t, o, stream_name_slice(&name));
}

static bool is_of_generation(struct slice name, const struct stream_name *from)
{
    return name.size == from->size && memcmp(name.data, from->bytes, GENERATION_END) == 0;
}

/* The next span of a walk that was opened at `from`. ERR_NOT_FOUND: its generation has no more. */
static enum err span_next(struct txn_cursor *c, const struct stream_name *from, struct stream_span *out)
{
    TRY(txn_cursor_next(c));
    if (!is_of_generation(c->name, from))
        return ERR_NOT_FOUND;
    if (c->value.size != sizeof *out)
        return err_set(ERR_CORRUPT, "a span of a stream has %zu bytes", c->value.size);
    memcpy(out, c->value.data, sizeof *out);
    return OK;
}

/* Spans do not overlap, so one in memory that contains the ID is the right one. A walk would have to ask the store for earlier ones. */
static bool span_is_in_memory(const struct obj *o, const struct stream_name *from, struct stream_id id, struct stream_span *out)
{
    struct slice name, value;

    if (!ordered_peek(o, stream_name_slice(from), &name, &value) || !is_of_generation(name, from) || value.size != sizeof *out)
        return false;
    memcpy(out, value.data, sizeof *out);
    return stream_id_compare(out->first, id) <= 0;
}

/* The first closed span that ends at the ID or after it. */
static enum err span_find(struct txn *t, struct obj *o, uint64_t generation, struct stream_id id, struct stream_span *out)
{
    struct stream_name from = span_name(generation, id);
    struct txn_cursor c;
    enum err e;

    if (span_is_in_memory(o, &from, id, out))
        return OK;
    TRY(txn_ordered(t, o, stream_name_slice(&from), false, &c));
    e = span_next(&c, &from, out);
    txn_cursor_close(&c);
    return e;
}

/* ---- Changes ---- */

void stream_span_append(struct txn *t, struct obj *o, struct stream_id id, uint64_t bytes)
{
    struct stream_open_span open = {0};

    if (!open_get(o, &open)) {
        if (obj_count(o) < FIRST_SPAN_AT || txn_format_counted(t) != OK) /* spans only save time */
            return;
        open.span.first = id;
    } else if (stream_id_compare(id, open.span.last) <= 0) {
        open = (struct stream_open_span){.span.first = id, .generation = open.generation + 1};
    }
    open.span.last = id;
    open.span.entries++;
    open.span.bytes += bytes;
    if (open.span.entries >= STREAM_SPAN_ENTRIES && stream_id_next(&id)) {
        if (stream_id_compare(open.span.first, stream_head_get(o).first) >= 0)
            span_put(t, o, open.generation, &open.span);
        open.span = (struct stream_span){.first = id, .last = open.span.last};
    }
    open_set(o, &open);
}

enum err stream_span_warm(struct txn *t, struct obj *o, struct stream_id id)
{
    struct stream_open_span open;
    struct stream_span span;
    enum err e;

    if (txn_in_memory(o) || !open_get(o, &open) || stream_id_compare(id, open.span.first) >= 0 ||
        stream_id_compare(id, stream_head_get(o).first) < 0)
        return OK;
    e = span_find(t, o, open.generation, id, &span);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err stream_span_remove(struct txn *t, struct obj *o, struct stream_id id, uint64_t bytes)
{
    struct stream_open_span open;
    struct stream_span span = {0};
    enum err e;

    if (!open_get(o, &open))
        return OK;
    if (stream_id_compare(id, open.span.first) >= 0) {
        open.span.entries--;
        open.span.bytes -= bytes;
        open_set(o, &open);
        txn_changed(t, o);
        return OK;
    }
    e = span_find(t, o, open.generation, id, &span);
    if (e != OK || stream_id_compare(id, span.first) < 0)
        return e == ERR_NOT_FOUND ? OK : e;
    span.entries--;
    span.bytes -= bytes;
    span_put(t, o, open.generation, &span);
    return OK;
}

enum err stream_spans_trimmed(struct txn *t, struct obj *o, uint64_t removed)
{
    struct stream_head head = stream_head_get(o);
    struct stream_name from = span_name(0, (struct stream_id){0}), to;
    struct stream_open_span open;
    struct buf names = {0};
    struct txn_cursor c;
    enum err e;

    if (!open_get(o, &open) || removed <= (head.added - obj_count(o)) % STREAM_SPAN_ENTRIES)
        return OK;
    to = span_name(open.generation, head.first);
    TRY(txn_ordered(t, o, stream_name_slice(&from), false, &c));
    while ((e = txn_cursor_next(&c)) == OK && c.name.size == to.size && slice_compare(c.name, stream_name_slice(&to)) < 0)
        buf_append_slice(&names, c.name);
    txn_cursor_close(&c);
    for (size_t at = 0; at < names.size; at += to.size)
        txn_element_delete(t, o, slice_of(names.data + at, to.size));
    buf_free(&names);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- Measuring ---- */

/* Appends the exact spans to `spans`, and adds their entries to *entries. */
static enum err spans_read(struct txn *t, struct obj *o, uint64_t generation, struct buf *spans, uint64_t *entries)
{
    struct stream_id first = stream_head_get(o).first;
    struct stream_name from = span_name(generation, first);
    struct stream_span span;
    struct txn_cursor c;
    enum err e;

    TRY(txn_ordered(t, o, stream_name_slice(&from), false, &c));
    while ((e = span_next(&c, &from, &span)) == OK) {
        if (stream_id_compare(span.first, first) < 0)
            continue;
        buf_append(spans, &span, sizeof span);
        *entries += span.entries;
    }
    txn_cursor_close(&c);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* Extends the prefix entry by entry, up to the ID `end` or to `most` entries. */
static enum err walk_to(struct txn *t, struct obj *o, struct stream_id end, uint64_t most, struct stream_prefix *p)
{
    struct stream_walk w;
    enum err e = OK;

    if (stream_id_compare(p->end, end) >= 0 || !stream_id_previous(&end))
        return OK;
    TRY(stream_walk_begin(t, o, p->end, end, false, &w));
    while (p->entries < most && (e = stream_walk_next(&w)) == OK) {
        p->entries++;
        p->bytes += STREAM_ENTRY_NAME + w.run.size;
        p->end = w.id;
        (void)stream_id_next(&p->end);
    }
    stream_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err measure(struct txn *t, struct obj *o, struct slice spans, struct stream_id end, uint64_t most, struct stream_prefix *p)
{
    *p = (struct stream_prefix){.end = stream_head_get(o).first};
    for (size_t at = 0; at < spans.size; at += sizeof(struct stream_span)) {
        struct stream_span span;

        memcpy(&span, spans.data + at, sizeof span);
        if (stream_id_compare(span.last, end) >= 0)
            break;
        TRY(walk_to(t, o, span.first, most, p));
        if (p->entries + span.entries > most)
            break;
        *p = (struct stream_prefix){p->entries + span.entries, p->bytes + span.bytes, span.last};
        (void)stream_id_next(&p->end);
    }
    return walk_to(t, o, end, most, p);
}

enum err stream_spans_measure(struct txn *t, struct obj *o, struct stream_id end, uint64_t most, struct stream_prefix *out)
{
    struct stream_open_span open;
    struct buf spans = {0};
    uint64_t covered = 0;
    enum err e = open_get(o, &open) ? spans_read(t, o, open.generation, &spans, &covered) : ERR_NOT_FOUND;

    if (e == OK && covered > obj_count(o))
        e = err_set(ERR_CORRUPT, "the spans of a stream have more entries than it counts");
    if (e == OK && covered < obj_count(o) / 2)
        e = ERR_NOT_FOUND;
    if (e == OK)
        e = measure(t, o, buf_slice(&spans), end, most, out);
    buf_free(&spans);
    return e;
}
