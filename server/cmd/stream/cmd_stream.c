/*
 * cmd_stream.c - adding, reading and removing entries of streams.
 *
 * What is logged names the id that was given out, and trims to the length or id that was reached.
 */
#include <stdatomic.h>

#include "engine/type/common/packed.h"
#include "engine/type/stream/stream_idle.h"
#include "server/cmd/stream/cmd_stream_priv.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/run/command.h"

enum {
    LIMIT_NODES = 100,  /* an approximate trim removes so many nodes at once, if not told otherwise */
    LIMIT_STANDARD = 10000,
    LIMIT_MAX = 1000000,
};

/* ---- Replies ---- */

void reply_stream_id(struct call *c, struct stream_id id)
{
    char text[STREAM_ID_TEXT];

    (void)reply_bulk(c, stream_id_format(text, id));
}

void reply_stream_fields(struct call *c, struct slice run)
{
    struct packed p = packed_begin(run);
    size_t count = 0;

    while (packed_next(&p))
        count++;
    (void)reply_array(c, count);
    p = packed_begin(run);
    while (packed_next(&p))
        (void)reply_bulk(c, p.entry);
}

void reply_stream_entry(struct call *c, struct stream_id id, struct slice run)
{
    (void)reply_array(c, 2);
    reply_stream_id(c, id);
    reply_stream_fields(c, run);
}

enum err reply_stream_walk(struct call *c, struct stream_walk *w, uint64_t count, struct buf *ids)
{
    size_t mark = reply_mark(c), array = reply_defer(c), shown = 0;
    enum err e;

    do {
        reply_stream_entry(c, w->id, w->run);
        if (ids != NULL)
            buf_append(ids, &w->id, sizeof w->id);
        e = ++shown == count ? ERR_NOT_FOUND : stream_walk_next(w);
    } while (e == OK);
    if (e != ERR_NOT_FOUND)
        return reply_take_back(c, mark, e);
    reply_defer_array(c, array, shown);
    return OK;
}

enum err reply_stream_range(struct call *c, struct obj *o, struct stream_id from, struct stream_id to, bool reverse, uint64_t count,
                            struct buf *ids)
{
    struct stream_walk w;
    enum err e;

    TRY(stream_walk_begin(c->txn, o, from, to, reverse, &w));
    e = stream_walk_next(&w);
    e = e == ERR_NOT_FOUND ? reply_array(c, 0) : e == OK ? reply_stream_walk(c, &w, count, ids) : e;
    stream_walk_end(&w);
    return e;
}

/* ---- Words ---- */

struct add { /* XADD and XTRIM */
    struct stream_trim trim;
    bool makes_no_stream, limited, ruled;
    enum { ID_NEXT, ID_NEXT_SEQ, ID_GIVEN } how;
    struct stream_id id;
    size_t id_at; /* its word */
    struct idempotent message;
};

bool cmd_stream_rule(struct slice word, enum stream_refs_rule *out)
{
    static const char *const words[] = {
        [STREAM_REFS_KEEP] = "KEEPREF", [STREAM_REFS_DELETE] = "DELREF", [STREAM_REFS_ACKED] = "ACKED"};

    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (keyword_is(word, words[i])) {
            *out = (enum stream_refs_rule)i;
            return true;
        }
    return false;
}

static enum err read_threshold(struct call *c, size_t *i, struct add *a, bool length)
{
    size_t at = *i + 1;
    int64_t number;

    if (a->trim.by != STREAM_TRIM_NONE)
        return reply_error(c, "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
    if (at + 1 < c->argc && (keyword_is(c->argv[at], "~") || keyword_is(c->argv[at], "=")))
        a->trim.approximate = c->argv[at++].data[0] == '~';
    a->trim.by = length ? STREAM_TRIM_MAXLEN : STREAM_TRIM_MINID;
    *i = at;
    if (!length)
        return arg_stream_id(c, at, 0, &a->trim.id_min);
    TRY(arg_i64(c, at, &number));
    if (number < 0)
        return reply_error(c, "ERR The MAXLEN argument must be >= 0.");
    a->trim.length_max = (uint64_t)number;
    return OK;
}

static enum err read_id(struct call *c, size_t i, struct add *a)
{
    a->id_at = i;
    if (keyword_is(c->argv[i], "*"))
        return OK;
    a->how = ID_GIVEN;
    if (stream_id_parse_any_seq(c->argv[i], &a->id.ms)) {
        a->how = ID_NEXT_SEQ;
        return OK;
    }
    return arg_stream_id(c, i, 0, &a->id);
}

/* The directive's place is looked up once. */
static struct stream_node_limits node_limits(const struct call *c)
{
    static atomic_size_t place = SIZE_MAX;
    size_t option = atomic_load_explicit(&place, memory_order_relaxed);

    if (option == SIZE_MAX) {
        option = option_find(SLICE_LITERAL("stream-node-max-bytes"));
        atomic_store_explicit(&place, option, memory_order_relaxed);
    }
    return (struct stream_node_limits){.entries = node_stream_node_entries(c->node),
                                       .bytes = (uint64_t)config_int_at(node_config(c->node), option)};
}

static enum err settle_limit(struct call *c, struct add *a)
{
    uint64_t standard;

    if (a->trim.approximate && node_config(c->node) != NULL)
        a->trim.node = node_limits(c);
    standard = (a->trim.node.entries < LIMIT_MAX ? a->trim.node.entries : LIMIT_MAX) * LIMIT_NODES;
    if (a->limited && !a->trim.approximate && !cmd_stream_from_log(c))
        return reply_error(c, "ERR syntax error, LIMIT cannot be used without the special ~ option");
    if (!a->limited)
        a->trim.limit = standard == 0 ? LIMIT_STANDARD : standard < LIMIT_MAX ? standard : LIMIT_MAX;
    if (cmd_stream_from_log(c))
        a->trim.limit = 0;
    return OK;
}

/* The options, and for XADD the id behind them. */
static enum err read_add(struct call *c, bool adds, struct add *a)
{
    int64_t number;
    size_t i = 2;

    *a = (struct add){0};
    for (; i < c->argc && a->id_at == 0; i++) {
        bool more = i + 1 < c->argc;

        if (more && (keyword_is(c->argv[i], "MAXLEN") || keyword_is(c->argv[i], "MINID"))) {
            TRY(read_threshold(c, &i, a, keyword_is(c->argv[i], "MAXLEN")));
        } else if (more && keyword_is(c->argv[i], "LIMIT")) {
            TRY(arg_i64(c, ++i, &number));
            if (number < 0)
                return reply_error(c, "ERR The LIMIT argument must be >= 0.");
            a->limited = true;
            a->trim.limit = (uint64_t)number;
        } else if (!a->ruled && cmd_stream_rule(c->argv[i], &a->trim.refs)) {
            a->ruled = true;
        } else if (adds && keyword_is(c->argv[i], "NOMKSTREAM")) {
            a->makes_no_stream = true;
        } else if (adds && ((more && keyword_is(c->argv[i], "IDMPAUTO")) || (i + 2 < c->argc && keyword_is(c->argv[i], "IDMP")))) {
            TRY(cmd_stream_idmp_parse(c, &i, &a->message));
        } else if (adds) {
            TRY(read_id(c, i, a));
        } else {
            return reply_syntax(c);
        }
    }
    if (a->message.given && a->how != ID_NEXT && !cmd_stream_from_log(c))
        return reply_error(c, "ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs");
    if (a->trim.limit > 0 && a->trim.by == STREAM_TRIM_NONE)
        return reply_error(c, "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
    if (!adds && a->trim.by == STREAM_TRIM_NONE)
        return reply_error(c, "ERR syntax error, XTRIM must be called with a trimming strategy");
    return settle_limit(c, a);
}

/* ---- Adding ---- */

/* The id of the new entry; false: the stream has a later one. */
static bool next_id(const struct call *c, const struct add *a, struct stream_id last, struct stream_id *out)
{
    struct stream_id now = {(uint64_t)txn_now(c->txn), 0};

    *out = a->id;
    switch (a->how) {
    case ID_NEXT:
        *out = last;
        if (now.ms > last.ms)
            *out = now;
        else
            return stream_id_next(out);
        return true;
    case ID_NEXT_SEQ:
        if (a->id.ms == last.ms) {
            *out = last;
            return last.seq < UINT64_MAX && stream_id_next(out);
        }
        break;
    case ID_GIVEN:
        break;
    }
    return stream_id_compare(*out, last) > 0;
}

enum { THRESHOLD_WORDS = 4 };

/* How far it was trimmed, exactly: for another server, which may have other nodes. What was pending has been logged by itself. */
static size_t threshold_words(const struct obj *o, const struct stream_trim *trim, char text[STREAM_ID_TEXT + NUM_TEXT_MAX],
                              struct slice out[THRESHOLD_WORDS])
{
    bool acked = trim->refs == STREAM_REFS_ACKED && stream_head_get(o).groups > 0;
    bool length = trim->by == STREAM_TRIM_MAXLEN || obj_count(o) == 0 || acked;

    out[0] = length ? SLICE_LITERAL("MAXLEN") : SLICE_LITERAL("MINID");
    out[1] = SLICE_LITERAL("=");
    out[2] = length ? slice_of(text, num_format_u64(text, obj_count(o))) : stream_id_format(text, stream_head_get(o).first);
    out[3] = SLICE_LITERAL("ACKED");
    return acked ? 4 : 3;
}

static void log_add(struct call *c, struct obj *o, const struct add *a, struct slice id, bool trimmed)
{
    char threshold[STREAM_ID_TEXT + NUM_TEXT_MAX];
    struct slice words[3 + THRESHOLD_WORDS] = {SLICE_LITERAL("XADD"), c->argv[1]};
    size_t count = 2;

    if (trimmed)
        count += threshold_words(o, &a->trim, threshold, words + count);
    words[count++] = id;
    buf_clear(c->scratch);
    buf_append(c->scratch, words, count * sizeof *words);
    buf_append(c->scratch, c->argv + a->id_at + 1, (c->argc - a->id_at - 1) * sizeof *words);
    txn_effect(c->txn, o, (const struct slice *)(const void *)c->scratch->data, c->scratch->size / sizeof *words);
}

static enum err find_or_create(struct call *c, const struct add *a, struct obj **out)
{
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STREAM, out);

    return e == ERR_NOT_FOUND && !a->makes_no_stream ? txn_format(c->txn, OBJ_STREAM) : e;
}

/*
 * Whether the message was added before. In the log of a Redis master the master has decided: a new message comes with its new id, and a
 * duplicate with `*` or its old id.
 */
static enum err is_duplicate(struct call *c, struct obj *o, struct add *a, bool *out)
{
    enum err e = cmd_stream_idmp_find(c, o, a->id_at + 1, &a->message);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *out = e == OK;
    if (cmd_stream_from_log(c) && o != NULL)
        *out = a->how == ID_NEXT || stream_id_compare(a->id, stream_head_get(o).last) <= 0;
    if (*out && e == OK)
        cmd_stream_idmp_duplicate(c, o, &a->message);
    return OK;
}

static enum err xadd(struct call *c) /* XADD key [NOMKSTREAM] [MAXLEN|MINID [=|~] threshold [LIMIT n]] *|id field value ... */
{
    char digits[STREAM_ID_TEXT];
    struct stream_id last = {0}, id;
    struct slice text;
    uint64_t removed = 0;
    struct obj *o = NULL;
    bool duplicate = false;
    struct add a;
    enum err e;

    TRY(read_add(c, true, &a));
    if (a.id_at == 0 || c->argc - a.id_at < 3 || (c->argc - a.id_at) % 2 == 0)
        return reply_arity(c);
    if (a.how == ID_GIVEN && stream_id_is_zero(a.id))
        return reply_error(c, "ERR The ID specified in XADD must be greater than 0-0");
    e = find_or_create(c, &a, &o);
    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    TRY(e);
    if (a.message.given)
        TRY(is_duplicate(c, o, &a, &duplicate));
    if (duplicate)
        return reply_bulk(c, stream_id_format(digits, a.message.record.id));
    if (o != NULL) {
        last = stream_head_get(o).last;
        TRY(stream_trim_warm(c->txn, o, &a.trim, 1));
        if (a.message.given)
            TRY(stream_idmp_warm(c->txn, o, &a.message.settings, &a.message.record));
    }
    if (stream_id_compare(last, STREAM_ID_MAX) == 0)
        return reply_error(c, "ERR The stream has exhausted the last possible ID, unable to add more items");
    if (!next_id(c, &a, last, &id))
        return reply_error(c, "ERR The ID specified in XADD is equal or smaller than the target stream top item");
    if (o == NULL)
        TRY(stream_create(c->txn, c->argv[1], &o));
    buf_clear(c->scratch);
    stream_fields_write(c->scratch, c->argv + a.id_at + 1, c->argc - a.id_at - 1);
    stream_append(c->txn, o, id, buf_slice(c->scratch));
    e = stream_trim(c->txn, o, &a.trim, &removed); /* after a read error the entry stays added */
    text = stream_id_format(digits, id);
    if (e != OK || a.how != ID_GIVEN || a.trim.approximate || a.ruled || a.message.given)
        log_add(c, o, &a, text, removed > 0);
    if (a.message.given)
        TRY(cmd_stream_idmp_add(c, o, id, &a.message));
    if (removed > 0) {
        txn_event(c->txn, c->argv[1], EVENT_STREAM, "xadd");
        txn_event(c->txn, c->argv[1], EVENT_STREAM, "xtrim");
    }
    return e == OK ? reply_bulk(c, text) : e;
}

/* ---- Removing ---- */

/* The stream; the reply is 0 when there is none (*out NULL). */
static enum err find_to_change(struct call *c, struct obj **out)
{
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STREAM, out);

    if (e != ERR_NOT_FOUND)
        return e;
    *out = NULL;
    return reply_int(c, 0);
}

static enum err xtrim(struct call *c) /* XTRIM key MAXLEN|MINID [=|~] threshold [LIMIT n] */
{
    char text[STREAM_ID_TEXT + NUM_TEXT_MAX];
    struct slice words[2 + THRESHOLD_WORDS] = {SLICE_LITERAL("XTRIM"), c->argv[1]};
    uint64_t removed;
    struct obj *o;
    struct add a;
    enum err e;

    TRY(read_add(c, false, &a));
    TRY(find_to_change(c, &o));
    if (o == NULL)
        return OK;
    TRY(stream_trim_warm(c->txn, o, &a.trim, 0));
    e = stream_trim(c->txn, o, &a.trim, &removed);
    if (removed > 0 && (e != OK || a.trim.approximate || a.ruled))
        txn_effect(c->txn, o, words, 2 + threshold_words(o, &a.trim, text, words + 2));
    return e == OK ? reply_int(c, (int64_t)removed) : e;
}

static enum err xdel(struct call *c) /* XDEL key id [id ...] */
{
    uint64_t removed;
    struct obj *o;

    TRY(find_to_change(c, &o));
    if (o == NULL)
        return OK;
    for (size_t i = 2; i < c->argc; i++) {
        struct stream_id id;

        TRY(arg_stream_id(c, i, 0, &id));
        buf_append(c->scratch, &id, sizeof id);
    }
    TRY(stream_delete(c->txn, o, (const struct stream_id *)(const void *)c->scratch->data, c->argc - 2, &removed));
    return reply_int(c, (int64_t)removed);
}

static enum err xsetid(struct call *c) /* XSETID key last-id [ENTRIESADDED n] [MAXDELETEDID id] */
{
    struct stream_id last, deleted = {0}, top;
    struct stream_head head;
    bool is_strict = !session_rebuilds(c->session), has_added = false;
    int64_t added = 0;
    struct obj *o;
    enum err e;

    TRY(arg_stream_id(c, 2, 0, &last));
    for (size_t i = 3; i < c->argc; i += 2) {
        if (i + 1 < c->argc && keyword_is(c->argv[i], "ENTRIESADDED")) {
            TRY(arg_i64(c, i + 1, &added));
            has_added = true;
            if (added < 0 && is_strict)
                return reply_error(c, "ERR entries_added must be positive");
        } else if (i + 1 < c->argc && keyword_is(c->argv[i], "MAXDELETEDID")) {
            TRY(arg_stream_id(c, i + 1, 0, &deleted));
            if (stream_id_compare(last, deleted) < 0 && is_strict)
                return reply_error(c, "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
        } else {
            return reply_syntax(c);
        }
    }
    e = txn_write(c->txn, c->argv[1], OBJ_STREAM, &o);
    if (e != OK)
        return e == ERR_NOT_FOUND ? ERR_NO_KEY : e;
    head = stream_head_get(o);
    if (stream_id_compare(last, head.deleted) < 0 && is_strict) /* Redis 7.0 allows it */
        return reply_error(c, "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");
    if (obj_count(o) > 0) {
        TRY(stream_edge(c->txn, o, true, &top));
        if (stream_id_compare(last, top) < 0)
            return reply_error(c, "ERR The ID specified in XSETID is smaller than the target stream top item");
        if (has_added && (uint64_t)added < obj_count(o) && is_strict)
            return reply_error(c, "ERR The entries_added specified in XSETID is smaller than the target stream length");
    }
    stream_idle_forget(o);
    head.last = last;
    if (has_added)
        head.added = (uint64_t)added;
    if (!stream_id_is_zero(deleted))
        head.deleted = deleted;
    stream_head_set(c->txn, o, &head);
    return reply_ok(c);
}

/* ---- Reading ---- */

static enum err xlen(struct call *c) /* XLEN key */
{
    struct obj *o;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_STREAM, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    return reply_int(c, e == OK ? (int64_t)obj_count(o) : 0);
}

enum err cmd_stream_bound(struct call *c, size_t i, bool start, struct stream_id *out)
{
    struct slice text = c->argv[i];
    bool beyond = text.size > 0 && text.data[0] == '(';

    if (keyword_is(text, "-") || keyword_is(text, "+")) {
        *out = text.data[0] == '-' ? (struct stream_id){0} : STREAM_ID_MAX;
        return OK;
    }
    if (beyond)
        text = slice_of(text.data + 1, text.size - 1);
    if (!stream_id_parse(text, start ? 0 : UINT64_MAX, out))
        return reply_error(c, "ERR Invalid stream ID specified as stream command argument");
    if (beyond && !(start ? stream_id_next(out) : stream_id_previous(out)))
        return reply_error(c, "ERR invalid %s ID for the interval", start ? "start" : "end");
    return OK;
}

static enum err range(struct call *c, bool reverse)
{
    struct stream_id from, to;
    int64_t count = -1;
    struct obj *o;
    enum err e;

    TRY(cmd_stream_bound(c, reverse ? 3 : 2, true, &from));
    TRY(cmd_stream_bound(c, reverse ? 2 : 3, false, &to));
    for (size_t i = 4; i < c->argc; i += 2) {
        if (i + 1 == c->argc || !keyword_is(c->argv[i], "COUNT"))
            return reply_syntax(c);
        TRY(arg_i64(c, i + 1, &count));
        if (count < 0)
            count = 0;
    }
    e = txn_read(c->txn, c->argv[1], OBJ_STREAM, &o);
    if (e == ERR_NOT_FOUND)
        return reply_array(c, 0);
    TRY(e);
    if (count == 0)
        return reply_null_array(c);
    return reply_stream_range(c, o, from, to, reverse, count < 0 ? 0 : (uint64_t)count, NULL);
}

static enum err xrange(struct call *c) /* XRANGE key start end [COUNT count] */
{
    return range(c, false);
}

static enum err xrevrange(struct call *c) /* XREVRANGE key end start [COUNT count] */
{
    return range(c, true);
}

static const struct command_binding rows[] = {
    {"xadd", xadd, ACCESS_ENTRY | COMMAND_STEPWISE},
    {"xdel", xdel, ACCESS_FEW},
    {"xlen", xlen, ACCESS_FEW},
    {"xrange", xrange, ACCESS_ANY},
    {"xrevrange", xrevrange, ACCESS_ANY},
    {"xsetid", xsetid, ACCESS_FEW},
    {"xtrim", xtrim, ACCESS_ANY | COMMAND_STEPWISE},
};

const struct command_table cmd_stream_table = COMMAND_TABLE(rows);
