/*
 * cmd_stream_read.c - XREAD and XREADGROUP. Waiting is server/run/waiting.c: a reader that found nothing is run again when one of its
 * streams was written, with the ids that "$" meant when it came.
 *
 * What a group's consumer gets is logged as XCLAIM and XGROUP SETID: they say who has which entry since when. That holds for
 * entries that it reads again or takes with CLAIM, too.
 */
#include "base/check.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/type/stream/stream_idle.h"
#include "server/cmd/stream/cmd_stream_priv.h"
#include "server/cmd/stream/stream_read_options.h"
#include "server/run/command.h"

enum {
    CLAIM_WORDS_MAX = 1000,
    STREAM_EFFECTS = 6,                 /* of XREADGROUP for one stream, apart from those that grow with the number of entries */
    ID_TEXT_BYTES = STREAM_ID_TEXT + 8, /* of an ID as a word of an effect */
};

static bool is_word(struct slice word, char sign)
{
    return word.size == 1 && word.data[0] == (uint8_t)sign;
}

/* ---- The reply: an array of streams, or a map ---- */

struct streams {
    size_t mark, header, count;
};

static struct streams streams_begin(struct call *c)
{
    return (struct streams){.mark = reply_mark(c), .header = reply_defer(c)};
}

static void streams_key(struct call *c, struct streams *s, struct slice key)
{
    if (reply_protocol(c) < 3)
        (void)reply_array(c, 2);
    (void)reply_bulk(c, key);
    s->count++;
}

static void streams_end(struct call *c, const struct streams *s)
{
    if (reply_protocol(c) < 3)
        reply_defer_array(c, s->header, s->count);
    else
        reply_defer_map(c, s->header, s->count);
}

/* ---- XREAD ---- */

/* The words once more, with what "$" and "+" mean now. */
static void remember_ids(struct call *c, const struct stream_read_options *r, const struct stream_id *ids)
{
    size_t bytes = c->argc * sizeof *c->argv, at = bytes;
    struct slice *words;

    buf_clear(c->scratch);
    (void)buf_reserve(c->scratch, bytes + r->streams * STREAM_ID_TEXT);
    words = (struct slice *)(void *)c->scratch->data;
    memcpy(words, c->argv, bytes);
    for (size_t i = 0; i < r->streams; i++) {
        struct slice *word = &words[r->streams_at + r->streams + i];

        if (is_word(*word, '$') || is_word(*word, '+'))
            *word = stream_id_format((char *)c->scratch->data + at, ids[i]);
        at += STREAM_ID_TEXT;
    }
    c->wait.argv = words;
}

/* The last id of a stream, 0-0 without one. A key of another type does not disturb who waits already. */
static enum err find_read(struct call *c, size_t i, struct obj **out)
{
    enum err e = txn_read(c->txn, c->argv[i], OBJ_STREAM, out);

    return e == ERR_WRONG_TYPE && call_was_blocked(c) ? ERR_NOT_FOUND : e;
}

/* The error for the i-th id, unless one of the streams up to it has another type: Redis checks stream by stream. */
static enum err refuse_id(struct call *c, const struct stream_read_options *r, size_t i)
{
    size_t at = r->streams_at + r->streams + i;
    struct stream_id id;

    for (size_t k = 0; k <= i; k++) {
        struct obj *o;
        enum err e = find_read(c, r->streams_at + k, &o);

        if (e != OK && e != ERR_NOT_FOUND)
            return e;
    }
    if (is_word(c->argv[at], '>'))
        return reply_error(c, "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.");
    return arg_stream_id(c, at, 0, &id);
}

static enum err read_ids(struct call *c, const struct stream_read_options *r, struct stream_id *ids)
{
    for (size_t i = 0; i < r->streams; i++) {
        struct slice word = c->argv[r->streams_at + r->streams + i];
        struct obj *o;

        if (is_word(word, '$') || is_word(word, '+')) {
            enum err e = find_read(c, r->streams_at + i, &o);

            if (e != OK && e != ERR_NOT_FOUND)
                return e;
            ids[i] = e == OK ? stream_head_get(o).last : (struct stream_id){0};
            if (e == OK && obj_count(o) > 0 && is_word(word, '+')) {
                TRY(stream_edge(c->txn, o, true, &ids[i]));
                (void)stream_id_previous(&ids[i]);
            }
        } else if (!stream_id_parse(word, 0, &ids[i])) {
            return refuse_id(c, r, i);
        }
    }
    return OK;
}

/* Behind an id; ERR_NOT_FOUND: nothing is there. */
static enum err reply_behind(struct call *c, struct streams *s, struct slice key, struct obj *o, struct stream_id id, uint64_t count,
                             struct buf *ids)
{
    size_t mark = reply_mark(c);
    struct stream_walk w;
    enum err e;

    if (obj_count(o) == 0 || stream_id_compare(id, stream_head_get(o).last) >= 0 || !stream_id_next(&id))
        return ERR_NOT_FOUND;
    TRY(stream_walk_begin(c->txn, o, id, STREAM_ID_MAX, false, &w));
    e = stream_walk_next(&w);
    if (e == OK) {
        streams_key(c, s, key);
        e = reply_stream_walk(c, &w, count, ids);
    }
    stream_walk_end(&w);
    return e == OK ? OK : reply_take_back(c, mark, e);
}

static enum err xread(struct call *c) /* XREAD [COUNT count] [BLOCK ms] STREAMS key [key ...] id [id ...] */
{
    struct stream_id *ids;
    struct streams s;
    struct stream_read_options r;

    TRY(stream_read_options_parse(c, false, &r));
    (void)buf_reserve(c->scratch, r.streams * sizeof *ids);
    ids = (struct stream_id *)(void *)c->scratch->data;
    TRY(read_ids(c, &r, ids));
    s = streams_begin(c);
    for (size_t i = 0; i < r.streams; i++) {
        struct obj *o;
        enum err e = find_read(c, r.streams_at + i, &o);

        if (e == OK)
            e = reply_behind(c, &s, c->argv[r.streams_at + i], o, ids[i], r.count, NULL);
        if (e != OK && e != ERR_NOT_FOUND)
            return reply_take_back(c, s.mark, e);
    }
    if (s.count > 0) {
        streams_end(c, &s);
        return OK;
    }
    c->reply->out->size = s.mark;
    if (!r.blocks)
        return reply_null_array(c);
    if (!call_was_blocked(c)) {
        struct buf kept = {0};

        buf_append(&kept, ids, r.streams * sizeof *ids); /* scratch is written anew */
        remember_ids(c, &r, (const struct stream_id *)(const void *)kept.data);
        buf_free(&kept);
    }
    c->wait.alone = true;
    return call_block(c, r.block_ms);
}

/* ---- XREADGROUP ---- */

static enum err find_group(struct call *c, const struct stream_read_options *r, size_t i, struct obj **o, struct stream_group *g)
{
    struct slice key = c->argv[r->streams_at + i], name = c->argv[r->group_at];
    enum err e = txn_write(c->txn, key, OBJ_STREAM, o);

    if (e == OK)
        e = stream_group_find(c->txn, *o, name, g);
    if (e == ERR_NOT_FOUND)
        return reply_error(c, "NOGROUP No such key '%.*s' or consumer group '%.*s' in XREADGROUP with GROUP option", (int)key.size,
                           (const char *)key.data, (int)name.size, (const char *)name.data);
    return e;
}

struct group_of {
    struct obj *o;
    struct stream_group g;
};

/* The most that one effect about the i-th stream takes, apart from a list of IDs. */
static uint64_t effect_bytes(const struct call *c, const struct stream_read_options *r, size_t i)
{
    return frame_limit_effects(1, c->argv[r->streams_at + i].size + c->argv[r->group_at].size + c->argv[r->group_at + 1].size);
}

/*
 * COUNT for the i-th stream, lowered so that the deliveries fit into that stream's share of the log's frame. The other entries are left for
 * the next call. New entries share their effects; one that is delivered again may need its own.
 */
static uint64_t count_that_fits(const struct call *c, const struct stream_read_options *r, size_t i, bool again)
{
    uint64_t effect = effect_bytes(c, r, i), share = txn_frame_room(c->txn) / (r->streams - i), most = 1;
    uint64_t entry = again ? effect : ID_TEXT_BYTES + effect / CLAIM_WORDS_MAX + 1;

    if (r->noack && !again)
        return r->count;
    if (share > STREAM_EFFECTS * effect + entry)
        most = (share - STREAM_EFFECTS * effect) / entry;
    return r->count != 0 && r->count < most ? r->count : most;
}

/* Everything that can be refused, before anything changes or is replied. last: what was found for the last stream. */
static enum err check_groups(struct call *c, const struct stream_read_options *r, struct group_of *last)
{
    for (size_t i = 0; i < r->streams; i++) {
        size_t at = r->streams_at + r->streams + i;
        struct stream_id id;

        TRY(find_group(c, r, i, &last->o, &last->g));
        if (is_word(c->argv[at], '$') || is_word(c->argv[at], '+'))
            return reply_error(c, "ERR The %c ID is meaningless in the context of XREADGROUP: you want to read the history of this "
                                  "consumer by specifying a proper ID, or use the > ID to get new messages. The %c ID would just "
                                  "return an empty result set.", c->argv[at].data[0], c->argv[at].data[0]);
        if (!is_word(c->argv[at], '>'))
            TRY(arg_stream_id(c, at, 0, &id));
        TRY(txn_frame_check(c->txn, frame_limit_effects(r->streams * (STREAM_EFFECTS + 1), effect_bytes(c, r, i))));
    }
    return OK;
}

/* The consumer of a read, which is created if it is new. */
struct reader {
    struct obj *o;
    struct stream_group g;
    struct stream_consumer consumer;
    bool created;
};

static enum err find_consumer(struct call *c, struct slice name, struct reader *r)
{
    enum err e = stream_consumer_find(c->txn, r->o, &r->g, name, &r->consumer);

    r->created = e == ERR_NOT_FOUND;
    if (!r->created)
        return e;
    cmd_stream_consumer_create(c, r->o, &r->g, name, &r->consumer);
    txn_event(c->txn, obj_key(r->o), EVENT_STREAM, "xgroup-createconsumer");
    return OK;
}

/* The end of a read that made the consumer no more active. changed: it has logged something, so the exact time costs little more. */
static void was_seen(struct call *c, struct reader *r, bool changed)
{
    if (changed || r->created) {
        r->consumer.row.seen_ms = txn_now(c->txn);
        stream_consumer_log(c->txn, r->o, &r->g, &r->consumer);
    } else if (!call_was_blocked(c)) {
        stream_consumer_seen(c->txn, r->o, &r->g, &r->consumer);
    }
}

/* The consumer has been given these entries now, each for the `deliveries`-th time. */
static void log_delivery(struct call *c, const struct reader *r, const struct stream_id *ids, size_t count, uint64_t deliveries)
{
    char now[NUM_TEXT_MAX], number[NUM_TEXT_MAX], texts[CLAIM_WORDS_MAX][STREAM_ID_TEXT];
    const struct slice head[5] = {SLICE_LITERAL("XCLAIM"), obj_key(r->o), r->g.name, r->consumer.name, SLICE_LITERAL("0")};
    struct slice words[CLAIM_WORDS_MAX + 12]; /* an initialiser would clear all 16 kB */

    memcpy(words, head, sizeof head);
    for (size_t at = 0; at < count;) {
        size_t n = 5, i = 0;

        for (; at < count && i < CLAIM_WORDS_MAX; i++)
            words[n++] = stream_id_format(texts[i], ids[at++]);
        words[n++] = SLICE_LITERAL("TIME");
        words[n++] = slice_of(now, num_format_i64(now, txn_now(c->txn)));
        words[n++] = SLICE_LITERAL("RETRYCOUNT");
        words[n++] = slice_of(number, num_format_u64(number, deliveries));
        words[n++] = SLICE_LITERAL("FORCE");
        words[n++] = SLICE_LITERAL("JUSTID");
        txn_effect(c->txn, r->o, words, n);
    }
}

/* Replies with the consumer's pending entries after an id. Those that still exist go to c->scratch, and their rows to `rows`. */
static enum err reply_history(struct call *c, const struct reader *r, struct stream_id id, uint64_t count, struct buf *rows)
{
    size_t array = reply_defer(c), shown = 0;
    struct stream_pending_walk w;
    enum err e = ERR_NOT_FOUND;

    if (!stream_id_next(&id)) {
        reply_defer_array(c, array, 0);
        return OK;
    }
    TRY(stream_pending_begin(c->txn, r->o, &r->g, &r->consumer, id, false, &w));
    while ((count == 0 || shown < count) && (e = stream_pending_next(&w)) == OK) {
        struct slice run;

        e = stream_get(c->txn, r->o, w.id, &run);
        if (e != OK && e != ERR_NOT_FOUND)
            break;
        shown++;
        if (e == ERR_NOT_FOUND) {
            (void)reply_array(c, 2);
            reply_stream_id(c, w.id);
            (void)reply_null_array(c);
            continue;
        }
        reply_stream_entry(c, w.id, run);
        buf_append(c->scratch, &w.id, sizeof w.id);
        buf_append(rows, &w.row, sizeof w.row);
    }
    stream_pending_end(&w);
    reply_defer_array(c, array, shown);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* These pending entries are delivered to the consumer once more. Neighbours with the same count share an effect. */
static enum err deliver_again(struct call *c, struct reader *r, const struct buf *found_ids, const struct buf *found)
{
    const struct stream_pending_row *rows = (const struct stream_pending_row *)(const void *)found->data;
    const struct stream_id *ids = (const struct stream_id *)(const void *)found_ids->data;
    size_t count = found->size / sizeof *rows, from = 0;

    for (size_t i = 0; rows != NULL && i < count; i++)
        TRY(stream_pending_warm(c->txn, r->o, &r->g, &rows[i]));
    for (size_t i = 0; rows != NULL && i < count; i++) {
        uint64_t deliveries = rows[i].deliveries < INT64_MAX ? rows[i].deliveries + 1 : INT64_MAX;

        TRY(stream_pending_put(c->txn, r->o, &r->g, &r->consumer, ids[i], &rows[i], txn_now(c->txn), deliveries));
        if (i + 1 == count || rows[i + 1].deliveries != rows[i].deliveries) {
            log_delivery(c, r, ids + from, i + 1 - from, deliveries);
            from = i + 1;
        }
        txn_write_early(c->txn, r->o);
    }
    return OK;
}

static enum err read_history(struct call *c, struct reader *r, struct stream_id id, uint64_t count)
{
    struct buf rows = {0};
    enum err e = reply_history(c, r, id, count, &rows);

    if (e == OK)
        e = deliver_again(c, r, c->scratch, &rows);
    if (e == OK)
        was_seen(c, r, rows.size > 0);
    buf_free(&rows);
    return e;
}

/* Whether any of these new entries is pending already, as after XGROUP SETID. Reads all that delivering them needs. */
static enum err find_pending(struct call *c, const struct reader *r, const struct stream_id *ids, size_t count, bool *any)
{
    for (size_t i = 0; i < count; i++) {
        struct stream_pending_row old;
        enum err e = stream_pending_get(c->txn, r->o, &r->g, ids[i], &old);

        if (e == ERR_NOT_FOUND)
            continue;
        TRY(e);
        TRY(stream_pending_warm(c->txn, r->o, &r->g, &old));
        *any = true;
    }
    return OK;
}

/* The new entries in c->scratch go to the consumer. */
static enum err deliver(struct call *c, struct reader *r, bool noack)
{
    const struct stream_id *ids = (const struct stream_id *)(const void *)c->scratch->data;
    size_t count = c->scratch->size / sizeof *ids;
    char last[STREAM_ID_TEXT], read[NUM_TEXT_MAX];
    bool any_pending = false;

    TRY(stream_group_advance(c->txn, r->o, &r->g, ids, count));
    if (!noack)
        TRY(find_pending(c, r, ids, count, &any_pending));
    for (size_t i = 0; i < count && !noack; i++) {
        struct stream_pending_row old;
        enum err e = any_pending ? stream_pending_get(c->txn, r->o, &r->g, ids[i], &old) : ERR_NOT_FOUND;

        if (e != OK && e != ERR_NOT_FOUND)
            return e;
        TRY(stream_pending_put(c->txn, r->o, &r->g, &r->consumer, ids[i], e == OK ? &old : NULL, txn_now(c->txn), 1));
        txn_write_early(c->txn, r->o);
    }
    if (!noack) {
        r->consumer.row.seen_ms = r->consumer.row.active_ms = txn_now(c->txn);
        stream_consumer_save(c->txn, r->o, &r->g, &r->consumer);
        log_delivery(c, r, ids, count, 1);
    }
    stream_group_save(c->txn, r->o, &r->g);
    TXN_EFFECT(c->txn, r->o, SLICE_LITERAL("XGROUP"), SLICE_LITERAL("SETID"), obj_key(r->o), r->g.name,
               stream_id_format(last, r->g.row.last), SLICE_LITERAL("ENTRIESREAD"), slice_of(read, num_format_i64(read, r->g.row.read)));
    if (noack)
        was_seen(c, r, true);
    return OK;
}

/* With CLAIM each entry has two more elements: how long it has been idle, and how often it was delivered before. */
static void reply_claimed(struct call *c, struct stream_id id, struct slice run, const struct stream_pending_row *row)
{
    msec_t idle_ms = row != NULL ? txn_now(c->txn) - row->delivered_ms : 0;

    (void)reply_array(c, 4);
    reply_stream_id(c, id);
    reply_stream_fields(c, run);
    (void)reply_int(c, idle_ms > 0 ? idle_ms : 0);
    (void)reply_int(c, row != NULL ? (int64_t)row->deliveries : 0);
}

/* Replies with the idle entries and then with new ones, whose IDs go to c->scratch. ERR_NOT_FOUND: there are none of either kind. */
static enum err reply_idle_and_new(struct call *c, const struct reader *r, const struct stream_idle_search *idle, struct streams *s)
{
    size_t mark = reply_mark(c), array, shown = 0;
    struct stream_id next = r->g.row.last;
    struct streams before = *s;
    struct stream_walk w;
    enum err e = OK;

    streams_key(c, s, obj_key(r->o));
    array = reply_defer(c);
    for (; shown < idle->ids->size / sizeof next; shown++) {
        struct stream_id id = ((const struct stream_id *)(const void *)idle->ids->data)[shown];
        struct slice run;

        TRY(stream_get(c->txn, r->o, id, &run));
        reply_claimed(c, id, run, (const struct stream_pending_row *)(const void *)idle->rows->data + shown);
    }
    if (obj_count(r->o) > 0 && stream_id_compare(next, stream_head_get(r->o).last) < 0 && stream_id_next(&next)) {
        TRY(stream_walk_begin(c->txn, r->o, next, STREAM_ID_MAX, false, &w));
        for (; (idle->count == 0 || shown < idle->count) && (e = stream_walk_next(&w)) == OK; shown++) {
            reply_claimed(c, w.id, w.run, NULL);
            buf_append(c->scratch, &w.id, sizeof w.id);
        }
        stream_walk_end(&w);
    }
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    if (shown == 0) {
        *s = before;
        return reply_take_back(c, mark, ERR_NOT_FOUND);
    }
    reply_defer_array(c, array, shown);
    return OK;
}

static enum err deliver_idle_and_new(struct call *c, struct reader *r, const struct stream_idle_search *idle, bool noack)
{
    if (idle->ids->size > 0) {
        TRY(deliver_again(c, r, idle->ids, idle->rows));
        r->consumer.row.seen_ms = r->consumer.row.active_ms = txn_now(c->txn);
        stream_consumer_log(c->txn, r->o, &r->g, &r->consumer);
    } else if (c->scratch->size == 0) {
        was_seen(c, r, false);
    }
    return c->scratch->size > 0 ? deliver(c, r, noack) : OK;
}

/* XREADGROUP with CLAIM. If the client blocks, it is to run again when the first pending entry becomes idle. */
static enum err read_claiming(struct call *c, const struct stream_read_options *options, uint64_t count, struct reader *r,
                              struct streams *s)
{
    struct buf ids = {0}, rows = {0};
    struct stream_idle_search idle = {.idle_min_ms = options->claim_idle_ms, .count = count, .ids = &ids, .rows = &rows};
    enum err e = stream_idle_find(c->txn, r->o, &r->g, &idle);

    if (e == OK)
        e = reply_idle_and_new(c, r, &idle, s);
    if (e == OK || e == ERR_NOT_FOUND)
        e = find_consumer(c, c->argv[options->group_at + 1], r);
    if (e == OK)
        e = deliver_idle_and_new(c, r, &idle, options->noack);
    if (idle.next_ms != 0 && (c->wait.retry_ms == 0 || idle.next_ms < c->wait.retry_ms))
        c->wait.retry_ms = idle.next_ms;
    buf_free(&ids);
    buf_free(&rows);
    return e;
}

static enum err read_group(struct call *c, const struct stream_read_options *r, size_t i, const struct group_of *last, struct streams *s)
{
    struct slice word = c->argv[r->streams_at + r->streams + i];
    struct reader reader = {.o = last->o, .g = last->g};
    struct stream_id id;
    enum err e;

    if (r->streams > 1) /* the one before may have changed it */
        TRY(find_group(c, r, i, &reader.o, &reader.g));
    buf_clear(c->scratch);
    if (!is_word(word, '>')) {
        check(stream_id_parse(word, 0, &id));
        TRY(find_consumer(c, c->argv[r->group_at + 1], &reader));
        streams_key(c, s, obj_key(reader.o));
        return read_history(c, &reader, id, count_that_fits(c, r, i, true));
    }
    if (r->claims)
        return read_claiming(c, r, count_that_fits(c, r, i, true), &reader, s);
    e = reply_behind(c, s, obj_key(reader.o), reader.o, reader.g.row.last, count_that_fits(c, r, i, false), c->scratch);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(find_consumer(c, c->argv[r->group_at + 1], &reader));
    if (e == OK)
        return deliver(c, &reader, r->noack);
    was_seen(c, &reader, false);
    return OK;
}

/* XREADGROUP GROUP group consumer [COUNT count] [BLOCK ms] [CLAIM min-idle-time] [NOACK] STREAMS key [key ...] id [id ...] */
static enum err xreadgroup(struct call *c)
{
    struct group_of last;
    struct streams s;
    struct stream_read_options r;
    enum err e;

    TRY(stream_read_options_parse(c, true, &r));
    TRY(check_groups(c, &r, &last));
    s = streams_begin(c);
    for (size_t i = 0; i < r.streams; i++)
        if ((e = read_group(c, &r, i, &last, &s)) != OK)
            return reply_take_back(c, s.mark, e);
    if (s.count > 0) {
        streams_end(c, &s);
        return OK;
    }
    c->reply->out->size = s.mark;
    if (!r.blocks)
        return reply_null_array(c);
    c->wait.group = c->argv[r.group_at];
    c->wait.alone = r.claims;
    return call_block(c, r.block_ms);
}

static const struct command_binding rows[] = {
    {"xread", xread, ACCESS_ANY},
    {"xreadgroup", xreadgroup, ACCESS_ANY | COMMAND_STEPWISE | COMMAND_ADDS_NAMES},
};

const struct command_table cmd_stream_read_table = COMMAND_TABLE(rows);
