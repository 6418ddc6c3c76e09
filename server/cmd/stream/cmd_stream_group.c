/*
 * cmd_stream_group.c - XGROUP, XACK and XPENDING.
 */
#include "base/clock.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/type/stream/stream_refs.h"
#include "server/cmd/common/help.h"
#include "server/cmd/stream/cmd_stream_priv.h"
#include "server/run/command.h"

enum err cmd_stream_find_group(struct call *c, bool writes, struct obj **o, struct stream_group *g)
{
    struct slice key = c->argv[1], name = c->argv[2];
    enum err e = writes ? txn_write(c->txn, key, OBJ_STREAM, o) : txn_read(c->txn, key, OBJ_STREAM, o);

    if (e == OK)
        e = stream_group_find(c->txn, *o, name, g);
    if (e == ERR_NOT_FOUND)
        return reply_error(c, "NOGROUP No such key '%.*s' or consumer group '%.*s'", (int)key.size, (const char *)key.data, (int)name.size,
                           (const char *)name.data);
    return e;
}

/* ---- XGROUP ---- */

/* The stream that a subcommand names; an error reply without one. */
static enum err find_stream(struct call *c, struct obj **out)
{
    enum err e = txn_write(c->txn, c->argv[2], OBJ_STREAM, out);

    if (e == ERR_NOT_FOUND)
        return reply_error(c, "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM "
                              "option to create an empty stream automatically.");
    return e;
}

static enum err find_group(struct call *c, struct obj **o, struct stream_group *g)
{
    enum err e;

    TRY(find_stream(c, o));
    e = stream_group_find(c->txn, *o, c->argv[3], g);
    if (e == ERR_NOT_FOUND)
        return reply_error(c, "NOGROUP No such consumer group '%.*s' for key name '%.*s'", (int)c->argv[3].size,
                           (const char *)c->argv[3].data, (int)c->argv[2].size, (const char *)c->argv[2].data);
    return e;
}

struct group_words {
    bool makes_stream, last_id; /* last_id: "$" */
    bool unportable;            /* Redis and Valkey refuse the request as it came, also as replicas */
    struct stream_id id;
    int64_t read;
};

static enum err read_words(struct call *c, bool creates, struct group_words *w)
{
    bool has_read = false;

    *w = (struct group_words){.read = STREAM_READ_UNKNOWN};
    for (size_t i = 5; i < c->argc; i++) {
        if (creates && keyword_is(c->argv[i], "MKSTREAM")) {
            w->unportable |= w->makes_stream;
            w->makes_stream = true;
        } else if (keyword_is(c->argv[i], "ENTRIESREAD") && i + 1 < c->argc) {
            w->unportable |= has_read;
            has_read = true;
            TRY(arg_i64(c, ++i, &w->read));
            if (w->read < 0 && w->read != STREAM_READ_UNKNOWN && !session_rebuilds(c->session))
                return reply_error(c, "ERR value for ENTRIESREAD must be positive or -1");
        } else {
            return reply_stream_usage(c, "XGROUP");
        }
    }
    w->last_id = keyword_is(c->argv[4], "$");
    return OK;
}

static enum err read_id(struct call *c, const struct obj *o, struct group_words *w)
{
    if (keyword_is(c->argv[4], "-") || keyword_is(c->argv[4], "+")) {
        w->unportable = true;
        return cmd_stream_bound(c, 4, true, &w->id);
    }
    if (!w->last_id)
        return arg_stream_id(c, 4, 0, &w->id);
    if (o != NULL)
        w->id = stream_head_get(o).last;
    return OK;
}

/*
 * A client cannot set entries-read above entries-added. Reading can take it there, so a replay takes the number as it is, and a number
 * that was lowered is logged as it came out.
 */
static int64_t entries_read(const struct call *c, const struct obj *o, const struct group_words *w)
{
    uint64_t added = stream_head_get(o).added;

    return w->read >= 0 && (uint64_t)w->read > added && !txn_is_replay(c->txn) ? (int64_t)added : w->read;
}

/* Logs the result in place of a request that would not give it on every replica. */
static void log_result(struct call *c, struct obj *o, const struct group_words *w)
{
    char id[STREAM_ID_TEXT], read[NUM_TEXT_MAX];
    const struct slice words[] = {SLICE_LITERAL("XGROUP"), c->argv[1], c->argv[2], c->argv[3], stream_id_format(id, w->id),
                                  SLICE_LITERAL("ENTRIESREAD"), slice_of(read, num_format_i64(read, entries_read(c, o, w))),
                                  SLICE_LITERAL("MKSTREAM")};

    if (w->unportable || entries_read(c, o, w) != w->read)
        txn_effect(c->txn, o, words, w->makes_stream ? 8 : 7);
}

static enum err xgroup_create(struct call *c) /* XGROUP CREATE key group id|$ [MKSTREAM] [ENTRIESREAD n] */
{
    struct group_words w;
    struct stream_group g;
    struct obj *o = NULL;
    enum err e;

    TRY(read_words(c, true, &w));
    e = w.makes_stream ? txn_write(c->txn, c->argv[2], OBJ_STREAM, &o) : find_stream(c, &o);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(read_id(c, o, &w));
    if (o != NULL) {
        e = stream_group_find(c->txn, o, c->argv[3], &g);
        if (e == OK)
            return reply_error(c, "BUSYGROUP Consumer Group name already exists");
        if (e != ERR_NOT_FOUND)
            return e;
    } else {
        TRY(stream_create(c->txn, c->argv[2], &o));
    }
    stream_group_create(c->txn, o, c->argv[3], w.id, entries_read(c, o, &w));
    log_result(c, o, &w);
    return reply_ok(c);
}

static enum err xgroup_setid(struct call *c) /* XGROUP SETID key group id|$ [ENTRIESREAD n] */
{
    struct group_words w;
    struct stream_group g;
    struct obj *o;

    TRY(read_words(c, false, &w));
    TRY(find_group(c, &o, &g));
    TRY(read_id(c, o, &w));
    g.row.last = w.id;
    g.row.read = entries_read(c, o, &w);
    stream_group_save(c->txn, o, &g);
    log_result(c, o, &w);
    return reply_ok(c);
}

static enum err xgroup_destroy(struct call *c) /* XGROUP DESTROY key group */
{
    struct stream_group g;
    struct obj *o;
    enum err e;

    TRY(find_stream(c, &o));
    e = stream_group_find(c->txn, o, c->argv[3], &g);
    if (e == ERR_NOT_FOUND)
        return reply_int(c, 0);
    TRY(e);
    TRY(stream_group_destroy(c->txn, o, &g));
    return reply_int(c, 1);
}

/* An import runs with its clock at 1970, so that nothing expires. */
static msec_t creation_time(const struct call *c)
{
    return c->session->is_loader ? clock_ms(CLOCK_REALTIME) : txn_now(c->txn);
}

void cmd_stream_consumer_create(struct call *c, struct obj *o, struct stream_group *g, struct slice name, struct stream_consumer *out)
{
    stream_consumer_create(c->txn, o, g, name, out);
    if (c->session->is_loader) {
        out->row.seen_ms = creation_time(c);
        stream_consumer_save(c->txn, o, g, out);
    }
    stream_group_save(c->txn, o, g);
    if (!txn_is_replay(c->txn))
        TXN_EFFECT(c->txn, o, SLICE_LITERAL("XGROUP"), SLICE_LITERAL("CREATECONSUMER"), obj_key(o), g->name, name);
}

static enum err xgroup_createconsumer(struct call *c) /* XGROUP CREATECONSUMER key group consumer */
{
    struct stream_consumer consumer;
    struct stream_group g;
    struct obj *o;
    enum err e;

    TRY(find_group(c, &o, &g));
    e = stream_consumer_find(c->txn, o, &g, c->argv[4], &consumer);
    if (e == ERR_NOT_FOUND) {
        cmd_stream_consumer_create(c, o, &g, c->argv[4], &consumer);
    } else if (e == OK && stream_consumer_is_nobody(&consumer)) {
        consumer.row.seen_ms = creation_time(c);
        stream_consumer_save(c->txn, o, &g, &consumer);
    } else {
        return e == OK ? reply_int(c, 0) : e;
    }
    if (!txn_is_replay(c->txn))
        stream_consumer_log(c->txn, o, &g, &consumer);
    return reply_int(c, 1);
}

/* Deletes the consumer with the empty name, but not the released entries: it loses its own entries, and then stands for nobody. */
static enum err delete_unnamed(struct call *c, struct obj *o, struct stream_group *g, struct stream_consumer *consumer, uint64_t own)
{
    struct stream_pending_walk w;
    bool removed;
    enum err e;

    TRY(txn_frame_check(c->txn, frame_limit_effects(own + 1, o->key_size + g->name.size)));
    TRY(stream_pending_begin(c->txn, o, g, consumer, (struct stream_id){0}, false, &w));
    while ((e = stream_pending_next(&w)) == OK)
        buf_append(c->scratch, &w.id, sizeof w.id);
    stream_pending_end(&w);
    if (e != ERR_NOT_FOUND)
        return e;
    for (size_t i = 0; i < c->scratch->size / sizeof w.id; i++) {
        TRY(stream_refs_ack(c->txn, o, g, ((const struct stream_id *)(const void *)c->scratch->data)[i], &removed));
        consumer->row.pending -= removed;
        txn_write_early(c->txn, o);
    }
    consumer->row.seen_ms = 0;
    consumer->row.active_ms = -1;
    stream_consumer_log(c->txn, o, g, consumer);
    return reply_int(c, (int64_t)own);
}

static enum err xgroup_delconsumer(struct call *c) /* XGROUP DELCONSUMER key group consumer */
{
    struct stream_consumer consumer;
    struct stream_group g;
    struct obj *o;
    enum err e;

    TRY(find_group(c, &o, &g));
    e = stream_consumer_find(c->txn, o, &g, c->argv[4], &consumer);
    if (e == ERR_NOT_FOUND)
        return reply_int(c, 0);
    TRY(e);
    if (!txn_is_replay(c->txn)) { /* in the logs of older versions, this command also deletes the released entries */
        uint64_t own;

        if (stream_consumer_is_nobody(&consumer))
            return reply_int(c, 0);
        TRY(stream_pending_count(c->txn, o, &g, &consumer, &own));
        if (own < consumer.row.pending)
            return delete_unnamed(c, o, &g, &consumer, own);
    }
    TRY(stream_consumer_destroy(c->txn, o, &g, &consumer));
    stream_group_save(c->txn, o, &g);
    return reply_int(c, (int64_t)consumer.row.pending);
}

static enum err xgroup_help(struct call *c) /* XGROUP HELP */
{
    static const char *const lines[] = {
        "CREATE <key> <groupname> <id|$> [option]",
        "    Make a consumer group that begins behind an id. Options are:",
        "    * MKSTREAM",
        "      Make an empty stream if there is none.",
        "    * ENTRIESREAD entries_read",
        "      How many entries the group has read (for internal use).",
        "CREATECONSUMER <key> <groupname> <consumer>",
        "    Make a consumer in a group.",
        "DELCONSUMER <key> <groupname> <consumer>",
        "    Remove a consumer, and what is pending of it.",
        "DESTROY <key> <groupname>",
        "    Remove a group.",
        "SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
        "    Set the last id that a group has got.",
        NULL,
    };

    return reply_help(c, lines);
}

/* ---- XACK ---- */

static enum err xack(struct call *c) /* XACK key group id [id ...] */
{
    struct stream_pending_row row;
    struct stream_group g;
    int64_t removed = 0;
    struct obj *o;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STREAM, &o);

    if (e == OK)
        e = stream_group_find(c->txn, o, c->argv[2], &g);
    if (e == ERR_NOT_FOUND)
        return reply_int(c, 0);
    TRY(e);
    for (size_t i = 3; i < c->argc; i++) { /* all are checked, and looked up, before any goes */
        struct stream_id id;

        TRY(arg_stream_id(c, i, 0, &id));
        buf_append(c->scratch, &id, sizeof id);
        if ((e = stream_pending_get(c->txn, o, &g, id, &row)) != OK && e != ERR_NOT_FOUND)
            return e;
        if (e == OK)
            TRY(stream_pending_warm(c->txn, o, &g, &row));
    }
    for (size_t i = 0; i < c->argc - 3; i++) {
        struct stream_id id = ((const struct stream_id *)(const void *)c->scratch->data)[i];

        if (c->argc > 4) /* else it is the one that was looked up last */
            e = stream_pending_get(c->txn, o, &g, id, &row);
        if (e == ERR_NOT_FOUND)
            continue;
        TRY(e);
        TRY(stream_pending_remove(c->txn, o, &g, id, &row));
        txn_write_early(c->txn, o);
        removed++;
    }
    if (removed > 0)
        stream_group_save(c->txn, o, &g);
    return reply_int(c, removed);
}

/* ---- XPENDING ---- */

static enum err reply_edge(struct call *c, struct obj *o, const struct stream_group *g, bool last)
{
    struct stream_pending_walk w;
    enum err e;

    TRY(stream_pending_begin(c->txn, o, g, NULL, last ? STREAM_ID_MAX : (struct stream_id){0}, last, &w));
    e = stream_pending_next(&w);
    stream_pending_end(&w);
    if (e == OK)
        reply_stream_id(c, w.id);
    return e == ERR_NOT_FOUND ? err_set(ERR_CORRUPT, "a group counts more pending entries than it has") : e;
}

static enum err summary(struct call *c, struct obj *o, const struct stream_group *g)
{
    size_t mark = reply_mark(c), array, shown = 0;
    uint64_t counted = 0;
    struct stream_names w;
    enum err e;

    (void)reply_array(c, 4);
    (void)reply_int(c, (int64_t)g->row.pending);
    if (g->row.pending == 0) {
        (void)reply_null(c);
        (void)reply_null(c);
        return reply_null_array(c);
    }
    if ((e = reply_edge(c, o, g, false)) != OK || (e = reply_edge(c, o, g, true)) != OK)
        return reply_take_back(c, mark, e);
    array = reply_defer(c);
    if ((e = stream_consumers_begin(c->txn, o, g, &w)) != OK)
        return reply_take_back(c, mark, e);
    while (counted < g->row.pending && (e = stream_names_next(&w)) == OK) {
        struct stream_consumer consumer;
        uint64_t own;

        if ((e = stream_consumer_at(c->txn, o, g, w.number, &consumer)) != OK ||
            (e = stream_pending_count(c->txn, o, g, &consumer, &own)) != OK)
            break;
        counted += consumer.row.pending;
        if (own == 0)
            continue;
        shown++;
        (void)reply_array(c, 2);
        (void)reply_bulk(c, consumer.name);
        (void)reply_bulk_int(c, (int64_t)own);
    }
    stream_names_end(&w);
    if (e != OK && e != ERR_NOT_FOUND)
        return reply_take_back(c, mark, e);
    reply_defer_array(c, array, shown);
    return OK;
}

struct pending_words {
    int64_t idle_ms, count;
    struct stream_id from, to;
    size_t consumer_at; /* 0: of all */
};

static enum err read_pending(struct call *c, struct pending_words *w)
{
    size_t at = 3;

    *w = (struct pending_words){0};
    if (keyword_is(c->argv[at], "IDLE")) {
        if (c->argc < 8)
            return reply_syntax(c);
        TRY(arg_i64(c, at + 1, &w->idle_ms));
        at += 2;
    }
    if (c->argc < at + 3 || c->argc > at + 4)
        return reply_syntax(c);
    TRY(arg_i64(c, at + 2, &w->count));
    TRY(cmd_stream_bound(c, at, true, &w->from));
    TRY(cmd_stream_bound(c, at + 1, false, &w->to));
    if (at + 3 < c->argc)
        w->consumer_at = at + 3;
    return OK;
}

static enum err list(struct call *c, struct obj *o, const struct stream_group *g, const struct pending_words *words)
{
    size_t mark = reply_mark(c), array = reply_defer(c);
    struct stream_consumer consumer;
    struct stream_pending_walk w;
    int64_t shown = 0;
    enum err e = OK;

    if (words->consumer_at != 0)
        e = stream_consumer_find(c->txn, o, g, c->argv[words->consumer_at], &consumer);
    if (e == ERR_NOT_FOUND) {
        reply_defer_array(c, array, 0);
        return OK;
    }
    if (e != OK || (e = stream_pending_begin(c->txn, o, g, words->consumer_at != 0 ? &consumer : NULL, words->from, false, &w)) != OK)
        return reply_take_back(c, mark, e);
    while (shown < words->count && (e = stream_pending_next(&w)) == OK && stream_id_compare(w.id, words->to) <= 0) {
        int64_t idle = txn_now(c->txn) - w.row.delivered_ms;

        if (!stream_pending_is_idle(&w.row, txn_now(c->txn), words->idle_ms))
            continue;
        if ((e = stream_consumer_at(c->txn, o, g, w.row.consumer, &consumer)) != OK)
            break;
        shown++;
        (void)reply_array(c, 4);
        reply_stream_id(c, w.id);
        (void)reply_bulk(c, consumer.name);
        (void)reply_int(c, stream_pending_is_released(&consumer, &w.row) ? -1 : idle < 0 ? 0 : idle);
        (void)reply_int(c, (int64_t)w.row.deliveries);
    }
    stream_pending_end(&w);
    if (e != OK && e != ERR_NOT_FOUND)
        return reply_take_back(c, mark, e);
    reply_defer_array(c, array, (size_t)shown);
    return OK;
}

static enum err xpending(struct call *c) /* XPENDING key group [[IDLE ms] start end count [consumer]] */
{
    struct pending_words words = {0};
    struct stream_group g;
    struct obj *o;

    if (c->argc > 3)
        TRY(read_pending(c, &words));
    TRY(cmd_stream_find_group(c, false, &o, &g));
    return c->argc == 3 ? summary(c, o, &g) : list(c, o, &g, &words);
}

static const struct command_binding rows[] = {
    {"xack", xack, ACCESS_FEW},
    {"xgroup|create", xgroup_create, ACCESS_ANY},
    {"xgroup|createconsumer", xgroup_createconsumer, ACCESS_ANY},
    {"xgroup|delconsumer", xgroup_delconsumer, ACCESS_ANY},
    {"xgroup|destroy", xgroup_destroy, ACCESS_ANY},
    {"xgroup|help", xgroup_help, COMMAND_NO_TXN | COMMAND_ALONE},
    {"xgroup|setid", xgroup_setid, ACCESS_ANY},
    {"xpending", xpending, ACCESS_ANY},
};

const struct command_table cmd_stream_group_table = COMMAND_TABLE(rows);
