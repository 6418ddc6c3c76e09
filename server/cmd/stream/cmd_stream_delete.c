/*
 * cmd_stream_delete.c - XDELEX and XACKDEL: entries are deleted with regard to the groups that may still need them.
 *
 * Logged as XACK and XDEL, which every replica knows.
 */
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/set/txn/work_budget.h"
#include "engine/type/common/effect_run.h"
#include "engine/type/stream/stream_refs.h"
#include "server/cmd/stream/cmd_stream_priv.h"
#include "server/run/command.h"

enum outcome { NO_ID = -1, DELETED = 1, STILL_NEEDED = 2 }; /* the reply for each id */

struct deletion {
    enum stream_refs_rule rule;
    size_t first, count; /* words that are ids */
};

static enum err read_words(struct call *c, size_t at, struct deletion *d)
{
    bool ruled = false;

    *d = (struct deletion){0};
    while (at < c->argc) {
        int64_t count;

        if (!ruled && cmd_stream_rule(c->argv[at], &d->rule)) {
            ruled = true;
            at++;
            continue;
        }
        if (!keyword_is(c->argv[at], "IDS") || at + 1 == c->argc)
            return reply_syntax(c);
        TRY(arg_at_least(c, at + 1, 1, "Number of IDs must be a positive integer", &count));
        if ((uint64_t)count > c->argc - at - 2)
            return reply_error(c, "ERR The `numids` parameter must match the number of arguments");
        d->first = at + 2;
        d->count = (size_t)count;
        at = d->first + d->count;
    }
    return d->count > 0 ? OK : reply_error(c, "ERR IDS option is required");
}

static enum err reply_none(struct call *c, size_t count)
{
    (void)reply_array(c, count);
    while (count-- > 0)
        (void)reply_int(c, NO_ID);
    return OK;
}

/* One entry, after what the rule says of the groups. */
static enum err delete_one(struct call *c, struct obj *o, enum stream_refs_rule rule, struct stream_refs *refs, struct stream_id id,
                           struct effect_run *log, enum outcome *out)
{
    char text[STREAM_ID_TEXT];
    uint64_t removed;
    bool needed = false;

    if (rule == STREAM_REFS_ACKED)
        TRY(stream_refs_needed(c->txn, o, refs, id, &needed));
    if (rule == STREAM_REFS_DELETE)
        TRY(stream_refs_remove(c->txn, o, refs, id));
    *out = STILL_NEEDED;
    if (needed)
        return OK;
    TRY(stream_delete(c->txn, o, &id, 1, &removed));
    if (removed > 0)
        effect_run_add(log, stream_id_format(text, id));
    *out = removed > 0 ? DELETED : NO_ID;
    return OK;
}

/* group: of XACKDEL, which deletes only what was pending there; else NULL. */
static enum err delete_all(struct call *c, struct obj *o, const struct deletion *d, struct stream_refs *refs, struct stream_group *group,
                           struct effect_run *log)
{
    const struct stream_id *ids = (const struct stream_id *)(const void *)c->scratch->data;
    size_t mark = reply_mark(c);
    bool deleted = false;

    (void)reply_array(c, d->count);
    for (size_t i = 0; i < d->count; i++) {
        enum outcome outcome = NO_ID;
        bool pending = true;
        enum err e = group != NULL ? stream_refs_ack(c->txn, o, group, ids[i], &pending) : OK;

        if (e == OK && pending)
            e = delete_one(c, o, d->rule, refs, ids[i], log, &outcome);
        if (e != OK)
            return reply_take_back(c, mark, e);
        deleted |= outcome == DELETED;
        if (group != NULL && pending && outcome == NO_ID)
            outcome = DELETED; /* it had gone before */
        (void)reply_int(c, outcome);
        txn_write_early(c->txn, o);
    }
    if (deleted)
        txn_event(c->txn, c->argv[1], EVENT_STREAM, "xdel");
    return OK;
}

/* The most that delete_all logs: an XDEL for each run of IDs, and an XACK for each ID and group. */
static uint64_t log_bytes(const struct obj *o, const struct deletion *d, const struct stream_refs *refs, const struct stream_group *group)
{
    uint64_t bytes = frame_limit_effects(d->count / EFFECT_RUN_WORDS + 1, o->key_size + EFFECT_RUN_WORDS * STREAM_ID_TEXT);

    if (d->rule == STREAM_REFS_DELETE)
        return bytes + stream_refs_log_bytes(o, refs, d->count);
    return bytes + (group != NULL ? frame_limit_effects(d->count, o->key_size + group->name.size) : 0);
}

static enum err delete(struct call *c, size_t at, bool acks)
{
    struct stream_group own, *group = NULL;
    struct stream_refs refs = {0};
    struct effect_run log;
    struct deletion d;
    struct obj *o;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STREAM, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(read_words(c, at, &d));
    if (e == OK && acks)
        e = stream_group_find(c->txn, o, c->argv[2], &own);
    if (e != OK)
        return e == ERR_NOT_FOUND ? reply_none(c, d.count) : e;
    if (!txn_in_memory(o)) /* each deletion reads, and all but the first come after a change */
        TRY(work_charge(c->txn, WORK_READ, d.count));
    for (size_t i = 0; i < d.count; i++) {
        struct stream_id id;

        TRY(arg_stream_id(c, d.first + i, 0, &id));
        buf_append(c->scratch, &id, sizeof id);
    }
    if (d.rule != STREAM_REFS_KEEP)
        e = stream_refs_begin(c->txn, o, &refs);
    group = acks ? &own : NULL;
    for (size_t i = 0; i < refs.count; i++)
        if (acks && refs.groups[i].number == own.number)
            group = &refs.groups[i];
    if (e == OK && !txn_is_replay(c->txn))
        e = txn_frame_check(c->txn, log_bytes(o, &d, &refs, group));
    if (e == OK) {
        effect_run_begin(&log, c->txn, o, "XDEL");
        e = delete_all(c, o, &d, &refs, group, &log);
        effect_run_end(&log);
    }
    stream_refs_end(&refs);
    return e;
}

static enum err xdelex(struct call *c) /* XDELEX key [KEEPREF|DELREF|ACKED] IDS numids id [id ...] */
{
    return delete(c, 2, false);
}

static enum err xackdel(struct call *c) /* XACKDEL key group [KEEPREF|DELREF|ACKED] IDS numids id [id ...] */
{
    return delete(c, 3, true);
}

static const struct command_binding rows[] = {
    {"xackdel", xackdel, ACCESS_FEW | COMMAND_STEPWISE},
    {"xdelex", xdelex, ACCESS_FEW | COMMAND_STEPWISE},
};

const struct command_table cmd_stream_delete_table = COMMAND_TABLE(rows);
