/*
 * cmd_dump.c - a value out and in. A payload is checked as a whole before anything is changed: whatever a client sends
 * as one either becomes the key's value or leaves everything as it was.
 *
 * A large payload is checked and, but for strings, built before its slot is locked (COMMAND_PREPARES): the slot's other keys wait
 * only for as long as it takes to put it into its place and into the log.
 *
 * Logged as RESTORE key time payload REPLACE ABSTTL, which gives the key its whole state whatever it was before. A replica may be
 * any Redis from 7.0 on or Valkey, so a payload in a newer encoding is converted first, or logged as commands. Where no
 * encoding suits them all (rdb_blob.h), rdb-format decides.
 */
#include "base/alloc.h"
#include "engine/set/maintain/repair.h"
#include "engine/set/object/usage.h"
#include "engine/set/txn/commit.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/set/txn/work_budget.h"
#include "engine/type/common/placeholder.h"
#include "engine/type/common/value_copy.h"
#include "engine/type/stream/stream_part.h"
#include "persistence/rdb/rdb_object.h"
#include "server/cmd/common/args.h"
#include "server/cmd/common/ttl_base.h"
#include "server/conf/config.h"
#include "server/migration/move_open.h"
#include "server/node/node.h"
#include "server/run/command.h"
#include "server/run/element_limit.h"
#include "server/run/execute.h"

#include <stdlib.h>

enum {
    SHORT_ELEMENT_BYTES = 13, /* in a payload; it gives an estimate of the elements before the payload is parsed */
    EFFECT_WORDS = 256,       /* room for what stands around key and payload in the effect */
};

static enum rdb_dialect dialect_of(const struct call *c, const struct obj *o)
{
    if (o->type != OBJ_HASH_TIMED && o->type != OBJ_STREAM) /* no other payload depends on it */
        return RDB_FOR_REDIS;
    return (enum rdb_dialect)config_int(node_config(c->node), "rdb-format");
}

static enum err dump(struct call *c) /* DUMP key */
{
    struct obj *o;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_ANY, &o);

    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    TRY(e);
    TRY(rdb_object_dump(c->txn, o, dialect_of(c, o), c->scratch));
    return reply_bulk(c, buf_slice(c->scratch));
}

struct restore_options {
    bool replace, absolute;
    int64_t idle_s, freq; /* -1: not said */
};

static enum err options_parse(struct call *c, struct restore_options *o)
{
    *o = (struct restore_options){.idle_s = -1, .freq = -1};
    for (size_t i = 4; i < c->argc; i++) {
        if (keyword_is(c->argv[i], "REPLACE")) {
            o->replace = true;
        } else if (keyword_is(c->argv[i], "ABSTTL")) {
            o->absolute = true;
        } else if (keyword_is(c->argv[i], "IDLETIME") && i + 1 < c->argc && o->freq == -1) {
            TRY(arg_i64(c, ++i, &o->idle_s));
            if (o->idle_s < 0)
                return reply_error(c, "ERR Invalid IDLETIME value, must be >= 0");
        } else if (keyword_is(c->argv[i], "FREQ") && i + 1 < c->argc && o->idle_s == -1) {
            TRY(arg_i64(c, ++i, &o->freq));
            if (o->freq < 0 || o->freq > 255)
                return reply_error(c, "ERR Invalid FREQ value, must be >= 0 and <= 255");
        } else {
            return reply_syntax(c);
        }
    }
    return OK;
}

/* The expiry that the third word means; 0: none. */
static enum err expiry_parse(struct call *c, bool absolute, msec_t *out)
{
    int64_t ttl;

    TRY(arg_i64(c, 2, &ttl));
    if (ttl < 0)
        return reply_error(c, "ERR Invalid TTL value, must be >= 0");
    if (ttl != 0 && !absolute && __builtin_add_overflow(ttl, ttl_base(c), &ttl))
        return reply_error(c, "ERR invalid expire time in 'restore' command");
    *out = ttl;
    return OK;
}

/*
 * The most that log_restore writes for a checked payload. A compressed payload may grow a hundredfold when it is logged as commands. The
 * converted payload of a stream is no larger than its commands.
 */
static uint64_t log_bytes(struct slice key, struct slice payload, const struct rdb_payload_sizes *sizes)
{
    uint64_t bytes = 0;

    if (rdb_payload_portability(payload, sizes) == RDB_NEWER_TYPE && rdb_payload_measure(payload, key, &bytes) != OK)
        return UINT32_MAX;
    return bytes + payload.size + frame_limit_effects(3 + PLACEHOLDER_EFFECTS, key.size);
}

static struct element_sizes longest_of(const struct rdb_payload_sizes *sizes)
{
    return (struct element_sizes){.name_bytes = sizes->name_bytes, .value_bytes = sizes->value_bytes};
}

/* ---- Before the slot is locked ---- */

struct restore_prepared {
    struct prepared base;
    struct slice payload; /* which one this is about */
    enum err verified, checked;
    struct rdb_payload_sizes sizes;
    uint64_t log_bytes;
    struct obj *loose;    /* the value; NULL: it is built in place */
};

static void prepared_free(struct prepared *base)
{
    struct restore_prepared *p = (struct restore_prepared *)base;

    txn_loose_free(p->loose);
    free(p);
}

static void build_loose(struct call *c, struct restore_prepared *p, enum obj_type type)
{
    const struct txn_options options = {.now_ms = c->executor->now_ms, .db = c->session->db, .may_wait = true};
    struct txn *t = c->executor->txn;

    if (txn_begin(t, NULL, 0, &options) != OK)
        return;
    p->loose = txn_loose(t, c->argv[1], type);
    if (rdb_payload_apply(t, p->loose, p->payload) != OK) {
        txn_loose_free(p->loose);
        p->loose = NULL;
        err_clear();
    }
    txn_loose_end(t);
    txn_end(t);
}

static enum err restore_prepare(struct call *c)
{
    struct restore_prepared *p;
    struct element_sizes longest;
    enum obj_type type;

    if (c->argv[3].size / SHORT_ELEMENT_BYTES <= WORK_ROWS_MAX) /* even a worker would build it with the slot locked */
        return OK;
    p = xcalloc(1, sizeof *p);
    *p = (struct restore_prepared){.base.free = prepared_free, .payload = c->argv[3]};
    c->executor->prepared = &p->base;
    p->verified = rdb_payload_verify(p->payload);
    p->checked = p->verified == OK ? rdb_payload_check(p->payload, &p->sizes) : ERR_INVALID;
    if (p->checked == OK)
        p->log_bytes = log_bytes(c->argv[1], p->payload, &p->sizes);
    longest = longest_of(&p->sizes);
    if (p->checked == OK && element_limit_allows(c, &longest) && rdb_payload_type(p->payload, &type) == OK &&
        obj_rows(type) != OBJ_ROWS_CHUNKS)
        build_loose(c, p, type);
    if (p->checked == OK)
        txn_effect_room(c->executor->txn, EFFECT_WORDS + c->argv[1].size + p->payload.size);
    err_clear();
    return OK;
}

static struct restore_prepared *prepared_of(const struct call *c)
{
    struct restore_prepared *p = c->executor != NULL ? (struct restore_prepared *)c->executor->prepared : NULL;

    return p != NULL && p->payload.data == c->argv[3].data ? p : NULL;
}

/* ---- RESTORE ---- */

static enum err payload_check(struct call *c, struct rdb_payload_sizes *sizes)
{
    const struct restore_prepared *p = prepared_of(c);
    struct element_sizes longest;
    enum err e;

    *sizes = p != NULL ? p->sizes : (struct rdb_payload_sizes){0};
    if (p == NULL)
        TRY(work_charge(c->txn, WORK_ROW, c->argv[3].size / SHORT_ELEMENT_BYTES));
    if ((p != NULL ? p->verified : rdb_payload_verify(c->argv[3])) != OK)
        return reply_error(c, "ERR DUMP payload version or checksum are wrong");
    e = p != NULL ? p->checked : rdb_payload_check(c->argv[3], sizes);
    if (e == ERR_INVALID && rdb_payload_check(c->argv[3], sizes) == ERR_INVALID) /* for its text, which stands at the beginning */
        return reply_error(c, "ERR Bad data format: key '%.*s': %s", (int)(c->argv[1].size < 128 ? c->argv[1].size : 128),
                           (const char *)c->argv[1].data, err_text());
    longest = longest_of(sizes);
    return e == OK ? element_limit_check(c, &longest) : reply_error(c, "ERR Bad data format");
}

static void log_payload(struct call *c, struct obj *o, struct slice payload)
{
    char text[NUM_TEXT_MAX];

    TXN_EFFECT(c->txn, o, SLICE_LITERAL("RESTORE"), obj_key(o), slice_of(text, num_format_i64(text, o->expire_ms)), payload,
               SLICE_LITERAL("REPLACE"), SLICE_LITERAL("ABSTTL"));
}

static enum err log_commands(struct call *c, struct obj *o)
{
    char text[NUM_TEXT_MAX];

    TXN_EFFECT(c->txn, o, SLICE_LITERAL("DEL"), obj_key(o));
    TRY(value_copy_effects(c->txn, o, o));
    if (o->expire_ms != 0)
        TXN_EFFECT(c->txn, o, SLICE_LITERAL("PEXPIREAT"), obj_key(o), slice_of(text, num_format_i64(text, o->expire_ms)));
    return OK;
}

/* Commands cannot give Redis a pending entry that was deleted, so a stream is logged as a payload in the form of Redis 7.0. */
static enum err log_stream(struct call *c, struct obj *o)
{
    bool has_producers = false;

    buf_clear(c->scratch);
    TRY(rdb_object_dump(c->txn, o, dialect_of(c, o), c->scratch));
    log_payload(c, o, buf_slice(c->scratch));
    TRY(stream_log_beyond_payload(c->txn, o, &has_producers));
    if (has_producers) /* a replica that cannot read this one keeps the stream without them */
        log_payload(c, o, c->argv[3]);
    return OK;
}

static enum err log_restore(struct call *c, struct obj *o, const struct rdb_payload_sizes *sizes)
{
    struct slice payload = c->argv[3];
    enum rdb_portability portability = txn_is_replay(c->txn) ? RDB_PORTABLE : rdb_payload_portability(payload, sizes);

    if (portability == RDB_NEWER_TYPE)
        return o->type == OBJ_STREAM ? log_stream(c, o) : log_commands(c, o);
    if (portability == RDB_NEWER_FOOTER) {
        buf_clear(c->scratch);
        buf_append(c->scratch, payload.data, payload.size - RDB_FOOTER_BYTES);
        rdb_payload_finish(c->scratch, 0);
        payload = buf_slice(c->scratch);
    }
    log_payload(c, o, payload);
    return OK;
}

static enum err restore(struct call *c) /* RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ n] */
{
    struct rdb_payload_sizes sizes;
    struct restore_options options;
    struct restore_prepared *p;
    enum obj_type type;
    struct obj *o = NULL;
    msec_t expire_ms = 0;
    enum err e;

    if (c->txn == NULL)
        return restore_prepare(c);
    TRY(options_parse(c, &options));
    e = txn_write(c->txn, c->argv[1], OBJ_ANY, &o);
    if (e == OK && !options.replace)
        return reply_error(c, "BUSYKEY Target key name already exists.");
    if (e != OK && e != ERR_NOT_FOUND && (e != ERR_CORRUPT || !options.replace))
        return e;
    TRY(expiry_parse(c, options.absolute, &expire_ms));
    TRY(payload_check(c, &sizes));
    TRY(rdb_payload_type(c->argv[3], &type));
    p = prepared_of(c);
    if (!txn_is_replay(c->txn))
        TRY(txn_frame_check(c->txn, p != NULL ? p->log_bytes : log_bytes(c->argv[1], c->argv[3], &sizes)));
    if (e == ERR_CORRUPT)
        o = txn_stand_in(c->txn, c->argv[1]);
    if (expire_ms != 0 && expire_ms <= txn_now(c->txn) && !txn_is_replay(c->txn)) {
        if (o != NULL)
            txn_delete(c->txn, o);
        return reply_ok(c);
    }
    if (o != NULL) {
        txn_event(c->txn, c->argv[1], EVENT_NEW, "new"); /* Redis deletes the old key and creates another one. */
        txn_reset(c->txn, o, type);
    } else {
        o = txn_create(c->txn, c->argv[1], type);
    }
    if (p != NULL && p->loose != NULL)
        txn_adopt(c->txn, o, p->loose);
    else
        TRY(rdb_payload_apply(c->txn, o, c->argv[3]));
    if (expire_ms != 0)
        txn_expire(c->txn, o, expire_ms);
    o->usage = usage_given((uint32_t)(txn_now(c->txn) / 1000), options.idle_s, options.freq);
    TRY(log_restore(c, o, &sizes));
    return reply_ok(c);
}

static enum err restore_asking(struct call *c)
{
    enum err e;

    if (c->txn == NULL || txn_is_replay(c->txn) || !move_open_has_key(node_cluster(c->node), c->argv[1]))
        return restore(c);
    txn_set_cause(c->txn, CAUSE_IMPORT);
    e = restore(c);
    txn_set_cause(c->txn, CAUSE_CLIENT); /* a script may go on after an error */
    return e;
}

static const struct command_binding rows[] = {
    {"dump", dump, ACCESS_ANY},
    {"restore", restore, ACCESS_ANY | COMMAND_PREPARES},
    {"restore-asking", restore_asking, ACCESS_ANY | COMMAND_PREPARES},
};
const struct command_table cmd_dump_table = COMMAND_TABLE(rows);
