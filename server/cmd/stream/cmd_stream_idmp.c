/*
 * cmd_stream_idmp.c - idempotent producers: the options IDMP and IDMPAUTO of XADD, XCFGSET and XIDMPRECORD.
 *
 * A new message is logged as a plain XADD and an XIDMPRECORD, in one transaction; a replica without that command gets neither. Before a
 * stream's first record its settings are logged as XCFGSET, because they come from directives. A duplicate is logged as the XIDMPRECORD
 * of the record that it met, which a replay counts and Redis ignores.
 */
#include "server/cmd/stream/cmd_stream_priv.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/run/command.h"

/* The settings of a stream, which may be NULL. *stored: they are the stream's own, not the directives'. */
static enum err settings_of(struct call *c, struct obj *o, struct stream_idmp_row *out, bool *stored)
{
    enum err e = o != NULL ? stream_idmp_get(c->txn, o, out) : ERR_NOT_FOUND;
    const struct config *config = node_config(c->node);

    *stored = e == OK;
    if (e != ERR_NOT_FOUND)
        return e;
    *out = (struct stream_idmp_row){.duration_s = STREAM_IDMP_DURATION_S, .size_max = STREAM_IDMP_SIZE};
    if (config != NULL) {
        out->duration_s = (uint32_t)config_int(config, "stream-idmp-duration");
        out->size_max = (uint32_t)config_int(config, "stream-idmp-maxsize");
    }
    return OK;
}

static void log_settings(struct call *c, struct obj *o, const struct stream_idmp_row *settings)
{
    char duration[NUM_TEXT_MAX], size[NUM_TEXT_MAX];

    TXN_EFFECT(c->txn, o, SLICE_LITERAL("XCFGSET"), obj_key(o), SLICE_LITERAL("IDMP-DURATION"),
               slice_of(duration, num_format_u64(duration, settings->duration_s)), SLICE_LITERAL("IDMP-MAXSIZE"),
               slice_of(size, num_format_u64(size, settings->size_max)));
}

static void log_record(struct call *c, struct obj *o, const struct stream_idmp_record *r)
{
    char id[STREAM_ID_TEXT];

    TXN_EFFECT(c->txn, o, SLICE_LITERAL("XIDMPRECORD"), obj_key(o), r->producer, r->message, stream_id_format(id, r->id));
}

/* ---- XADD ---- */

enum err cmd_stream_idmp_parse(struct call *c, size_t *i, struct idempotent *m)
{
    bool automatic = keyword_is(c->argv[*i], "IDMPAUTO");

    if (m->given)
        return reply_error(c, "ERR syntax error, IDMP/IDMPAUTO specified multiple times");
    m->given = true;
    m->record.producer = c->argv[++*i];
    if (m->record.producer.size == 0)
        return reply_error(c, "ERR syntax error, %s requires a non-empty producer ID", automatic ? "IDMPAUTO" : "IDMP");
    if (automatic)
        return OK;
    m->record.message = c->argv[++*i];
    return m->record.message.size > 0 ? OK : reply_error(c, "ERR syntax error, IDMP requires a non-empty idempotent ID");
}

enum err cmd_stream_idmp_find(struct call *c, struct obj *o, size_t fields_at, struct idempotent *m)
{
    if (m->record.message.size == 0) {
        stream_idmp_auto(c->argv + fields_at, c->argc - fields_at, m->derived);
        m->record.message = slice_of(m->derived, sizeof m->derived);
    }
    TRY(settings_of(c, o, &m->settings, &m->stored));
    return m->stored ? stream_idmp_find(c->txn, o, &m->settings, &m->record) : ERR_NOT_FOUND;
}

void cmd_stream_idmp_duplicate(struct call *c, struct obj *o, struct idempotent *m)
{
    m->settings.duplicates++;
    stream_idmp_save(c->txn, o, &m->settings);
    log_record(c, o, &m->record);
    txn_reports(c->txn, NULL); /* no entry was added */
}

enum err cmd_stream_idmp_add(struct call *c, struct obj *o, struct stream_id id, struct idempotent *m)
{
    m->record.id = id;
    m->settings.added++;
    stream_idmp_save(c->txn, o, &m->settings);
    if (!m->stored)
        log_settings(c, o, &m->settings);
    TRY(stream_idmp_put(c->txn, o, &m->settings, &m->record));
    log_record(c, o, &m->record);
    return OK;
}

/* ---- Commands ---- */

static enum err find_stream(struct call *c, struct obj **out)
{
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STREAM, out);

    return e == ERR_NOT_FOUND ? ERR_NO_KEY : e;
}

static enum err read_setting(struct call *c, size_t i, bool duration, uint32_t *out)
{
    const char *name = duration ? "IDMP-DURATION" : "IDMP-MAXSIZE";
    int most = duration ? STREAM_IDMP_DURATION_MAX_S : STREAM_IDMP_SIZE_MAX;
    int64_t number;

    if (*out != 0)
        return reply_error(c, "ERR %s specified multiple times", name);
    TRY(arg_i64(c, i, &number));
    if (number < 1 || number > most)
        return reply_error(c, "ERR %s must be between 1 and %d %s", name, most, duration ? "seconds" : "entries");
    *out = (uint32_t)number;
    return OK;
}

static enum err xcfgset(struct call *c) /* XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE count] */
{
    uint32_t duration_s = 0, size_max = 0;
    struct stream_idmp_row settings;
    struct obj *o;
    bool stored;

    TRY(find_stream(c, &o));
    for (size_t i = 2; i < c->argc; i += 2) {
        bool duration = keyword_is(c->argv[i], "IDMP-DURATION");

        if (i + 1 == c->argc || (!duration && !keyword_is(c->argv[i], "IDMP-MAXSIZE")))
            return reply_syntax(c);
        TRY(read_setting(c, i + 1, duration, duration ? &duration_s : &size_max));
    }
    if (c->argc == 2)
        return reply_error(c, "ERR At least one parameter must be specified");
    TRY(settings_of(c, o, &settings, &stored));
    duration_s = duration_s != 0 ? duration_s : settings.duration_s;
    size_max = size_max != 0 ? size_max : settings.size_max;
    if (stored && duration_s == settings.duration_s && size_max == settings.size_max)
        return reply_ok(c);
    settings.duration_s = duration_s;
    settings.size_max = size_max;
    TRY(stream_idmp_clear(c->txn, o));
    stream_idmp_save(c->txn, o, &settings);
    log_settings(c, o, &settings);
    return reply_ok(c);
}

static enum err xidmprecord(struct call *c) /* XIDMPRECORD key producer-id idempotent-id id */
{
    struct idempotent m = {.record = {.producer = c->argv[2], .message = c->argv[3]}};
    bool replay = txn_is_replay(c->txn);
    struct stream_id id;
    struct slice run;
    struct obj *o;
    enum err e;

    TRY(arg_stream_id(c, 4, 0, &id));
    if (m.record.producer.size == 0 || m.record.message.size == 0)
        return reply_error(c, "ERR %s ID must be non-empty", m.record.producer.size == 0 ? "producer" : "idempotent");
    TRY(find_stream(c, &o));
    e = cmd_stream_from_log(c) ? OK : stream_get(c->txn, o, id, &run); /* a record outlives its entry */
    if (e != OK)
        return e == ERR_NOT_FOUND ? reply_error(c, "ERR No such message in stream") : e;
    e = cmd_stream_idmp_find(c, o, c->argc, &m);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    if (e == OK && stream_id_compare(m.record.id, id) == 0) {
        if (replay)
            cmd_stream_idmp_duplicate(c, o, &m);
        return reply_ok(c);
    }
    if (e == OK && !cmd_stream_from_log(c))
        return reply_error(c, "ERR IID already exists for this producer with a different stream ID");
    if (!replay && stream_idmp_has_expired(&m.settings, id, (uint64_t)txn_now(c->txn)))
        return reply_ok(c);
    TRY(stream_idmp_warm(c->txn, o, &m.settings, &m.record));
    TRY(cmd_stream_idmp_add(c, o, id, &m));
    return reply_ok(c);
}

static const struct command_binding rows[] = {
    {"xcfgset", xcfgset, ACCESS_FEW},
    {"xidmprecord", xidmprecord, ACCESS_FEW | COMMAND_ADDS_NAMES},
};

const struct command_table cmd_stream_idmp_table = COMMAND_TABLE(rows);
