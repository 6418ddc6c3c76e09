/*
 * cmd_string_if.c - commands of Redis 8.4 and Valkey 9 about strings: DIGEST, DELEX, DELIFEQ, MSETEX.
 */
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/overwrite.h"
#include "engine/set/txn/txn.h"
#include "server/cmd/common/args.h"
#include "server/cmd/string/string_options.h"
#include "server/run/interrupted.h"
#include "server/run/registry.h"

static enum err digest(struct call *c) /* DIGEST key */
{
    char text[STRING_DIGEST_CHARS + 1];
    struct obj *o;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_STRING, &o);

    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    TRY(e);
    TRY(string_digest(c, o, text));
    return reply_bulk_str(c, text);
}

static enum err delete_if(struct call *c, struct obj *o, const struct string_options *options)
{
    bool holds = true;

    if (options->flags != 0)
        TRY(string_condition(c, o, options, &holds));
    if (holds)
        txn_delete(c->txn, o);
    return reply_int(c, holds);
}

static enum err delex(struct call *c) /* DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] */
{
    struct string_options options = {0};
    struct obj *o;
    enum err e;

    if (c->argc != 2 && c->argc != 4)
        return reply_arity(c);
    e = txn_write(c->txn, c->argv[1], OBJ_ANY, &o);
    if (e != OK)
        return e == ERR_NOT_FOUND ? reply_int(c, 0) : e;
    if (c->argc == 4 && o->type != OBJ_STRING)
        return reply_error(c, "ERR Key should be of string type if conditions are specified");
    if (string_options_parse(c, 2, OPTIONS_IF, &options) != OK)
        return reply_error(c, "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    return delete_if(c, o, &options);
}

static enum err delifeq(struct call *c) /* DELIFEQ key value */
{
    const struct string_options options = {.flags = OPTION_IFEQ, .match = c->argv[2]};
    struct obj *o;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_ANY, &o);

    if (e != OK)
        return e == ERR_NOT_FOUND ? reply_int(c, 0) : e;
    return delete_if(c, o, &options);
}

/* Looks all keys up, so that a need for the disk or a read error shows before the first change. */
static enum err count_found(struct call *c, size_t pairs, bool keeps_them, size_t *found)
{
    *found = 0;
    for (size_t i = 0; i < pairs; i++) {
        struct obj *o;
        enum err e = txn_read(c->txn, c->argv[2 + 2 * i], OBJ_ANY, &o);

        if (e != OK && e != ERR_NOT_FOUND)
            return e;
        *found += e == OK;
        if (!keeps_them)
            txn_release_loaded(c->txn);
    }
    return OK;
}

static enum err msetex(struct call *c) /* MSETEX numkeys key value [key value ...] [NX|XX] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL] */
{
    struct string_options options = {0};
    struct string_assignment a = {0};
    int64_t pairs;
    size_t found;

    TRY(arg_at_least(c, 1, 1, "invalid numkeys value", &pairs));
    if ((uint64_t)pairs > (c->argc - 2) / 2)
        return reply_error(c, "ERR wrong number of key-value pairs");
    TRY(string_options_parse(c, 2 + 2 * (size_t)pairs, OPTION_NX | OPTION_XX | OPTIONS_EXPIRE | OPTION_KEEPTTL, &options));
    if ((options.flags & OPTIONS_EXPIRE) != 0)
        TRY(string_expire_parse(c, options.expire, options.flags, "msetex", &a.expire_ms));
    a.keep_expiry = (options.flags & OPTION_KEEPTTL) != 0;
    TRY(count_found(c, (size_t)pairs, a.keep_expiry, &found));
    if (((options.flags & OPTION_NX) != 0 && found > 0) || ((options.flags & OPTION_XX) != 0 && found < (size_t)pairs))
        return reply_int(c, 0);
    for (size_t i = 0; i < (size_t)pairs; i++) {
        struct obj *o = NULL;
        enum err e;

        a.key = c->argv[2 + 2 * i];
        a.value = c->argv[3 + 2 * i];
        e = a.keep_expiry ? txn_write(c->txn, a.key, OBJ_ANY, &o) : txn_overwrite(c->txn, a.key, a.value.size, &o);
        if (e != OK && e != ERR_NOT_FOUND)
            return interrupted_after_keys(c, i, e);
        TRY(string_assign(c, o, &a));
    }
    return reply_int(c, 1);
}

static const struct command_binding rows[] = {
    {"digest", digest, ACCESS_FEW},
    {"delex", delex, ACCESS_FEW},
    {"delifeq", delifeq, ACCESS_FEW},
    {"msetex", msetex, ACCESS_ANY},
};
const struct command_table cmd_string_if_table = COMMAND_TABLE(rows);
