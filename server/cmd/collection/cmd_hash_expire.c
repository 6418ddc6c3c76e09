/*
 * cmd_hash_expire.c - HEXPIRE, HTTL and their kin, HGETEX, HSETEX, HGETDEL.
 *
 * Logged by their result: HPEXPIREAT, HPERSIST, HSETEX with PXAT or HSET for the fields that were changed, HDEL for those whose new time
 * has passed already.
 */
#include "engine/set/txn/frame_limit.h"
#include "engine/type/common/effect_run.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/hash/hash.h"
#include "engine/type/hash/hash_timed.h"
#include "server/cmd/collection/field_options.h"
#include "server/cmd/common/args.h"
#include "server/cmd/common/ttl_base.h"
#include "server/run/registry.h"

/* ---- Effects ---- */

/* verb key [extra] FIELDS n field ... */
static void log_fields(struct call *c, struct obj *o, const char *verb, struct slice extra, const struct buf *fields)
{
    size_t count = fields->size / sizeof(struct slice), at = 0;
    struct slice *words = (struct slice *)(void *)buf_reserve(c->scratch, (count + 5) * sizeof *words);
    char digits[NUM_TEXT_MAX];

    if (count == 0)
        return;
    words[at++] = slice_str(verb);
    words[at++] = obj_key(o);
    if (extra.size > 0)
        words[at++] = extra;
    words[at++] = SLICE_LITERAL("FIELDS");
    words[at++] = slice_of(digits, num_format_i64(digits, (int64_t)count));
    memcpy(words + at, fields->data, fields->size);
    txn_effect(c->txn, o, words, at + count);
}

static void log_removed(struct call *c, struct obj *o, const struct buf *fields)
{
    const struct slice *words = (const struct slice *)(const void *)fields->data;
    struct effect_run run;

    if (fields->size == 0 || obj_count(o) == 0) /* txn_delete logs that */
        return;
    effect_run_begin(&run, c->txn, o, "HDEL");
    for (size_t i = 0; i < fields->size / sizeof *words; i++)
        effect_run_add(&run, words[i]);
    effect_run_end(&run);
}

static void note(struct buf *list, struct slice field)
{
    buf_append(list, &field, sizeof field);
}

/* The end of a command that changed some fields and removed others. */
static void finish(struct call *c, struct obj *o, const char *event, const struct buf *changed, const struct buf *removed)
{
    if (obj_count(o) == 0)
        txn_delete(c->txn, o);
    if (removed->size > 0)
        event = "hdel";
    if (changed->size > 0 || removed->size > 0)
        txn_event(c->txn, c->argv[1], EVENT_HASH, event);
}

/* ---- HEXPIRE ---- */

static bool holds(unsigned conditions, msec_t now, msec_t new)
{
    unsigned met = now == 0 ? FIELD_IF_NONE | FIELD_IF_LESS : FIELD_IF_SOME;

    if (now != 0 && new != now)
        met |= new > now ? FIELD_IF_GREATER : FIELD_IF_LESS;
    return (conditions & ~met) == 0;
}

enum { NO_FIELD = -2, NOT_SET = 0, SET = 1, DELETED = 2 }; /* Redis' replies */

struct expiry {
    struct buf changed, removed;
    msec_t expire_ms;
    unsigned conditions;
};

static enum err expire_field(struct call *c, struct obj *o, struct slice field, struct expiry *x, int *result)
{
    struct hash_field f;
    enum err e = hash_field_get(c->txn, o, field, &f);

    *result = NO_FIELD;
    if (e != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    *result = NOT_SET;
    if (!holds(x->conditions, f.expire_ms, x->expire_ms))
        return OK;
    if (x->expire_ms <= txn_now(c->txn) && !txn_is_replay(c->txn)) {
        bool removed;

        *result = DELETED;
        note(&x->removed, field);
        return hash_remove(c->txn, o, field, &removed);
    }
    *result = SET;
    note(&x->changed, field);
    return hash_field_expire(c->txn, o, field, x->expire_ms);
}

/* All fields, so that no look-up waits once something has been changed. */
static enum err look_ahead(struct call *c, struct obj *o, const struct fields *fields, size_t step)
{
    TRY(hash_may_expire(c->txn, o));
    return element_warm(c->txn, o, fields->words, fields->count, step);
}

static enum err hexpire_by(struct call *c, int64_t unit_ms, msec_t base_ms)
{
    struct expiry x = {0};
    struct field_options options;
    char text[NUM_TEXT_MAX];
    struct fields fields;
    struct obj *o = NULL;
    size_t mark = reply_mark(c);
    enum err e = txn_write(c->txn, c->argv[1], OBJ_HASH, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(field_time_parse(c, 2, unit_ms, base_ms, &x.expire_ms));
    TRY(field_options_parse(c, FIELD_HEXPIRE, &options));
    x.conditions = options.conditions;
    fields = options.fields;
    if (o != NULL)
        TRY(look_ahead(c, o, &fields, 1));
    (void)reply_array(c, fields.count);
    e = OK;
    for (size_t i = 0; i < fields.count && e == OK; i++) {
        int result = NO_FIELD;

        if (o != NULL && obj_count(o) > 0)
            e = expire_field(c, o, fields.words[i], &x, &result);
        (void)reply_int(c, result);
    }
    if (o != NULL && e == OK) {
        log_fields(c, o, "HPEXPIREAT", slice_of(text, num_format_i64(text, x.expire_ms)), &x.changed);
        log_removed(c, o, &x.removed);
        finish(c, o, "hexpire", &x.changed, &x.removed);
    }
    buf_free(&x.changed);
    buf_free(&x.removed);
    return e == OK ? OK : reply_take_back(c, mark, e);
}

static enum err hexpire(struct call *c) /* HEXPIRE key seconds [NX|XX|GT|LT] FIELDS numfields field [field ...] */
{
    return hexpire_by(c, 1000, ttl_base(c));
}

static enum err hpexpire(struct call *c) /* HPEXPIRE key milliseconds ... */
{
    return hexpire_by(c, 1, ttl_base(c));
}

static enum err hexpireat(struct call *c) /* HEXPIREAT key unix-time-seconds ... */
{
    return hexpire_by(c, 1000, 0);
}

static enum err hpexpireat(struct call *c) /* HPEXPIREAT key unix-time-milliseconds ... */
{
    return hexpire_by(c, 1, 0);
}

static enum err hpersist(struct call *c) /* HPERSIST key FIELDS numfields field [field ...] */
{
    struct buf changed = {0};
    struct fields fields;
    struct obj *o = NULL;
    size_t mark = reply_mark(c);
    enum err e = txn_write(c->txn, c->argv[1], OBJ_HASH, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(field_list_parse(c, &fields));
    if (o != NULL)
        TRY(element_warm(c->txn, o, fields.words, fields.count, 1));
    (void)reply_array(c, fields.count);
    e = OK;
    for (size_t i = 0; i < fields.count && e == OK; i++) {
        struct hash_field f = {0};
        enum err found = o != NULL ? hash_field_get(c->txn, o, fields.words[i], &f) : ERR_NOT_FOUND;

        if (found != OK && found != ERR_NOT_FOUND) {
            e = found;
        } else if (found == OK && f.expire_ms != 0) {
            note(&changed, fields.words[i]);
            e = hash_field_expire(c->txn, o, fields.words[i], 0);
        }
        (void)reply_int(c, found != OK ? -2 : f.expire_ms != 0 ? 1 : -1);
    }
    if (changed.size > 0) {
        log_fields(c, o, "HPERSIST", (struct slice){0}, &changed);
        txn_event(c->txn, c->argv[1], EVENT_HASH, "hpersist");
    }
    buf_free(&changed);
    return e == OK ? OK : reply_take_back(c, mark, e);
}

/* ---- HTTL ---- */

static enum err times(struct call *c, int64_t unit_ms, msec_t base_ms)
{
    struct fields fields;
    struct obj *o = NULL;
    size_t mark = reply_mark(c);
    enum err e = txn_read(c->txn, c->argv[1], OBJ_HASH, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(field_list_parse(c, &fields));
    (void)reply_array(c, fields.count);
    for (size_t i = 0; i < fields.count; i++) {
        struct hash_field f = {0};

        e = o != NULL ? hash_field_get(c->txn, o, fields.words[i], &f) : ERR_NOT_FOUND;
        if (e != OK && e != ERR_NOT_FOUND)
            return reply_take_back(c, mark, e);
        (void)reply_int(c, e != OK ? -2 : f.expire_ms == 0 ? -1 : (f.expire_ms - base_ms + unit_ms - 1) / unit_ms);
    }
    return OK;
}

static enum err httl(struct call *c) /* HTTL key FIELDS numfields field [field ...] */
{
    return times(c, 1000, ttl_base(c));
}

static enum err hpttl(struct call *c) /* HPTTL key FIELDS ... */
{
    return times(c, 1, ttl_base(c));
}

static enum err hexpiretime(struct call *c) /* HEXPIRETIME key FIELDS ... */
{
    return times(c, 1000, 0);
}

static enum err hpexpiretime(struct call *c) /* HPEXPIRETIME key FIELDS ... */
{
    return times(c, 1, 0);
}

/* ---- HGETEX, HGETDEL ---- */

static enum err reply_field(struct call *c, struct obj *o, struct slice field, bool *found)
{
    struct slice value;
    enum err e = o != NULL && obj_count(o) > 0 ? hash_get(c->txn, o, field, &value) : ERR_NOT_FOUND;

    *found = e == OK;
    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    TRY(e);
    return reply_bulk(c, value);
}

static enum err hgetdel(struct call *c) /* HGETDEL key FIELDS numfields field [field ...] */
{
    struct buf removed = {0};
    struct fields fields;
    struct obj *o = NULL;
    size_t mark = reply_mark(c);
    enum err e = txn_write(c->txn, c->argv[1], OBJ_HASH, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(field_list_parse(c, &fields));
    if (o != NULL)
        TRY(element_warm(c->txn, o, fields.words, fields.count, 1));
    (void)reply_array(c, fields.count);
    e = OK;
    for (size_t i = 0; i < fields.count && e == OK; i++) {
        bool found, gone;

        e = reply_field(c, o, fields.words[i], &found);
        if (e == OK && found) {
            note(&removed, fields.words[i]);
            e = hash_remove(c->txn, o, fields.words[i], &gone);
        }
    }
    if (removed.size > 0 && e == OK) {
        log_removed(c, o, &removed);
        finish(c, o, "hdel", &removed, &removed);
    }
    buf_free(&removed);
    return e == OK ? OK : reply_take_back(c, mark, e);
}

static enum err hgetex(struct call *c) /* HGETEX key [EX s|PX ms|EXAT s|PXAT ms|PERSIST] FIELDS numfields field [field ...] */
{
    struct expiry x = {0};
    struct field_options options;
    size_t mark = reply_mark(c);
    bool persists;
    char text[NUM_TEXT_MAX];
    struct fields fields;
    struct obj *o = NULL;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_HASH, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(field_options_parse(c, FIELD_HGETEX, &options));
    x.expire_ms = options.expire_ms;
    persists = options.instead;
    fields = options.fields;
    if (o != NULL)
        TRY(x.expire_ms != 0 ? look_ahead(c, o, &fields, 1) : element_warm(c->txn, o, fields.words, fields.count, 1));
    (void)reply_array(c, fields.count);
    e = OK;
    for (size_t i = 0; i < fields.count && e == OK; i++) {
        struct hash_field f;
        bool found;
        int result;

        e = reply_field(c, o, fields.words[i], &found);
        if (e != OK || !found)
            continue;
        if (x.expire_ms != 0) {
            e = expire_field(c, o, fields.words[i], &x, &result);
        } else if (persists && (e = hash_field_get(c->txn, o, fields.words[i], &f)) == OK && f.expire_ms != 0) {
            note(&x.changed, fields.words[i]);
            e = hash_field_expire(c->txn, o, fields.words[i], 0);
        }
    }
    if (o != NULL && e == OK && x.changed.size + x.removed.size > 0) {
        log_fields(c, o, persists ? "HPERSIST" : "HPEXPIREAT",
                   persists ? (struct slice){0} : slice_of(text, num_format_i64(text, x.expire_ms)), &x.changed);
        log_removed(c, o, &x.removed);
        finish(c, o, persists ? "hpersist" : "hexpire", &x.changed, &x.removed);
    }
    buf_free(&x.changed);
    buf_free(&x.removed);
    return e == OK ? OK : reply_take_back(c, mark, e);
}

/* ---- HSETEX ---- */

/* Whether the conditions let the command go on. */
static enum err setting_holds(struct call *c, struct obj *o, const struct field_options *s, bool *holds_)
{
    size_t found = 0;

    for (size_t i = 0; o != NULL && i < s->fields.count && (s->conditions & (FIELD_IF_NONE | FIELD_IF_SOME)) != 0; i++) {
        struct hash_field f;
        enum err e = hash_field_get(c->txn, o, s->fields.words[2 * i], &f);

        if (e != OK && e != ERR_NOT_FOUND)
            return e;
        found += e == OK;
    }
    *holds_ = found == ((s->conditions & FIELD_IF_SOME) != 0 ? s->fields.count : 0) &&
              (s->conditions & (o != NULL ? FIELD_IF_NO_KEY : FIELD_IF_KEY)) == 0;
    return OK;
}

static enum err set_one(struct call *c, struct obj *o, const struct field_options *s, struct slice field, struct slice value)
{
    struct hash_field old = {0};
    bool created;
    enum err e;

    if (s->instead && hash_is_timed(o)) {
        e = hash_field_get(c->txn, o, field, &old);
        if (e != OK && e != ERR_NOT_FOUND)
            return e;
        return hash_field_put(c->txn, o, field, &(struct hash_field){value, old.expire_ms}, &created);
    }
    TRY(hash_set(c->txn, o, field, value, &created));
    return s->expire_ms != 0 ? hash_field_expire(c->txn, o, field, s->expire_ms) : OK;
}

static void log_setting(struct call *c, struct obj *o, const struct field_options *s)
{
    char text[NUM_TEXT_MAX];
    struct effect_run run;

    effect_run_begin(&run, c->txn, o, "HSET");
    for (size_t i = 0; i < s->fields.count; i++) {
        const struct slice *pair = s->fields.words + 2 * i;

        if (s->instead)
            effect_run_whole(&run, (const struct slice[]){SLICE_LITERAL("HSETEX"), obj_key(o), SLICE_LITERAL("KEEPTTL"),
                                                          SLICE_LITERAL("FIELDS"), SLICE_LITERAL("1"), pair[0], pair[1]}, 7);
        else
            effect_run_add2(&run, pair[0], pair[1]);
    }
    for (size_t i = 0; i < s->fields.count && s->expire_ms != 0; i++)
        effect_run_whole(&run, (const struct slice[]){SLICE_LITERAL("HPEXPIREAT"), obj_key(o),
                                                      slice_of(text, num_format_i64(text, s->expire_ms)), SLICE_LITERAL("FIELDS"),
                                                      SLICE_LITERAL("1"), s->fields.words[2 * i]}, 6);
    effect_run_end(&run);
}

/* With an expiry or KEEPTTL, each field has an effect of its own, which repeats the key. */
static enum err log_setting_check(const struct call *c, const struct field_options *s)
{
    uint64_t bytes = frame_limit_effects(s->fields.count + s->fields.count / (EFFECT_RUN_WORDS / 2) + 1, c->argv[1].size);

    if ((s->expire_ms == 0 && !s->instead) || txn_is_replay(c->txn))
        return OK;
    for (size_t i = 0; i < s->fields.count; i++)
        bytes += 2 * s->fields.words[2 * i].size + s->fields.words[2 * i + 1].size;
    return txn_frame_check(c->txn, bytes + frame_limit_effects(bytes / EFFECT_RUN_BYTES, c->argv[1].size));
}

/* The new time has passed: the fields go. */
static enum err set_past(struct call *c, struct obj *o, const struct field_options *s)
{
    struct buf removed = {0};
    enum err e = OK;

    for (size_t i = 0; o != NULL && i < s->fields.count && obj_count(o) > 0 && e == OK; i++) {
        bool gone;

        e = hash_remove(c->txn, o, s->fields.words[2 * i], &gone);
        if (e == OK && gone)
            note(&removed, s->fields.words[2 * i]);
    }
    if (removed.size > 0 && e == OK) {
        log_removed(c, o, &removed);
        finish(c, o, "hdel", &removed, &removed);
    }
    buf_free(&removed);
    return e == OK ? reply_int(c, 1) : e;
}

/* HSETEX key [NX|XX] [FNX|FXX] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL] FIELDS numfields field value [field value ...] */
static enum err hsetex(struct call *c)
{
    struct obj *o = NULL;
    struct field_options s;
    bool go_on;
    enum err e;

    TRY(field_options_parse(c, FIELD_HSETEX, &s));
    e = hash_write(c->txn, c->argv[1], &(struct hash_names){.words = s.fields.words, .count = s.fields.count, .step = 2}, &o);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    if (s.expire_ms != 0)
        TRY(txn_format(c->txn, OBJ_HASH_TIMED));
    if (o != NULL)
        TRY(s.expire_ms != 0 ? look_ahead(c, o, &s.fields, 2) : element_warm(c->txn, o, s.fields.words, s.fields.count, 2));
    TRY(setting_holds(c, o, &s, &go_on));
    if (!go_on)
        return reply_int(c, 0);
    if (s.expire_ms != 0 && s.expire_ms <= txn_now(c->txn) && !txn_is_replay(c->txn))
        return set_past(c, o, &s);
    TRY(log_setting_check(c, &s));
    if (o == NULL)
        o = txn_create(c->txn, c->argv[1], OBJ_HASH);
    else if (s.expire_ms != 0 && o->form == OBJ_BIG) /* it reads, so it comes before the first field is set */
        TRY(hash_make_timed(c->txn, o));
    for (size_t i = 0; i < s.fields.count; i++)
        TRY(set_one(c, o, &s, s.fields.words[2 * i], s.fields.words[2 * i + 1]));
    log_setting(c, o, &s);
    txn_event(c->txn, c->argv[1], EVENT_HASH, "hset");
    if (s.expire_ms != 0)
        txn_event(c->txn, c->argv[1], EVENT_HASH, "hexpire");
    return reply_int(c, 1);
}

static const struct command_binding rows[] = {
    {"hexpire", hexpire, ACCESS_FEW},
    {"hexpireat", hexpireat, ACCESS_FEW},
    {"hexpiretime", hexpiretime, ACCESS_FEW},
    {"hgetdel", hgetdel, ACCESS_FEW},
    {"hgetex", hgetex, ACCESS_FEW},
    {"hpersist", hpersist, ACCESS_FEW},
    {"hpexpire", hpexpire, ACCESS_FEW},
    {"hpexpireat", hpexpireat, ACCESS_FEW},
    {"hpexpiretime", hpexpiretime, ACCESS_FEW},
    {"hpttl", hpttl, ACCESS_FEW},
    {"hsetex", hsetex, ACCESS_FIELDS_VALUES},
    {"httl", httl, ACCESS_FEW},
};
const struct command_table cmd_hash_expire_table = COMMAND_TABLE(rows);
