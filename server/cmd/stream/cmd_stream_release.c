/*
 * cmd_stream_release.c - XNACK: a consumer gives pending entries back, and any consumer may claim them at once.
 *
 * Logged as XCLAIM for the consumer that stands for nobody (stream_group.h), which every replica can apply.
 */
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "server/cmd/stream/cmd_stream_priv.h"
#include "server/run/command.h"

struct release {
    enum { SILENT, FAIL, FATAL } mode; /* the delivery count falls by one, stays, or becomes the largest number */
    int64_t deliveries;                /* RETRYCOUNT; -1: by the mode */
    bool force;
    size_t first, count; /* words that are ids */
};

static enum err read_words(struct call *c, struct release *r)
{
    int64_t count;

    *r = (struct release){.deliveries = -1};
    r->mode = keyword_is(c->argv[3], "SILENT") ? SILENT : keyword_is(c->argv[3], "FATAL") ? FATAL : FAIL;
    if (r->mode == FAIL && !keyword_is(c->argv[3], "FAIL"))
        return reply_error(c, "ERR mode must be SILENT, FAIL, or FATAL");
    for (size_t i = 4; i < c->argc; i++) {
        bool more = i + 1 < c->argc;

        if (more && keyword_is(c->argv[i], "IDS")) {
            TRY(arg_at_least(c, ++i, 1, "numids must be a positive integer", &count));
            if ((uint64_t)count >= c->argc - i)
                return reply_error(c, "ERR number of IDs doesn't match numids");
            r->first = i + 1;
            r->count = (size_t)count;
            i += r->count;
        } else if (more && keyword_is(c->argv[i], "RETRYCOUNT")) {
            TRY(arg_i64(c, ++i, &r->deliveries));
            if (r->deliveries < 0)
                return reply_error(c, "ERR Invalid RETRYCOUNT value, must be >= 0");
        } else if (keyword_is(c->argv[i], "FORCE")) {
            r->force = true;
        } else {
            return reply_error(c, "ERR Unrecognized XNACK option '%.*s'", (int)c->argv[i].size, (const char *)c->argv[i].data);
        }
    }
    return r->count > 0 ? OK : reply_error(c, "ERR syntax error, expected IDS keyword");
}

static uint64_t deliveries_after(const struct release *r, uint64_t before)
{
    if (r->deliveries >= 0)
        return (uint64_t)r->deliveries;
    return r->mode == FATAL ? INT64_MAX : r->mode == SILENT && before > 0 ? before - 1 : before;
}

/* ERR_NOT_FOUND: the entry is not pending, and cannot be made so. */
static enum err look(struct call *c, struct obj *o, const struct stream_group *g, const struct release *r, struct stream_id id,
                     struct stream_pending_row *old, bool *pending)
{
    enum err e = stream_pending_get(c->txn, o, g, id, old);
    struct slice run;

    *pending = e == OK;
    return e == ERR_NOT_FOUND && r->force ? stream_get(c->txn, o, id, &run) : e;
}

static enum err release_one(struct call *c, struct obj *o, struct stream_group *g, const struct release *r, struct stream_id id)
{
    char text[STREAM_ID_TEXT], count[NUM_TEXT_MAX];
    struct stream_pending_row old = {0};
    struct stream_consumer nobody;
    uint64_t deliveries;
    bool pending;

    TRY(look(c, o, g, r, id, &old, &pending));
    deliveries = deliveries_after(r, old.deliveries);
    TRY(stream_pending_release(c->txn, o, g, id, pending ? &old : NULL, deliveries, &nobody));
    TXN_EFFECT(c->txn, o, SLICE_LITERAL("XCLAIM"), obj_key(o), g->name, nobody.name, SLICE_LITERAL("0"), stream_id_format(text, id),
               SLICE_LITERAL("TIME"), SLICE_LITERAL("0"), SLICE_LITERAL("RETRYCOUNT"), slice_of(count, num_format_u64(count, deliveries)),
               SLICE_LITERAL("JUSTID"), SLICE_LITERAL("FORCE"), SLICE_LITERAL("FORCE"));
    stream_consumer_log(c->txn, o, g, &nobody);
    return OK;
}

static enum err xnack(struct call *c) /* XNACK key group SILENT|FAIL|FATAL IDS numids id [id ...] [RETRYCOUNT count] [FORCE] */
{
    struct stream_group g;
    int64_t released = 0;
    struct release r;
    struct obj *o;
    enum err e;

    TRY(cmd_stream_find_group(c, true, &o, &g));
    TRY(read_words(c, &r));
    TRY(txn_frame_check(c->txn, frame_limit_effects(2 * r.count, o->key_size + g.name.size)));
    for (size_t i = 0; i < r.count; i++) { /* all are checked, and looked up, before any changes */
        struct stream_pending_row old;
        struct stream_id id;
        bool pending;

        TRY(arg_stream_id(c, r.first + i, 0, &id));
        buf_append(c->scratch, &id, sizeof id);
        if ((e = look(c, o, &g, &r, id, &old, &pending)) != OK && e != ERR_NOT_FOUND)
            return e;
    }
    for (size_t i = 0; i < r.count; i++) {
        e = release_one(c, o, &g, &r, ((const struct stream_id *)(const void *)c->scratch->data)[i]);
        if (e != OK && e != ERR_NOT_FOUND)
            return e;
        released += e == OK;
        txn_write_early(c->txn, o);
    }
    return reply_int(c, released);
}

static const struct command_binding rows[] = {
    {"xnack", xnack, ACCESS_FEW | COMMAND_STEPWISE},
};

const struct command_table cmd_stream_release_table = COMMAND_TABLE(rows);
