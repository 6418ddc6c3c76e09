/*
 * stream.c - entries of a stream.
 */
#include "engine/type/stream/stream.h"

#include "base/check.h"
#include "engine/set/txn/bounds.h"
#include "engine/type/common/packed.h"
#include "engine/type/stream/stream_priv.h"
#include "engine/type/stream/stream_span.h"

static size_t head_at(const struct obj *o)
{
    check(o->form == OBJ_BIG && o->value_size >= sizeof(struct obj_big) + sizeof(struct stream_head));
    return sizeof(struct obj_big);
}

struct stream_head stream_head_get(const struct obj *o)
{
    struct stream_head head;

    memcpy(&head, obj_bytes(o) + head_at(o), sizeof head);
    return head;
}

void stream_head_set(struct txn *t, struct obj *o, const struct stream_head *head)
{
    memcpy(obj_bytes(o) + head_at(o), head, sizeof *head);
    txn_changed(t, o);
}

enum err stream_create(struct txn *t, struct slice key, struct obj **out)
{
    struct stream_head head = {0};
    struct obj *o;

    TRY(txn_format(t, OBJ_STREAM));
    o = txn_create(t, key, OBJ_STREAM);
    TRY(txn_make_big(t, o));
    obj_value_splice(o, o->value_size, 0, slice_of(&head, sizeof head));
    *out = o;
    return OK;
}

/* ---- Entries ---- */

void stream_weigh(struct obj *o, uint64_t come, uint64_t gone)
{
    struct obj_big big = obj_big_get(o);

    big.spare += come - gone;
    obj_big_set(o, &big);
}

void stream_fields_write(struct buf *run, const struct slice *words, size_t count)
{
    for (size_t i = 0; i < count; i++)
        packed_write(run, words[i]);
}

void stream_append(struct txn *t, struct obj *o, struct stream_id id, struct slice run)
{
    struct stream_head head = stream_head_get(o);
    struct stream_name after = stream_entry_name(head.last), name = stream_entry_name(id);

    check(stream_id_compare(id, head.last) > 0);
    txn_ordered_append(t, o, stream_name_slice(&after), stream_name_slice(&name), run);
    head.last = id;
    head.added++;
    obj_count_add(o, 1);
    if (obj_count(o) == 1)
        head.first = id;
    stream_weigh(o, STREAM_ENTRY_NAME + run.size, 0);
    stream_head_set(t, o, &head);
    stream_span_append(t, o, id, STREAM_ENTRY_NAME + run.size);
}

enum err stream_get(struct txn *t, struct obj *o, struct stream_id id, struct slice *run)
{
    struct stream_name name = stream_entry_name(id);

    if (obj_count(o) == 0 || stream_id_compare(id, stream_head_get(o).last) > 0)
        return ERR_NOT_FOUND;
    return txn_element_get(t, o, stream_name_slice(&name), run);
}

void stream_entry_remove(struct txn *t, struct obj *o, struct stream_id id, struct stream_head *head)
{
    struct stream_name name = stream_entry_name(id);

    txn_element_delete(t, o, stream_name_slice(&name));
    obj_count_subtract(o, 1);
    if (stream_id_compare(id, head->first) == 0)
        (void)stream_id_next(&head->first);
}

enum err stream_delete(struct txn *t, struct obj *o, const struct stream_id *ids, size_t count, uint64_t *removed)
{
    struct stream_head head = stream_head_get(o);
    struct slice run;
    enum err e;

    *removed = 0;
    /* Everything is read before the first change. The spans come first, because a transaction keeps only so much in memory. */
    for (size_t i = 1; i < count && !txn_has_changes(t); i++)
        TRY(stream_span_warm(t, o, ids[i]));
    for (size_t i = 0; i < count && !txn_has_changes(t); i++)
        if ((e = stream_get(t, o, ids[i], &run)) != OK && e != ERR_NOT_FOUND)
            return e;
    for (size_t i = 0; i < count; i++) {
        e = stream_get(t, o, ids[i], &run);
        if (e == ERR_NOT_FOUND)
            continue;
        TRY(e);
        TRY(stream_span_remove(t, o, ids[i], STREAM_ENTRY_NAME + run.size));
        stream_weigh(o, 0, STREAM_ENTRY_NAME + run.size);
        stream_entry_remove(t, o, ids[i], &head);
        if (stream_id_compare(ids[i], head.deleted) > 0)
            head.deleted = ids[i];
        ++*removed;
        txn_write_early(t, o);
    }
    if (*removed > 0)
        stream_head_set(t, o, &head);
    return OK;
}

/* ---- Walks ---- */

enum err stream_walk_begin(struct txn *t, struct obj *o, struct stream_id from, struct stream_id to, bool reverse, struct stream_walk *w)
{
    struct stream_head head = stream_head_get(o);

    *w = (struct stream_walk){0};
    if (stream_id_compare(from, head.first) < 0)
        from = head.first;
    if (stream_id_compare(to, head.last) > 0)
        to = head.last;
    w->done = obj_count(o) == 0 || stream_id_compare(from, to) > 0;
    if (w->done)
        return OK;
    w->end = reverse ? from : to;
    w->from = stream_entry_name(reverse ? to : from);
    TRY(txn_ordered(t, o, stream_name_slice(&w->from), reverse, &w->cursor));
    if (!reverse && stream_id_compare(from, head.first) == 0)
        txn_ordered_at_queue(&w->cursor, 1, true);
    if (reverse && stream_id_compare(to, head.deleted) == 0) /* XDEL has removed the newest entry */
        txn_ordered_at_queue(&w->cursor, 1, false);
    w->open = true;
    return OK;
}

enum err stream_walk_next(struct stream_walk *w)
{
    struct txn_cursor *c = &w->cursor;
    int order;

    if (w->done)
        return ERR_NOT_FOUND;
    TRY(txn_cursor_next(c));
    if (c->name.size != STREAM_ENTRY_NAME || c->name.data[0] != STREAM_ROW_ENTRY)
        return ERR_NOT_FOUND;
    w->id = stream_id_of_name(c->name);
    w->run = c->value;
    order = stream_id_compare(w->id, w->end);
    w->done = c->reverse ? order <= 0 : order >= 0; /* whether there are more need not be asked */
    if (w->done && c->reverse)                      /* trimmed rows may come next */
        txn_ordered_leave_queue(c);
    return order == 0 || !w->done ? OK : ERR_NOT_FOUND;
}

void stream_walk_end(struct stream_walk *w)
{
    if (w->open)
        txn_cursor_close(&w->cursor);
    w->open = false;
}

enum err stream_edge(struct txn *t, struct obj *o, bool last, struct stream_id *id)
{
    struct stream_walk w;
    enum err e;

    TRY(stream_walk_begin(t, o, (struct stream_id){0, 0}, STREAM_ID_MAX, last, &w));
    e = stream_walk_next(&w);
    if (e == OK)
        *id = w.id;
    stream_walk_end(&w);
    return e;
}
