/*
 * cmd_stream_info.c - XINFO: a stream, its groups and their consumers.
 */
#include "server/cmd/common/help.h"
#include "server/cmd/stream/cmd_stream_priv.h"
#include "server/run/command.h"

enum { FULL_COUNT = 10, NODE_ENTRIES = 100 };

static enum err find(struct call *c, struct obj **out)
{
    enum err e = txn_read(c->txn, c->argv[2], OBJ_STREAM, out);

    return e == ERR_NOT_FOUND ? ERR_NO_KEY : e;
}

static void field_int(struct call *c, const char *name, int64_t value)
{
    (void)reply_bulk_str(c, name);
    (void)reply_int(c, value);
}

static void field_id(struct call *c, const char *name, struct stream_id id)
{
    (void)reply_bulk_str(c, name);
    reply_stream_id(c, id);
}

/* An unknown number is null. */
static void field_known(struct call *c, const char *name, int64_t value, int64_t unknown)
{
    (void)reply_bulk_str(c, name);
    if (value == unknown)
        (void)reply_null(c);
    else
        (void)reply_int(c, value);
}

/* Groups or consumers, whose numbers are collected first: each is then looked up. */
static enum err numbers(struct stream_names *w, enum err e, struct buf *out)
{
    TRY(e);
    while ((e = stream_names_next(w)) == OK)
        buf_append(out, &w->number, sizeof w->number);
    stream_names_end(w);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* The numbers of a group's consumers, without the one that stands for nobody. */
static enum err consumer_numbers(struct call *c, struct obj *o, const struct stream_group *g, struct buf *out)
{
    struct stream_consumer first;
    struct stream_names w;

    TRY(numbers(&w, stream_consumers_begin(c->txn, o, g, &w), out));
    if (out->size == 0)
        return OK;
    TRY(stream_consumer_at(c->txn, o, g, *(const uint32_t *)(const void *)out->data, &first)); /* the empty name comes first */
    if (stream_consumer_is_nobody(&first)) {
        out->size -= sizeof first.number;
        memmove(out->data, out->data + sizeof first.number, out->size);
    }
    return OK;
}

/* The fields of Redis 8.6 are shown for streams that have idempotent producers or settings for them. */
static enum err idmp_fields(struct call *c, struct obj *o, const struct stream_idmp_row *row)
{
    uint64_t producers, records;

    TRY(stream_idmp_count(c->txn, o, row, &producers, &records));
    field_int(c, "idmp-duration", row->duration_s);
    field_int(c, "idmp-maxsize", row->size_max);
    field_int(c, "pids-tracked", (int64_t)producers);
    field_int(c, "iids-tracked", (int64_t)records);
    field_int(c, "iids-added", (int64_t)row->added);
    field_int(c, "iids-duplicates", (int64_t)row->duplicates);
    return OK;
}

/* Begins the map of XINFO STREAM, which has `more` fields after those that it has with and without FULL. */
static enum err stream_fields(struct call *c, struct obj *o, size_t more)
{
    struct stream_idmp_row idmp;
    struct stream_head head = stream_head_get(o);
    struct stream_id first = {0};
    enum err e = stream_edge(c->txn, o, false, &first);
    int64_t nodes = (int64_t)((obj_count(o) + NODE_ENTRIES - 1) / NODE_ENTRIES);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    e = stream_idmp_get(c->txn, o, &idmp);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    (void)reply_map(c, (e == OK ? 13 : 7) + more);
    field_int(c, "length", (int64_t)obj_count(o));
    field_int(c, "radix-tree-keys", nodes);
    field_int(c, "radix-tree-nodes", nodes + 1);
    field_id(c, "last-generated-id", head.last);
    field_id(c, "max-deleted-entry-id", head.deleted);
    field_int(c, "entries-added", (int64_t)head.added);
    field_id(c, "recorded-first-entry-id", first);
    return e == OK ? idmp_fields(c, o, &idmp) : OK;
}

/* ---- XINFO STREAM ---- */

static enum err reply_edge(struct call *c, struct obj *o, bool last)
{
    struct stream_walk w;
    enum err e;

    TRY(stream_walk_begin(c->txn, o, (struct stream_id){0}, STREAM_ID_MAX, last, &w));
    e = stream_walk_next(&w);
    if (e == OK)
        reply_stream_entry(c, w.id, w.run);
    stream_walk_end(&w);
    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    return e;
}

static enum err short_info(struct call *c, struct obj *o)
{
    TRY(stream_fields(c, o, 3));
    field_int(c, "groups", stream_head_get(o).groups);
    (void)reply_bulk_str(c, "first-entry");
    TRY(reply_edge(c, o, false));
    (void)reply_bulk_str(c, "last-entry");
    return reply_edge(c, o, true);
}

/* ---- FULL ---- */

static enum err pending_of_group(struct call *c, struct obj *o, const struct stream_group *g, uint64_t count)
{
    size_t array = reply_defer(c), shown = 0;
    struct stream_pending_walk w;
    enum err e = OK;

    TRY(stream_pending_begin(c->txn, o, g, NULL, (struct stream_id){0}, false, &w));
    while ((count == 0 || shown < count) && (e = stream_pending_next(&w)) == OK) {
        struct stream_consumer consumer;

        if ((e = stream_consumer_at(c->txn, o, g, w.row.consumer, &consumer)) != OK)
            break;
        shown++;
        (void)reply_array(c, 4);
        reply_stream_id(c, w.id);
        (void)reply_bulk(c, consumer.name);
        (void)reply_int(c, w.row.delivered_ms);
        (void)reply_int(c, (int64_t)w.row.deliveries);
    }
    stream_pending_end(&w);
    reply_defer_array(c, array, shown);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err pending_of_consumer(struct call *c, struct obj *o, const struct stream_group *g, const struct stream_consumer *consumer,
                                    uint64_t count)
{
    size_t array = reply_defer(c), shown = 0;
    struct stream_pending_walk w;
    enum err e = OK;

    TRY(stream_pending_begin(c->txn, o, g, consumer, (struct stream_id){0}, false, &w));
    while ((count == 0 || shown < count) && (e = stream_pending_next(&w)) == OK) {
        shown++;
        (void)reply_array(c, 3);
        reply_stream_id(c, w.id);
        (void)reply_int(c, w.row.delivered_ms);
        (void)reply_int(c, (int64_t)w.row.deliveries);
    }
    stream_pending_end(&w);
    reply_defer_array(c, array, shown);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err full_consumers(struct call *c, struct obj *o, const struct stream_group *g, uint64_t count)
{
    struct buf list = {0};
    enum err e = consumer_numbers(c, o, g, &list);

    (void)reply_array(c, list.size / sizeof(uint32_t));
    for (size_t i = 0; i < list.size / sizeof(uint32_t) && e == OK; i++) {
        struct stream_consumer consumer;
        uint64_t pending;

        if ((e = stream_consumer_at(c->txn, o, g, ((const uint32_t *)(const void *)list.data)[i], &consumer)) != OK ||
            (e = stream_pending_count(c->txn, o, g, &consumer, &pending)) != OK)
            break;
        (void)reply_map(c, 5);
        (void)reply_bulk_str(c, "name");
        (void)reply_bulk(c, consumer.name);
        field_int(c, "seen-time", consumer.row.seen_ms);
        field_int(c, "active-time", consumer.row.active_ms);
        field_int(c, "pel-count", (int64_t)pending);
        (void)reply_bulk_str(c, "pending");
        e = pending_of_consumer(c, o, g, &consumer, count);
    }
    buf_free(&list);
    return e;
}

static enum err full_group(struct call *c, struct obj *o, uint32_t number, uint64_t count)
{
    struct stream_group g;
    int64_t lag;

    TRY(stream_group_at(c->txn, o, number, &g));
    (void)reply_map(c, 7);
    (void)reply_bulk_str(c, "name");
    (void)reply_bulk(c, g.name);
    field_id(c, "last-delivered-id", g.row.last);
    field_known(c, "entries-read", g.row.read, STREAM_READ_UNKNOWN);
    TRY(stream_group_lag(c->txn, o, &g, &lag));
    field_known(c, "lag", lag, STREAM_LAG_UNKNOWN);
    field_int(c, "pel-count", (int64_t)g.row.pending);
    (void)reply_bulk_str(c, "pending");
    TRY(pending_of_group(c, o, &g, count));
    (void)reply_bulk_str(c, "consumers");
    return full_consumers(c, o, &g, count);
}

static enum err full_info(struct call *c, struct obj *o, uint64_t count)
{
    struct buf list = {0};
    struct stream_names w;
    enum err e;

    TRY(stream_fields(c, o, 2));
    (void)reply_bulk_str(c, "entries");
    TRY(reply_stream_range(c, o, (struct stream_id){0}, STREAM_ID_MAX, false, count, NULL));
    (void)reply_bulk_str(c, "groups");
    e = numbers(&w, stream_groups_begin(c->txn, o, &w), &list);
    (void)reply_array(c, list.size / sizeof(uint32_t));
    for (size_t i = 0; i < list.size / sizeof(uint32_t) && e == OK; i++)
        e = full_group(c, o, ((const uint32_t *)(const void *)list.data)[i], count);
    buf_free(&list);
    return e;
}

static enum err xinfo_stream(struct call *c) /* XINFO STREAM key [FULL [COUNT count]] */
{
    size_t mark = reply_mark(c);
    int64_t count = FULL_COUNT;
    struct obj *o;
    enum err e;

    TRY(find(c, &o));
    if (c->argc > 3 && (!slice_is(c->argv[3], "FULL") || c->argc == 5 || c->argc > 6 || (c->argc == 6 && !slice_is(c->argv[4], "COUNT"))))
        return reply_stream_usage(c, "XINFO");
    if (c->argc == 6)
        TRY(arg_i64(c, 5, &count));
    e = c->argc == 3 ? short_info(c, o) : full_info(c, o, count < 0 ? FULL_COUNT : (uint64_t)count);
    return e == OK ? OK : reply_take_back(c, mark, e);
}

/* ---- XINFO GROUPS, CONSUMERS ---- */

static enum err list_groups(struct call *c, struct obj *o, const struct buf *list)
{
    (void)reply_array(c, list->size / sizeof(uint32_t));
    for (size_t i = 0; i < list->size / sizeof(uint32_t); i++) {
        struct stream_consumer unnamed;
        struct stream_group g;
        int64_t lag;
        enum err e;

        TRY(stream_group_at(c->txn, o, ((const uint32_t *)(const void *)list->data)[i], &g));
        (void)reply_map(c, 6);
        (void)reply_bulk_str(c, "name");
        (void)reply_bulk(c, g.name);
        e = stream_consumer_find(c->txn, o, &g, SLICE_LITERAL(""), &unnamed);
        if (e != OK && e != ERR_NOT_FOUND)
            return e;
        field_int(c, "consumers", g.row.consumers - (e == OK && stream_consumer_is_nobody(&unnamed)));
        field_int(c, "pending", (int64_t)g.row.pending);
        field_id(c, "last-delivered-id", g.row.last);
        field_known(c, "entries-read", g.row.read, STREAM_READ_UNKNOWN);
        TRY(stream_group_lag(c->txn, o, &g, &lag));
        field_known(c, "lag", lag, STREAM_LAG_UNKNOWN);
    }
    return OK;
}

static enum err xinfo_groups(struct call *c) /* XINFO GROUPS key */
{
    size_t mark = reply_mark(c);
    struct stream_names w;
    struct obj *o;
    enum err e;

    TRY(find(c, &o));
    e = numbers(&w, stream_groups_begin(c->txn, o, &w), c->scratch);
    if (e == OK)
        e = list_groups(c, o, c->scratch);
    return e == OK ? OK : reply_take_back(c, mark, e);
}

static int64_t since(const struct call *c, int64_t ms)
{
    int64_t now = txn_now(c->txn);

    return ms < 0 ? -1 : now > ms ? now - ms : 0;
}

static enum err list_consumers(struct call *c, struct obj *o, const struct stream_group *g, const struct buf *list)
{
    (void)reply_array(c, list->size / sizeof(uint32_t));
    for (size_t i = 0; i < list->size / sizeof(uint32_t); i++) {
        struct stream_consumer consumer;
        uint64_t pending;

        TRY(stream_consumer_at(c->txn, o, g, ((const uint32_t *)(const void *)list->data)[i], &consumer));
        TRY(stream_pending_count(c->txn, o, g, &consumer, &pending));
        (void)reply_map(c, 4);
        (void)reply_bulk_str(c, "name");
        (void)reply_bulk(c, consumer.name);
        field_int(c, "pending", (int64_t)pending);
        field_int(c, "idle", since(c, consumer.row.seen_ms));
        field_int(c, "inactive", since(c, consumer.row.active_ms));
    }
    return OK;
}

static enum err xinfo_consumers(struct call *c) /* XINFO CONSUMERS key group */
{
    size_t mark = reply_mark(c);
    struct stream_group g;
    struct obj *o;
    enum err e;

    TRY(find(c, &o));
    e = stream_group_find(c->txn, o, c->argv[3], &g);
    if (e == ERR_NOT_FOUND)
        return reply_error(c, "NOGROUP No such consumer group '%.*s' for key name '%.*s'", (int)c->argv[3].size,
                           (const char *)c->argv[3].data, (int)c->argv[2].size, (const char *)c->argv[2].data);
    if (e == OK)
        e = consumer_numbers(c, o, &g, c->scratch);
    if (e == OK)
        e = list_consumers(c, o, &g, c->scratch);
    return e == OK ? OK : reply_take_back(c, mark, e);
}

static enum err xinfo_help(struct call *c) /* XINFO HELP */
{
    static const char *const lines[] = {
        "CONSUMERS <key> <groupname>",
        "    Consumers of a group.",
        "GROUPS <key>",
        "    Groups of a stream.",
        "STREAM <key> [FULL [COUNT <count>]",
        "    A stream; FULL: with entries, groups and what is pending.",
        NULL,
    };

    return reply_help(c, lines);
}

static const struct command_binding rows[] = {
    {"xinfo|consumers", xinfo_consumers, ACCESS_ANY},
    {"xinfo|groups", xinfo_groups, ACCESS_ANY},
    {"xinfo|help", xinfo_help, COMMAND_NO_TXN | COMMAND_ALONE},
    {"xinfo|stream", xinfo_stream, ACCESS_ANY},
};

const struct command_table cmd_stream_info_table = COMMAND_TABLE(rows);
