/*
 * cmd_stream_claim.c - XCLAIM and XAUTOCLAIM: pending entries get another consumer.
 *
 * What was taken is logged entry by entry, with its time and number of deliveries; what turned out to be deleted as XACK. The commands
 * of a log or a primary's stream are such effects already, and are logged as they came.
 */
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "server/cmd/stream/cmd_stream_priv.h"
#include "server/run/command.h"

enum { AUTOCLAIM_COUNT = 100, ATTEMPTS = 10 /* looked at for each that is wanted */ };

struct claim {
    struct obj *o;
    struct stream_group g;
    struct stream_consumer consumer;
    bool created, took;   /* the consumer is new; it has taken an entry */
    unsigned times;       /* TIME options */
    int64_t time_before;  /* the one before the last */
    int64_t idle_min_ms;
    int64_t delivered_ms; /* of what is taken */
    int64_t deliveries;   /* -1: one more, unless just_id */
    bool force, force_deleted, just_id;
    bool has_last;
    struct stream_id last;
};

static enum err find_consumer(struct call *c, struct claim *m)
{
    enum err e = stream_consumer_find(c->txn, m->o, &m->g, c->argv[3], &m->consumer);

    if (e != ERR_NOT_FOUND)
        return e;
    cmd_stream_consumer_create(c, m->o, &m->g, c->argv[3], &m->consumer);
    txn_event(c->txn, obj_key(m->o), EVENT_STREAM, "xgroup-createconsumer");
    m->created = true;
    return OK;
}

/* The end of a claim: the consumer was seen. Its times are logged unless the effects of what it took say them already. */
static void settle_times(struct call *c, struct claim *m)
{
    if (txn_is_replay(c->txn))
        return;
    if (m->took ? m->delivered_ms != txn_now(c->txn) : m->created)
        stream_consumer_log(c->txn, m->o, &m->g, &m->consumer);
    else if (!m->took)
        stream_consumer_seen(c->txn, m->o, &m->g, &m->consumer);
}

static void log_claim(struct call *c, const struct claim *m, struct stream_id id, const struct stream_pending_row *row)
{
    char text[STREAM_ID_TEXT], last[STREAM_ID_TEXT], time[NUM_TEXT_MAX], count[NUM_TEXT_MAX];
    const struct slice words[] = {
        SLICE_LITERAL("XCLAIM"), obj_key(m->o), m->g.name, m->consumer.name, SLICE_LITERAL("0"), stream_id_format(text, id),
        SLICE_LITERAL("TIME"), slice_of(time, num_format_i64(time, row->delivered_ms)),
        SLICE_LITERAL("RETRYCOUNT"), slice_of(count, num_format_i64(count, (int64_t)row->deliveries)),
        SLICE_LITERAL("FORCE"), SLICE_LITERAL("JUSTID"), SLICE_LITERAL("LASTID"), stream_id_format(last, m->g.row.last),
        SLICE_LITERAL("FORCE")}; /* only with force_deleted */

    txn_effect(c->txn, m->o, words, sizeof words / sizeof *words - !m->force_deleted);
}

/* Each entry is an effect that repeats the names. The others create the consumer, and give the group's last ID and the consumer's times. */
static enum err log_check(const struct call *c, size_t entries)
{
    if (txn_is_replay(c->txn))
        return OK;
    return txn_frame_check(c->txn, frame_limit_effects(entries + 3, c->argv[1].size + c->argv[2].size + c->argv[3].size));
}

/* The entry is gone: so is what is pending of it. */
static enum err drop(struct call *c, struct claim *m, struct stream_id id, const struct stream_pending_row *row)
{
    char text[STREAM_ID_TEXT];

    if (row->consumer == m->consumer.number)
        m->consumer.row.pending--;
    TRY(stream_pending_remove(c->txn, m->o, &m->g, id, row));
    stream_group_save(c->txn, m->o, &m->g);
    if (!txn_is_replay(c->txn))
        TXN_EFFECT(c->txn, m->o, SLICE_LITERAL("XACK"), obj_key(m->o), m->g.name, stream_id_format(text, id));
    return OK;
}

/* old: NULL: it was not pending, and counts as delivered once before. */
static enum err take(struct call *c, struct claim *m, struct stream_id id, const struct stream_pending_row *old)
{
    struct stream_pending_row row = {.delivered_ms = m->delivered_ms, .deliveries = old != NULL ? old->deliveries : 1};

    if (m->deliveries >= 0)
        row.deliveries = (uint64_t)m->deliveries;
    else if (!m->just_id && row.deliveries < INT64_MAX)
        row.deliveries++;
    TRY(stream_pending_put(c->txn, m->o, &m->g, &m->consumer, id, old, row.delivered_ms, row.deliveries));
    m->took = true;
    if (!cmd_stream_from_log(c))
        m->consumer.row.seen_ms = m->consumer.row.active_ms = txn_now(c->txn);
    else if (!m->force_deleted) /* a copy of a stream has brought the consumer's own times */
        m->consumer.row.seen_ms = m->consumer.row.active_ms = m->delivered_ms;
    stream_consumer_save(c->txn, m->o, &m->g, &m->consumer);
    stream_group_save(c->txn, m->o, &m->g);
    if (!txn_is_replay(c->txn))
        log_claim(c, m, id, &row);
    return OK;
}

static enum err reply_taken(struct call *c, const struct claim *m, struct stream_id id)
{
    struct slice run;

    if (m->just_id) {
        reply_stream_id(c, id);
        return OK;
    }
    TRY(stream_get(c->txn, m->o, id, &run));
    reply_stream_entry(c, id, run);
    return OK;
}

/* ---- XCLAIM ---- */

/* Behind the ids. */
static enum err read_options(struct call *c, size_t i, struct claim *m)
{
    int64_t now = txn_now(c->txn), number;

    m->delivered_ms = now;
    m->deliveries = -1;
    for (; i < c->argc; i++) {
        bool more = i + 1 < c->argc;

        if (keyword_is(c->argv[i], "FORCE")) {
            m->force_deleted = m->force; /* said twice: by the commands that make a value (stream_type.c) */
            m->force = true;
        } else if (keyword_is(c->argv[i], "JUSTID")) {
            m->just_id = true;
        } else if (keyword_is(c->argv[i], "IDLE") && more) {
            TRY(arg_at_least(c, ++i, INT64_MIN, "Invalid IDLE option argument for XCLAIM", &number));
            m->delivered_ms = now - number;
        } else if (keyword_is(c->argv[i], "TIME") && more) {
            m->time_before = m->delivered_ms;
            m->times++;
            TRY(arg_at_least(c, ++i, INT64_MIN, "Invalid TIME option argument for XCLAIM", &m->delivered_ms));
        } else if (keyword_is(c->argv[i], "RETRYCOUNT") && more) {
            TRY(arg_at_least(c, ++i, INT64_MIN, "Invalid RETRYCOUNT option argument for XCLAIM", &m->deliveries));
        } else if (keyword_is(c->argv[i], "LASTID") && more) {
            TRY(arg_stream_id(c, ++i, 0, &m->last));
            m->has_last = true;
        } else {
            return reply_error(c, "ERR Unrecognized XCLAIM option '%.*s'", (int)c->argv[i].size, (const char *)c->argv[i].data);
        }
    }
    if (!cmd_stream_from_log(c) && (m->delivered_ms < 0 || m->delivered_ms > now))
        m->delivered_ms = now;
    return OK;
}

/* Whether the entry is there; looked up before anything changes. */
static enum err look(struct call *c, struct claim *m, struct stream_id id, struct stream_pending_row *old, bool *pending, bool *exists)
{
    enum err e = stream_pending_get(c->txn, m->o, &m->g, id, old);
    struct slice run;

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *pending = e == OK;
    e = stream_get(c->txn, m->o, id, &run);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *exists = e == OK || (m->force_deleted && !stream_id_is_zero(id));
    return OK;
}

static enum err claim_one(struct call *c, struct claim *m, struct stream_id id, size_t *shown)
{
    struct stream_pending_row old;
    bool pending, exists;

    TRY(look(c, m, id, &old, &pending, &exists));
    if (!exists)
        return pending ? drop(c, m, id, &old) : OK;
    if (!pending && !m->force)
        return OK;
    if (pending && !stream_pending_is_idle(&old, txn_now(c->txn), m->idle_min_ms))
        return OK;
    TRY(take(c, m, id, pending ? &old : NULL));
    ++*shown;
    return reply_taken(c, m, id);
}

static enum err xclaim(struct call *c) /* XCLAIM key group consumer min-idle-time id [id ...] [options] */
{
    struct claim m = {0};
    size_t ids = 5, mark = reply_mark(c), array, shown = 0;
    struct stream_id id;
    enum err e;

    TRY(cmd_stream_find_group(c, true, &m.o, &m.g));
    TRY(arg_at_least(c, 4, INT64_MIN, "Invalid min-idle-time argument for XCLAIM", &m.idle_min_ms));
    for (; ids < c->argc && stream_id_parse(c->argv[ids], 0, &id); ids++)
        buf_append(c->scratch, &id, sizeof id);
    TRY(read_options(c, ids, &m));
    TRY(log_check(c, ids - 5));
    for (size_t i = 0; i < ids - 5 && !txn_has_changes(c->txn); i++) {
        struct stream_pending_row old;
        bool pending, exists;

        TRY(look(c, &m, ((const struct stream_id *)(const void *)c->scratch->data)[i], &old, &pending, &exists));
    }
    if (m.has_last && stream_id_compare(m.last, m.g.row.last) > 0) {
        char text[STREAM_ID_TEXT], read[NUM_TEXT_MAX];

        m.g.row.last = m.last;
        stream_group_save(c->txn, m.o, &m.g);
        if (!txn_is_replay(c->txn))
            TXN_EFFECT(c->txn, m.o, SLICE_LITERAL("XGROUP"), SLICE_LITERAL("SETID"), obj_key(m.o), m.g.name, stream_id_format(text, m.last),
                       SLICE_LITERAL("ENTRIESREAD"), slice_of(read, num_format_i64(read, m.g.row.read)));
    }
    TRY(find_consumer(c, &m));
    array = reply_defer(c);
    for (size_t i = 0; i < ids - 5; i++) {
        if ((e = claim_one(c, &m, ((const struct stream_id *)(const void *)c->scratch->data)[i], &shown)) != OK)
            return reply_take_back(c, mark, e);
        txn_write_early(c->txn, m.o);
    }
    reply_defer_array(c, array, shown);
    if (txn_is_replay(c->txn) && m.times == 2) { /* stream_consumer_times */
        m.consumer.row.active_ms = m.time_before;
        m.consumer.row.seen_ms = m.delivered_ms;
        stream_consumer_save(c->txn, m.o, &m.g, &m.consumer);
    }
    settle_times(c, &m);
    return OK;
}

/* ---- XAUTOCLAIM ---- */

struct candidate {
    struct stream_id id;
    struct stream_pending_row row;
};

/* What may be taken, into scratch; *next: where to go on, 0-0 at the end. */
static enum err candidates(struct call *c, struct claim *m, struct stream_id from, int64_t count, struct stream_id *next)
{
    int64_t attempts = count * ATTEMPTS, found = 0;
    struct stream_pending_walk w;
    enum err e = OK;

    *next = (struct stream_id){0};
    TRY(stream_pending_begin(c->txn, m->o, &m->g, NULL, from, false, &w));
    while ((e = stream_pending_next(&w)) == OK) {
        struct candidate x = {w.id, w.row};
        struct slice run;

        if (attempts-- == 0 || found == count) {
            *next = w.id;
            break;
        }
        e = stream_get(c->txn, m->o, w.id, &run);
        if (e != OK && e != ERR_NOT_FOUND)
            break;
        if (e == OK && !stream_pending_is_idle(&w.row, txn_now(c->txn), m->idle_min_ms))
            continue;
        found++;
        buf_append(c->scratch, &x, sizeof x);
    }
    stream_pending_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err reply_claimed(struct call *c, struct claim *m, struct stream_id next)
{
    const struct candidate *list = (const struct candidate *)(const void *)c->scratch->data;
    size_t count = c->scratch->size / sizeof *list, array, shown = 0, gone = 0;
    struct buf deleted = {0};
    enum err e = OK;

    (void)reply_array(c, 3);
    reply_stream_id(c, next);
    array = reply_defer(c);
    for (size_t i = 0; i < count && e == OK; i++) {
        struct slice run;

        e = stream_get(c->txn, m->o, list[i].id, &run);
        if (e == ERR_NOT_FOUND) {
            buf_append(&deleted, &list[i].id, sizeof list[i].id);
            gone++;
            e = drop(c, m, list[i].id, &list[i].row);
        } else if (e == OK && (e = take(c, m, list[i].id, &list[i].row)) == OK) {
            shown++;
            e = reply_taken(c, m, list[i].id);
        }
        if (e == OK)
            txn_write_early(c->txn, m->o);
    }
    reply_defer_array(c, array, shown);
    (void)reply_array(c, gone);
    for (size_t i = 0; i < gone; i++)
        reply_stream_id(c, ((const struct stream_id *)(const void *)deleted.data)[i]);
    buf_free(&deleted);
    return e;
}

static enum err xautoclaim(struct call *c) /* XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID] */
{
    struct claim m = {.deliveries = -1, .delivered_ms = txn_now(c->txn)};
    struct stream_id from, next;
    size_t mark = reply_mark(c);
    int64_t count = AUTOCLAIM_COUNT;
    enum err e;

    TRY(arg_at_least(c, 4, INT64_MIN, "Invalid min-idle-time argument for XAUTOCLAIM", &m.idle_min_ms));
    TRY(cmd_stream_bound(c, 5, true, &from));
    for (size_t i = 6; i < c->argc; i++) {
        if (keyword_is(c->argv[i], "COUNT") && i + 1 < c->argc) {
            if (!num_parse_i64(c->argv[++i], &count) || count < 1 || count > INT64_MAX / (int64_t)sizeof(struct candidate))
                return reply_error(c, "ERR COUNT must be > 0");
        } else if (keyword_is(c->argv[i], "JUSTID")) {
            m.just_id = true;
        } else {
            return reply_syntax(c);
        }
    }
    TRY(cmd_stream_find_group(c, true, &m.o, &m.g));
    TRY(candidates(c, &m, from, count, &next));
    TRY(log_check(c, c->scratch->size / sizeof(struct candidate)));
    TRY(find_consumer(c, &m));
    e = reply_claimed(c, &m, next);
    if (e != OK)
        return reply_take_back(c, mark, e);
    settle_times(c, &m);
    return OK;
}

static const struct command_binding rows[] = {
    {"xautoclaim", xautoclaim, ACCESS_ANY | COMMAND_STEPWISE | COMMAND_ADDS_NAMES},
    {"xclaim", xclaim, ACCESS_FEW | COMMAND_STEPWISE | COMMAND_ADDS_NAMES},
};

const struct command_table cmd_stream_claim_table = COMMAND_TABLE(rows);
