/*
 * cmd_string.c - the string commands.
 *
 * Effects: a plain SET, INCR, APPEND ... are logged as they came; whatever has a relative time, options, several keys
 * or a float is logged as SET or PEXPIREAT of the result.
 */
#include "engine/set/maintain/repair.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/overwrite.h"
#include "engine/type/string/string.h"
#include "server/cmd/common/args.h"
#include "server/cmd/string/string_options.h"
#include "server/run/command.h"
#include "server/run/interrupted.h"

#include <math.h>

enum {
    OPTIONS_SET = OPTIONS_CONDITION | OPTION_GET | OPTIONS_EXPIRE | OPTION_KEEPTTL,
    OPTIONS_GETEX = OPTIONS_EXPIRE | OPTION_PERSIST,
};

/* ---- Reading ---- */

/* A long string is put together in the reply itself. */
static inline enum err reply_string(struct call *c, struct obj *o)
{
    struct buf *out;
    size_t mark;
    enum err e;

    if (__builtin_expect(o->form == OBJ_PLAIN, 1))
        return reply_bulk(c, obj_value(o));
    mark = reply_mark(c);
    out = reply_bulk_begin(c, string_length(o));
    if (out == NULL)
        return OK;
    e = string_copy_long(c->txn, o, out);
    return e == OK ? reply_bulk_end(c) : reply_take_back(c, mark, e);
}

static enum err get(struct call *c) /* GET key */
{
    struct obj *o;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_STRING, &o);

    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    if (e != OK)
        return e;
    return reply_string(c, o);
}

static enum err mget(struct call *c) /* MGET key [key ...] */
{
    size_t mark = reply_mark(c);

    TRY(reply_array(c, c->argc - 1));
    for (size_t i = 1; i < c->argc; i++) {
        struct obj *o;
        enum err e = txn_read(c->txn, c->argv[i], OBJ_STRING, &o);

        if (e == OK)
            e = reply_string(c, o);
        else if (e == ERR_NOT_FOUND || e == ERR_WRONG_TYPE)
            e = reply_null(c);
        if (e != OK)
            return reply_take_back(c, mark, e);
        txn_release_loaded(c->txn);
    }
    return OK;
}

static enum err string_length_of(struct call *c) /* STRLEN key */
{
    struct obj *o;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_STRING, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    return reply_int(c, e == OK ? (int64_t)string_length(o) : 0);
}

static enum err getrange(struct call *c) /* GETRANGE key start end */
{
    int64_t start, end, length;
    struct slice value = {0};
    struct obj *o;
    enum err e;

    TRY(arg_i64(c, 2, &start));
    TRY(arg_i64(c, 3, &end));
    e = txn_read(c->txn, c->argv[1], OBJ_STRING, &o);
    if (e == ERR_NOT_FOUND)
        return reply_bulk(c, value);
    if (e != OK)
        return e;
    length = (int64_t)string_length(o);
    if (start < 0 && end < 0 && start > end)
        return reply_bulk(c, value);
    if (start < 0)
        start = start + length < 0 ? 0 : start + length;
    if (end < 0)
        end = end + length < 0 ? 0 : end + length;
    if (end >= length)
        end = length - 1;
    if (start > end || length == 0)
        return reply_bulk(c, value);
    TRY(string_range(c->txn, o, (uint64_t)start, (uint64_t)(end - start + 1), c->scratch, &value));
    return reply_bulk(c, value);
}

/* ---- Setting ---- */

static enum err assign(struct call *c, struct obj *found, struct slice value, bool keep_expiry, msec_t expire_ms)
{
    return string_assign(c, found, &(struct string_assignment){c->argv[1], value, keep_expiry, expire_ms});
}

/* Writes the old value as the reply; ERR_WRONG_TYPE if it is no string. */
static enum err reply_old(struct call *c, struct obj *o)
{
    if (o == NULL)
        return reply_null(c);
    if (o->type != OBJ_STRING)
        return ERR_WRONG_TYPE;
    return reply_string(c, o);
}

static enum err set_with_options(struct call *c)
{
    struct string_options options = {0};
    msec_t expire_ms = 0;
    struct obj *o = NULL;
    size_t mark = reply_mark(c);
    bool gets, holds, plain;
    enum err e;

    TRY(string_options_parse(c, 3, OPTIONS_SET, &options));
    if ((options.flags & OPTIONS_EXPIRE) != 0)
        TRY(string_expire_parse(c, options.expire, options.flags, "set", &expire_ms));
    plain = (options.flags & ~OPTIONS_EXPIRE) == 0; /* nothing depends on the old value */
    e = plain ? txn_overwrite(c->txn, c->argv[1], c->argv[2].size, &o) : txn_write(c->txn, c->argv[1], OBJ_ANY, &o);
    if (e == ERR_CORRUPT && plain)
        o = txn_stand_in(c->txn, c->argv[1]);
    else if (e != OK && e != ERR_NOT_FOUND)
        return e;
    holds = o != NULL ? (options.flags & OPTION_NX) == 0 : (options.flags & OPTION_XX) == 0;
    if (holds && (options.flags & OPTIONS_IF) != 0)
        TRY(string_condition(c, o, &options, &holds));
    gets = (options.flags & OPTION_GET) != 0;
    if (gets)
        TRY(reply_old(c, o));
    if (gets && o == NULL)
        txn_event(c->txn, c->argv[1], EVENT_MISS, "keymiss");
    if (!holds)
        return gets ? OK : reply_null(c);
    e = assign(c, o, c->argv[2], (options.flags & OPTION_KEEPTTL) != 0, expire_ms);
    if (e != OK)
        return reply_take_back(c, mark, e);
    return gets ? OK : reply_ok(c);
}

static enum err set(struct call *c) /* SET key value [NX|XX|IFEQ value|...] [GET] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL] */
{
    if (c->argc > 3)
        return set_with_options(c);
    TRY(string_store(c->txn, c->argv[1], c->argv[2], NULL));
    return reply_ok(c);
}

static enum err set_with_time(struct call *c, unsigned flag, const char *name)
{
    struct obj *o = NULL;
    msec_t expire_ms;
    enum err e;

    TRY(string_expire_parse(c, c->argv[2], flag, name, &expire_ms));
    e = txn_overwrite(c->txn, c->argv[1], c->argv[3].size, &o);
    if (e == ERR_CORRUPT)
        o = txn_stand_in(c->txn, c->argv[1]);
    else if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(assign(c, o, c->argv[3], false, expire_ms));
    return reply_ok(c);
}

static enum err setex(struct call *c) /* SETEX key seconds value */
{
    return set_with_time(c, OPTION_EX, "setex");
}

static enum err psetex(struct call *c) /* PSETEX key milliseconds value */
{
    return set_with_time(c, OPTION_PX, "psetex");
}

static enum err setnx(struct call *c) /* SETNX key value */
{
    struct obj *o;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_ANY, &o);

    if (e == OK)
        return reply_int(c, 0);
    if (e != ERR_NOT_FOUND)
        return e;
    TRY(assign(c, NULL, c->argv[2], false, 0));
    return reply_int(c, 1);
}

static enum err getset(struct call *c) /* GETSET key value */
{
    size_t mark = reply_mark(c);
    struct obj *o = NULL;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STRING, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(reply_old(c, o));
    e = assign(c, o, c->argv[2], false, 0);
    return e == OK ? OK : reply_take_back(c, mark, e);
}

static enum err getdel(struct call *c) /* GETDEL key */
{
    struct obj *o;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STRING, &o);

    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    if (e != OK)
        return e;
    TRY(reply_old(c, o));
    txn_delete(c->txn, o);
    return OK;
}

static enum err getex(struct call *c) /* GETEX key [EX s|PX ms|EXAT s|PXAT ms|PERSIST] */
{
    struct string_options options = {0};
    msec_t expire_ms = 0;
    struct obj *o;
    enum err e;

    TRY(string_options_parse(c, 2, OPTIONS_GETEX, &options));
    e = txn_write(c->txn, c->argv[1], OBJ_STRING, &o);
    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    if (e != OK)
        return e;
    if ((options.flags & OPTIONS_EXPIRE) != 0)
        TRY(string_expire_parse(c, options.expire, options.flags, "getex", &expire_ms));
    TRY(reply_old(c, o));
    if (expire_ms != 0 && expire_ms <= txn_now(c->txn) && !txn_is_replay(c->txn)) {
        txn_delete(c->txn, o);
    } else if (expire_ms != 0) {
        char text[NUM_TEXT_MAX];

        txn_expire(c->txn, o, expire_ms);
        TXN_EFFECT(c->txn, o, SLICE_LITERAL("PEXPIREAT"), c->argv[1],
                   slice_of(text, num_format_i64(text, expire_ms)));
    } else if ((options.flags & OPTION_PERSIST) != 0 && o->expire_ms != 0) {
        txn_expire(c->txn, o, 0);
        TXN_EFFECT(c->txn, o, SLICE_LITERAL("PERSIST"), c->argv[1]);
    }
    return OK;
}

/* ---- Several keys ---- */

/* Looks all keys of key-value pairs up, so that a need for the disk or a read error shows before the first change. */
static enum err look_ahead(struct call *c, bool overwrites, bool *any)
{
    *any = false;
    for (size_t i = 1; i < c->argc; i += 2) {
        struct obj *o;
        enum err e;

        if (overwrites && c->argv[i + 1].size <= OBJ_STRING_PLAIN_MAX && !txn_overwrite_reads(c->txn, c->argv[i]))
            continue;
        e = txn_read(c->txn, c->argv[i], OBJ_ANY, &o);
        if (e != OK && e != ERR_NOT_FOUND && (e != ERR_CORRUPT || !overwrites))
            return e;
        *any |= e == OK;
        txn_release_loaded(c->txn);
    }
    return OK;
}

static enum err store_pairs(struct call *c)
{
    for (size_t i = 1; i < c->argc; i += 2) {
        struct obj *o;
        enum err e = string_store(c->txn, c->argv[i], c->argv[i + 1], &o);

        if (e != OK)
            return interrupted_after_keys(c, i / 2, e);
        string_effect_set(c, o, c->argv[i + 1], NULL, 0);
    }
    return OK;
}

static enum err mset(struct call *c) /* MSET key value [key value ...] */
{
    bool any;

    if (c->argc % 2 == 0)
        return reply_arity(c);
    if (c->argc > 3)
        TRY(look_ahead(c, true, &any));
    TRY(store_pairs(c));
    return reply_ok(c);
}

static enum err msetnx(struct call *c) /* MSETNX key value [key value ...] */
{
    bool any;

    if (c->argc % 2 == 0)
        return reply_arity(c);
    TRY(look_ahead(c, false, &any));
    if (any)
        return reply_int(c, 0);
    TRY(store_pairs(c));
    return reply_int(c, 1);
}

/* ---- Numbers ---- */

static enum err increment(struct call *c, int64_t by)
{
    char text[NUM_TEXT_MAX];
    struct obj *o = NULL;
    int64_t value = 0;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STRING, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    if (o != NULL && (o->form == OBJ_BIG || !num_parse_i64(obj_value(o), &value)))
        return ERR_NOT_INTEGER;
    if (__builtin_add_overflow(value, by, &value))
        return ERR_OVERFLOW;
    if (o == NULL)
        o = txn_create(c->txn, c->argv[1], OBJ_STRING);
    TRY(string_set(c->txn, o, slice_of(text, num_format_i64(text, value)), true));
    return reply_int(c, value);
}

static enum err incr(struct call *c) /* INCR key */
{
    return increment(c, 1);
}

static enum err decr(struct call *c) /* DECR key */
{
    return increment(c, -1);
}

static enum err incrby(struct call *c) /* INCRBY key increment */
{
    int64_t by;

    TRY(arg_i64(c, 2, &by));
    return increment(c, by);
}

static enum err decrby(struct call *c) /* DECRBY key decrement */
{
    int64_t by;

    TRY(arg_i64(c, 2, &by));
    if (by == INT64_MIN)
        return reply_error(c, "ERR decrement would overflow");
    return increment(c, -by);
}

static enum err incrbyfloat(struct call *c) /* INCRBYFLOAT key increment */
{
    char text[NUM_LONG_TEXT_MAX];
    long double value = 0, by;
    struct obj *o = NULL;
    struct slice result;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STRING, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    if (o != NULL && (o->form == OBJ_BIG || !num_parse_long_double(obj_value(o), &value)))
        return ERR_NOT_FLOAT;
    if (!num_parse_long_double(c->argv[2], &by))
        return ERR_NOT_FLOAT;
    value += by;
    if (isnan(value) || isinf(value))
        return ERR_NAN;
    result = slice_of(text, num_format_long_double(text, value));
    if (o == NULL)
        o = txn_create(c->txn, c->argv[1], OBJ_STRING);
    TRY(string_set(c->txn, o, result, true));
    string_effect_set(c, o, result, "KEEPTTL", 0);
    return reply_bulk(c, result);
}

/* ---- Edits ---- */

static enum err append(struct call *c) /* APPEND key value */
{
    struct obj *o;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STRING, &o);

    if (e == OK)
        TRY(string_append(c->txn, o, c->argv[2]));
    else if (e == ERR_NOT_FOUND)
        TRY(string_store(c->txn, c->argv[1], c->argv[2], &o));
    else
        return e;
    return reply_int(c, (int64_t)string_length(o));
}

static enum err setrange(struct call *c) /* SETRANGE key offset value */
{
    struct slice bytes = c->argv[3];
    struct obj *o = NULL;
    int64_t at;
    enum err e;

    TRY(arg_i64(c, 2, &at));
    if (at < 0)
        return reply_error(c, "ERR offset is out of range");
    e = txn_write(c->txn, c->argv[1], OBJ_STRING, &o);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    if (bytes.size == 0)
        return reply_int(c, o != NULL ? (int64_t)string_length(o) : 0);
    TRY(string_size_check(c->txn, (uint64_t)at, bytes.size));
    if (o == NULL)
        o = txn_create(c->txn, c->argv[1], OBJ_STRING);
    TRY(string_write(c->txn, o, (uint64_t)at, bytes));
    return reply_int(c, (int64_t)string_length(o));
}

static const struct command_binding rows[] = {
    {"append", append, ACCESS_FEW},
    {"decr", decr, ACCESS_FEW},
    {"decrby", decrby, ACCESS_FEW},
    {"get", get, ACCESS_ANY},
    {"getdel", getdel, ACCESS_ANY},
    {"getex", getex, ACCESS_ANY},
    {"getrange", getrange, ACCESS_ANY},
    {"getset", getset, ACCESS_ANY},
    {"incr", incr, ACCESS_FEW},
    {"incrby", incrby, ACCESS_FEW},
    {"incrbyfloat", incrbyfloat, ACCESS_FEW},
    {"mget", mget, ACCESS_FEW},
    {"mset", mset, ACCESS_OVERWRITE},
    {"msetnx", msetnx, ACCESS_ANY},
    {"psetex", psetex, ACCESS_OVERWRITE},
    {"set", set, ACCESS_OVERWRITE_IF_PLAIN},
    {"setex", setex, ACCESS_OVERWRITE},
    {"setnx", setnx, ACCESS_FEW},
    {"setrange", setrange, ACCESS_ANY},
    {"strlen", string_length_of, ACCESS_FEW},
    {"substr", getrange, ACCESS_ANY},
};

const struct command_table cmd_string_table = COMMAND_TABLE(rows);
