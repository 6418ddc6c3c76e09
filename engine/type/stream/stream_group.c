/*
 * stream_group.c - groups and consumers as rows.
 */
#include "engine/type/stream/stream_group.h"

#include "base/alloc.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/work_budget.h"
#include "engine/type/stream/stream_priv.h"

#include <stdlib.h>

enum { REMOVE_PIECE = 256, ROW_BYTES = 256, SEEN_LOGGED_MS = 1000 };

/* ---- Rows that end with a name ---- */

static void put_named(struct txn *t, struct obj *o, struct stream_name row, const void *head, size_t size, struct slice name)
{
    uint8_t small[ROW_BYTES], *bytes = size + name.size <= sizeof small ? small : xmalloc(size + name.size);

    memcpy(bytes, head, size);
    if (name.size > 0)
        memcpy(bytes + size, name.data, name.size);
    txn_element_put(t, o, stream_name_slice(&row), slice_of(bytes, size + name.size));
    if (bytes != small)
        free(bytes);
}

static enum err get_named(struct txn *t, struct obj *o, struct stream_name row, void *head, size_t size, struct slice *name)
{
    struct slice value;

    TRY(txn_element_get(t, o, stream_name_slice(&row), &value));
    if (value.size < size)
        return err_set(ERR_CORRUPT, "a stream's row of %zu bytes", value.size);
    memcpy(head, value.data, size);
    *name = slice_of(value.data + size, value.size - size);
    return OK;
}

/* ---- The number of a name: the name is a part of the row's ---- */

struct long_name {
    struct slice whole;
    uint8_t small[ROW_BYTES], *bytes;
};

static void long_name(struct long_name *n, struct stream_name prefix, struct slice name)
{
    size_t size = prefix.size + name.size;

    n->bytes = size <= sizeof n->small ? n->small : xmalloc(size);
    memcpy(n->bytes, prefix.bytes, prefix.size);
    if (name.size > 0)
        memcpy(n->bytes + prefix.size, name.data, name.size);
    n->whole = slice_of(n->bytes, size);
}

static void long_name_free(struct long_name *n)
{
    if (n->bytes != n->small)
        free(n->bytes);
}

static enum err number_get(struct txn *t, struct obj *o, struct stream_name prefix, struct slice name, uint32_t *out)
{
    struct long_name row;
    struct slice value;
    enum err e;

    long_name(&row, prefix, name);
    e = txn_element_get(t, o, row.whole, &value);
    long_name_free(&row);
    if (e == OK && value.size != sizeof *out)
        return err_set(ERR_CORRUPT, "a stream's number of %zu bytes", value.size);
    if (e == OK)
        memcpy(out, value.data, sizeof *out);
    return e;
}

static void number_put(struct txn *t, struct obj *o, struct stream_name prefix, struct slice name, const uint32_t *number)
{
    struct long_name row;

    long_name(&row, prefix, name);
    if (number != NULL)
        txn_element_put(t, o, row.whole, slice_of(number, sizeof *number));
    else
        txn_element_delete(t, o, row.whole);
    long_name_free(&row);
}

static struct stream_name group_names(void)
{
    return (struct stream_name){.bytes = {STREAM_ROW_GROUP_NAME}, .size = 4};
}

static struct stream_name consumer_names(const struct stream_group *g)
{
    return stream_group_name(g->number, STREAM_GROUP_CONSUMER_NAME);
}

/* ---- Groups ---- */

enum err stream_group_find(struct txn *t, struct obj *o, struct slice name, struct stream_group *out)
{
    struct slice kept;

    if (stream_head_get(o).groups == 0)
        return ERR_NOT_FOUND;
    TRY(number_get(t, o, group_names(), name, &out->number));
    out->name = name;
    return get_named(t, o, stream_group_name(out->number, STREAM_GROUP_ITSELF), &out->row, sizeof out->row, &kept);
}

enum err stream_group_at(struct txn *t, struct obj *o, uint32_t number, struct stream_group *out)
{
    out->number = number;
    return get_named(t, o, stream_group_name(number, STREAM_GROUP_ITSELF), &out->row, sizeof out->row, &out->name);
}

void stream_group_save(struct txn *t, struct obj *o, const struct stream_group *g)
{
    put_named(t, o, stream_group_name(g->number, STREAM_GROUP_ITSELF), &g->row, sizeof g->row, g->name);
}

void stream_group_create(struct txn *t, struct obj *o, struct slice name, struct stream_id last, int64_t read)
{
    struct stream_head head = stream_head_get(o);
    struct stream_group g = {.name = name, .number = head.next_group++, .row = {.last = last, .read = read}};

    head.groups++;
    number_put(t, o, group_names(), name, &g.number);
    stream_group_save(t, o, &g);
    stream_head_set(t, o, &head);
}

static bool is_at_prefix(const struct txn_cursor *c, struct slice prefix)
{
    return c->name.size >= prefix.size && memcmp(c->name.data, prefix.data, prefix.size) == 0;
}

enum err stream_rows_warm(struct txn *t, struct obj *o, struct slice prefix)
{
    struct txn_cursor c;
    enum err e;

    if (txn_in_memory(o))
        return OK;
    TRY(txn_ordered(t, o, prefix, false, &c));
    while ((e = txn_cursor_next(&c)) == OK && is_at_prefix(&c, prefix))
        continue;
    txn_cursor_close(&c);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* Each piece begins where the last one has ended. From the prefix it would walk over all rows that are already removed. */
enum err stream_rows_remove(struct txn *t, struct obj *o, struct stream_name prefix)
{
    struct buf names = {0}, from = {0};
    uint32_t sizes[REMOVE_PIECE];
    size_t n;
    enum err e = OK;

    buf_append_slice(&from, stream_name_slice(&prefix));
    do {
        struct txn_cursor c;
        size_t at = 0;

        buf_clear(&names);
        n = 0;
        if ((e = txn_ordered(t, o, buf_slice(&from), false, &c)) != OK)
            break;
        while (n < REMOVE_PIECE && (e = txn_cursor_next(&c)) == OK && is_at_prefix(&c, stream_name_slice(&prefix))) {
            buf_append_slice(&names, c.name);
            sizes[n++] = (uint32_t)c.name.size;
        }
        txn_cursor_close(&c);
        for (size_t i = 0; i < n; at += sizes[i++])
            txn_element_delete(t, o, slice_of(names.data + at, sizes[i]));
        txn_write_early(t, o);
        buf_clear(&from);
        if (n > 0)
            buf_append(&from, names.data + at - sizes[n - 1], sizes[n - 1]);
    } while (n == REMOVE_PIECE);
    buf_free(&from);
    buf_free(&names);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err stream_group_destroy(struct txn *t, struct obj *o, const struct stream_group *g)
{
    struct stream_head head = stream_head_get(o);
    struct stream_name all = stream_group_name(g->number, 0);

    all.size--;
    TRY(stream_rows_warm(t, o, stream_name_slice(&all)));
    head.groups--;
    number_put(t, o, group_names(), g->name, NULL);
    TRY(stream_rows_remove(t, o, all));
    stream_pending_weigh(t, o, -(int64_t)g->row.pending);
    stream_head_set(t, o, &head);
    return OK;
}

/* ---- Counting what was read ---- */

/* Whether XDEL has removed an entry at or after `from`, so that counting from there does not work. */
static bool has_holes(const struct stream_head *head, struct stream_id from)
{
    return !stream_id_is_zero(head->deleted) && stream_id_compare(from, head->deleted) <= 0;
}

int64_t stream_position_of(const struct stream_head *head, uint64_t count, struct stream_id first, struct stream_id id)
{
    int last = stream_id_compare(id, head->last), order = stream_id_compare(id, first);

    if (head->added == 0 || (count == 0 && last <= 0))
        return (int64_t)head->added;
    if (!stream_id_is_zero(id) && stream_id_compare(id, head->deleted) < 0)
        return STREAM_READ_UNKNOWN;
    if (last == 0)
        return (int64_t)head->added;
    if (last > 0 || order > 0 || has_holes(head, first))
        return STREAM_READ_UNKNOWN;
    return (int64_t)(head->added - count + (order == 0));
}

enum err stream_group_advance(struct txn *t, struct obj *o, struct stream_group *g, const struct stream_id *ids, size_t count)
{
    struct stream_head head = stream_head_get(o);
    struct stream_id first = head.first;
    struct slice run;

    /* The first entry is often on disk only. It is not needed while the group counts on from an entry that still exists. */
    if (g->row.read == STREAM_READ_UNKNOWN || has_holes(&head, g->row.last) || stream_get(t, o, g->row.last, &run) != OK)
        TRY(stream_edge(t, o, false, &first));
    for (size_t i = 0; i < count; i++) {
        if (g->row.read != STREAM_READ_UNKNOWN && stream_id_compare(g->row.last, first) >= 0 && !has_holes(&head, g->row.last))
            g->row.read = (int64_t)((uint64_t)g->row.read + 1); /* it wraps, as in Redis */
        else
            g->row.read = stream_position_of(&head, obj_count(o), first, ids[i]);
        g->row.last = ids[i];
    }
    return OK;
}

enum err stream_group_lag(struct txn *t, struct obj *o, const struct stream_group *g, int64_t *out)
{
    struct stream_head head = stream_head_get(o);
    int64_t read = g->row.read;
    struct stream_id first;

    *out = 0;
    if (obj_count(o) == 0)
        return OK;
    TRY(stream_edge(t, o, false, &first));
    if (stream_id_compare(g->row.last, first) < 0 && !has_holes(&head, first)) /* all that is left is unread */
        read = (int64_t)(head.added - obj_count(o));
    else if (read == STREAM_READ_UNKNOWN || has_holes(&head, g->row.last))
        read = stream_position_of(&head, obj_count(o), first, g->row.last);
    *out = read == STREAM_READ_UNKNOWN ? STREAM_LAG_UNKNOWN : (int64_t)(head.added - (uint64_t)read);
    return OK;
}

/* ---- Consumers ---- */

enum err stream_consumer_at(struct txn *t, struct obj *o, const struct stream_group *g, uint32_t number, struct stream_consumer *out)
{
    out->number = number;
    return get_named(t, o, stream_consumer_name(g->number, number), &out->row, sizeof out->row, &out->name);
}

enum err stream_consumer_find(struct txn *t, struct obj *o, const struct stream_group *g, struct slice name, struct stream_consumer *out)
{
    uint32_t number;

    if (g->row.consumers == 0)
        return ERR_NOT_FOUND;
    TRY(number_get(t, o, consumer_names(g), name, &number));
    TRY(stream_consumer_at(t, o, g, number, out));
    out->name = name;
    return OK;
}

void stream_consumer_save(struct txn *t, struct obj *o, const struct stream_group *g, const struct stream_consumer *c)
{
    put_named(t, o, stream_consumer_name(g->number, c->number), &c->row, sizeof c->row, c->name);
}

void stream_consumer_create(struct txn *t, struct obj *o, struct stream_group *g, struct slice name, struct stream_consumer *out)
{
    *out = (struct stream_consumer){.name = name, .number = g->row.next_consumer++, .row = {.seen_ms = txn_now(t), .active_ms = -1}};
    g->row.consumers++;
    number_put(t, o, consumer_names(g), name, &out->number);
    stream_consumer_save(t, o, g, out);
}

void stream_consumer_times(const struct stream_consumer_row *row, struct slice key, struct slice group, struct slice name,
                           struct stream_times_command *out)
{
    const struct slice words[STREAM_TIMES_WORDS] = {
        SLICE_LITERAL("XCLAIM"), key, group, name, SLICE_LITERAL("0"), SLICE_LITERAL("0-0"),
        SLICE_LITERAL("TIME"), slice_of(out->active, num_format_i64(out->active, row->active_ms)),
        SLICE_LITERAL("TIME"), slice_of(out->seen, num_format_i64(out->seen, row->seen_ms))};

    memcpy(out->words, words, sizeof words);
}

void stream_consumer_log(struct txn *t, struct obj *o, const struct stream_group *g, const struct stream_consumer *c)
{
    struct stream_times_command command;

    stream_consumer_save(t, o, g, c);
    stream_consumer_times(&c->row, obj_key(o), g->name, c->name, &command);
    txn_effect(t, o, command.words, STREAM_TIMES_WORDS);
}

void stream_consumer_seen(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_consumer *c)
{
    struct stream_name row = stream_consumer_name(g->number, c->number);
    bool logs = c->row.seen_ms / SEEN_LOGGED_MS != txn_now(t) / SEEN_LOGGED_MS;
    struct buf value = {0};

    c->row.seen_ms = txn_now(t);
    if (logs) {
        stream_consumer_log(t, o, g, c);
        return;
    }
    buf_append(&value, &c->row, sizeof c->row);
    buf_append_slice(&value, c->name);
    txn_ordered_note(o, stream_name_slice(&row), buf_slice(&value));
    buf_free(&value);
}

enum err stream_consumer_destroy(struct txn *t, struct obj *o, struct stream_group *g, const struct stream_consumer *c)
{
    struct stream_name rows = stream_consumer_name(g->number, c->number);
    struct stream_pending_walk w;
    struct stream_id ids[REMOVE_PIECE], from = {0};
    size_t n;
    enum err e = OK;

    rows.size--;
    TRY(stream_rows_warm(t, o, stream_name_slice(&rows)));
    do { /* what is pending goes from the group's rows; the consumer's own follow in one */
        n = 0;
        TRY(stream_pending_begin(t, o, g, c, from, false, &w));
        w.skips_released = false;
        while (n < REMOVE_PIECE && (e = stream_pending_next(&w)) == OK)
            ids[n++] = w.id;
        stream_pending_end(&w);
        for (size_t i = 0; i < n; i++) {
            struct stream_name name = stream_pending_name(g->number, ids[i]);

            txn_element_delete(t, o, stream_name_slice(&name));
        }
        txn_write_early(t, o);
        if (n > 0)
            from = ids[n - 1];
    } while (n == REMOVE_PIECE && stream_id_next(&from));
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    g->row.pending -= c->row.pending;
    stream_pending_weigh(t, o, -(int64_t)c->row.pending);
    g->row.consumers--;
    number_put(t, o, consumer_names(g), c->name, NULL);
    return stream_rows_remove(t, o, rows);
}

/* ---- By name ---- */

static enum err names_begin(struct txn *t, struct obj *o, struct stream_name prefix, struct stream_names *w)
{
    w->from = prefix;
    w->prefix = prefix.size;
    return txn_ordered(t, o, stream_name_slice(&w->from), false, &w->cursor);
}

enum err stream_groups_begin(struct txn *t, struct obj *o, struct stream_names *w)
{
    return names_begin(t, o, group_names(), w);
}

enum err stream_consumers_begin(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_names *w)
{
    TRY(work_charge(t, WORK_ROW, g->row.consumers));
    return names_begin(t, o, consumer_names(g), w);
}

enum err stream_names_next(struct stream_names *w)
{
    const struct txn_cursor *c = &w->cursor;

    TRY(txn_cursor_next(&w->cursor));
    if (c->name.size < w->prefix || memcmp(c->name.data, w->from.bytes, w->prefix) != 0 || c->value.size != sizeof w->number)
        return ERR_NOT_FOUND;
    memcpy(&w->number, c->value.data, sizeof w->number);
    w->name = slice_of(c->name.data + w->prefix, c->name.size - w->prefix);
    return OK;
}

void stream_names_end(struct stream_names *w)
{
    txn_cursor_close(&w->cursor);
}
