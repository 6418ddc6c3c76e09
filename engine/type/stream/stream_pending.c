/*
 * stream_pending.c - entries that were delivered and not acknowledged: a row in the group, and one in the consumer that has it.
 */
#include "engine/type/stream/stream_group.h"

#include "engine/type/stream/stream_idle.h"

static enum err row_get(struct slice value, struct stream_pending_row *out)
{
    if (value.size != sizeof *out)
        return err_set(ERR_CORRUPT, "a pending entry of %zu bytes", value.size);
    memcpy(out, value.data, sizeof *out);
    return OK;
}

enum err stream_pending_get(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_id id, struct stream_pending_row *out)
{
    struct stream_name name = stream_pending_name(g->number, id);
    struct slice value;

    if (g->row.pending == 0)
        return ERR_NOT_FOUND;
    TRY(txn_element_get(t, o, stream_name_slice(&name), &value));
    return row_get(value, out);
}

enum err stream_pending_warm(struct txn *t, struct obj *o, const struct stream_group *g, const struct stream_pending_row *row)
{
    struct stream_consumer owner;

    return txn_in_memory(o) ? OK : stream_consumer_at(t, o, g, row->consumer, &owner);
}

/* It leaves the consumer that had it. */
static enum err leave(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_id id, uint32_t consumer)
{
    struct stream_name own = stream_own_name(g->number, consumer, id);
    struct stream_consumer c;

    TRY(stream_consumer_at(t, o, g, consumer, &c));
    c.row.pending--;
    stream_consumer_save(t, o, g, &c);
    txn_element_delete(t, o, stream_name_slice(&own));
    return OK;
}

void stream_pending_weigh(struct txn *t, struct obj *o, int64_t more)
{
    enum { PENDING_BYTES = 64 }; /* of its two rows in a file, about */

    txn_note_unweighed(t, o, more * PENDING_BYTES);
}

enum err stream_pending_put(struct txn *t, struct obj *o, struct stream_group *g, struct stream_consumer *c, struct stream_id id,
                            const struct stream_pending_row *old, int64_t delivered_ms, uint64_t deliveries)
{
    struct stream_pending_row row = {.delivered_ms = delivered_ms, .deliveries = deliveries, .consumer = c->number};
    struct stream_name name = stream_pending_name(g->number, id), own = stream_own_name(g->number, c->number, id);

    if (old == NULL) {
        g->row.pending++;
        stream_pending_weigh(t, o, 1);
    }
    if (old != NULL && old->consumer != c->number)
        TRY(leave(t, o, g, id, old->consumer));
    if (old == NULL || old->consumer != c->number)
        c->row.pending++;
    stream_idle_note_delivery(o, g, delivered_ms);
    txn_element_put(t, o, stream_name_slice(&name), slice_of(&row, sizeof row));
    txn_element_put(t, o, stream_name_slice(&own), slice_of(&row, sizeof row));
    return OK;
}

enum err stream_pending_remove(struct txn *t, struct obj *o, struct stream_group *g, struct stream_id id,
                               const struct stream_pending_row *old)
{
    struct stream_name name = stream_pending_name(g->number, id);

    TRY(leave(t, o, g, id, old->consumer));
    txn_element_delete(t, o, stream_name_slice(&name));
    g->row.pending--;
    stream_pending_weigh(t, o, -1);
    return OK;
}

enum err stream_pending_release(struct txn *t, struct obj *o, struct stream_group *g, struct stream_id id,
                                const struct stream_pending_row *old, uint64_t deliveries, struct stream_consumer *nobody)
{
    enum err e;

    if (old != NULL)
        TRY(stream_pending_warm(t, o, g, old));
    e = stream_consumer_find(t, o, g, SLICE_LITERAL(""), nobody);
    if (e == ERR_NOT_FOUND) {
        stream_consumer_create(t, o, g, SLICE_LITERAL(""), nobody);
        nobody->row.seen_ms = 0;
    } else {
        TRY(e);
    }
    TRY(stream_pending_put(t, o, g, nobody, id, old, 0, deliveries));
    stream_consumer_save(t, o, g, nobody);
    stream_group_save(t, o, g);
    return OK;
}

enum err stream_pending_begin(struct txn *t, struct obj *o, const struct stream_group *g, const struct stream_consumer *consumer,
                              struct stream_id from, bool reverse, struct stream_pending_walk *w)
{
    const struct stream_id least = {0, 1};

    w->from = consumer != NULL ? stream_own_name(g->number, consumer->number, from) : stream_pending_name(g->number, from);
    w->prefix = w->from.size - 16u;
    w->skips_released = consumer != NULL && consumer->name.size == 0;
    TRY(txn_ordered(t, o, stream_name_slice(&w->from), reverse, &w->cursor));
    if (reverse ? stream_id_compare(from, STREAM_ID_MAX) == 0 : stream_id_compare(from, least) <= 0)
        txn_ordered_at_queue(&w->cursor, w->prefix, false);
    return OK;
}

enum err stream_pending_next(struct stream_pending_walk *w)
{
    const struct txn_cursor *c = &w->cursor;

    do {
        TRY(txn_cursor_next(&w->cursor));
        if (c->name.size != w->from.size || memcmp(c->name.data, w->from.bytes, w->prefix) != 0)
            return ERR_NOT_FOUND;
        w->id = stream_id_of_name(c->name);
        TRY(row_get(c->value, &w->row));
    } while (w->skips_released && w->row.delivered_ms == 0);
    return OK;
}

void stream_pending_end(struct stream_pending_walk *w)
{
    txn_cursor_close(&w->cursor);
}

enum err stream_pending_count(struct txn *t, struct obj *o, const struct stream_group *g, const struct stream_consumer *c, uint64_t *out)
{
    struct stream_pending_walk w;
    uint64_t count = 0;
    enum err e;

    if (c->name.size > 0 || stream_consumer_is_nobody(c)) {
        *out = c->name.size > 0 ? c->row.pending : 0;
        return OK;
    }
    TRY(stream_pending_begin(t, o, g, c, (struct stream_id){0}, false, &w));
    while ((e = stream_pending_next(&w)) == OK)
        count++;
    stream_pending_end(&w);
    if (e != ERR_NOT_FOUND)
        return e;
    *out = count;
    return OK;
}
