/*
 * cmd_hash.c - the hash commands. They log themselves, except HINCRBYFLOAT (HSET of the result).
 */
#include <inttypes.h>
#include <math.h>

#include "engine/type/common/element_walk.h"
#include "engine/type/hash/hash.h"
#include "server/cmd/common/args.h"
#include "server/run/command.h"

/* The hash, or NULL in *out when the key is absent. */
static enum err find(struct call *c, struct obj **out)
{
    struct obj *o;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_HASH, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *out = e == OK ? o : NULL;
    return OK;
}

/* ---- Set ---- */

/* The fields of a command that has one in every `step` words after its key. */
static struct hash_names names_of(const struct call *c, size_t step)
{
    return (struct hash_names){.words = c->argv + 2, .count = (c->argc - 2) / step, .step = step};
}

/* The hash of a command whose words after the key are pairs of a field and a value; it is created if the key is absent. */
static enum err find_or_create(struct call *c, struct obj **out)
{
    const struct hash_names names = names_of(c, 2);

    return hash_write_or_create(c->txn, c->argv[1], &names, out);
}

static enum err set_pairs(struct call *c, uint64_t *created)
{
    struct obj *o;

    if (c->argc % 2 != 0)
        return reply_arity(c);
    TRY(find_or_create(c, &o));
    return hash_set_many(c->txn, o, c->argv + 2, (c->argc - 2) / 2, created);
}

static enum err hset(struct call *c) /* HSET key field value [field value ...] */
{
    uint64_t created = 0;

    TRY(set_pairs(c, &created));
    return reply_int(c, (int64_t)created);
}

static enum err hmset(struct call *c) /* HMSET key field value [field value ...] */
{
    uint64_t created;

    TRY(set_pairs(c, &created));
    return reply_ok(c);
}

static enum err hsetnx(struct call *c) /* HSETNX key field value */
{
    struct slice old;
    struct obj *o;
    bool created;
    enum err e;

    TRY(find_or_create(c, &o));
    e = hash_get(c->txn, o, c->argv[2], &old);
    if (e != ERR_NOT_FOUND)
        return e == OK ? reply_int(c, 0) : e;
    TRY(hash_set(c->txn, o, c->argv[2], c->argv[3], &created));
    return reply_int(c, 1);
}

static enum err hincrby(struct call *c) /* HINCRBY key field increment */
{
    struct obj *o;
    int64_t by, result;
    enum err e;

    TRY(arg_i64(c, 3, &by));
    TRY(find_or_create(c, &o));
    e = hash_increment(c->txn, o, c->argv[2], by, &result);
    if (e == ERR_NOT_INTEGER)
        return reply_error(c, "ERR hash value is not an integer");
    TRY(e);
    return reply_int(c, result);
}

static enum err hincrbyfloat(struct call *c) /* HINCRBYFLOAT key field increment */
{
    char text[NUM_LONG_TEXT_MAX];
    long double by;
    struct obj *o;
    size_t size;
    enum err e;

    if (!num_parse_long_double(c->argv[3], &by))
        return ERR_NOT_FLOAT;
    if (isinf(by) || isnan(by))
        return reply_error(c, "ERR value is NaN or Infinity");
    TRY(find_or_create(c, &o));
    e = hash_increment_float(c->txn, o, c->argv[2], by, text, &size);
    if (e == ERR_NOT_FLOAT)
        return reply_error(c, "ERR hash value is not a float");
    TRY(e);
    return reply_bulk(c, slice_of(text, size));
}

static enum err hdel(struct call *c) /* HDEL key field [field ...] */
{
    const struct hash_names names = names_of(c, 1);
    uint64_t removed;
    struct obj *o;
    enum err e = hash_write(c->txn, c->argv[1], &names, &o);

    if (e == ERR_NOT_FOUND)
        return reply_int(c, 0);
    TRY(e);
    TRY(hash_delete(c->txn, o, c->argv + 2, c->argc - 2, &removed));
    return reply_int(c, (int64_t)removed);
}

/* ---- Get ---- */

static enum err hget(struct call *c) /* HGET key field */
{
    struct slice value;
    struct obj *o;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_HASH, &o);

    if (e == OK)
        e = hash_get(c->txn, o, c->argv[2], &value);
    if (e == ERR_NOT_FOUND)
        return reply_null(c);
    TRY(e);
    return reply_bulk(c, value);
}

static enum err hmget(struct call *c) /* HMGET key field [field ...] */
{
    size_t mark = reply_mark(c);
    struct obj *o;

    TRY(find(c, &o));
    TRY(reply_array(c, c->argc - 2));
    for (size_t i = 2; i < c->argc; i++) {
        struct slice value;
        enum err e = o != NULL ? hash_get(c->txn, o, c->argv[i], &value) : ERR_NOT_FOUND;

        if (e == OK)
            (void)reply_bulk(c, value);
        else if (e == ERR_NOT_FOUND)
            (void)reply_null(c);
        else
            return reply_take_back(c, mark, e);
    }
    return OK;
}

static enum err hexists(struct call *c) /* HEXISTS key field */
{
    struct slice value;
    struct obj *o;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_HASH, &o);

    if (e == OK)
        e = hash_get(c->txn, o, c->argv[2], &value);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    return reply_int(c, e == OK);
}

static enum err hstrlen(struct call *c) /* HSTRLEN key field */
{
    struct slice value = {0};
    struct obj *o;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_HASH, &o);

    if (e == OK)
        e = hash_get(c->txn, o, c->argv[2], &value);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    return reply_int(c, e == OK ? (int64_t)value.size : 0);
}

static enum err hlen(struct call *c) /* HLEN key */
{
    struct obj *o;

    TRY(find(c, &o));
    return reply_int(c, o != NULL ? (int64_t)obj_count(o) : 0);
}

/* ---- Everything ---- */

enum part { FIELDS = 1, VALUES = 2 };

static enum err get_all(struct call *c, unsigned parts)
{
    size_t mark = reply_mark(c), at, count = 0;
    struct element_walk w;
    struct obj *o;
    enum err e;

    TRY(find(c, &o));
    if (o == NULL)
        return parts == (FIELDS | VALUES) ? reply_map(c, 0) : reply_array(c, 0);
    TRY(element_walk_begin(c->txn, o, &w));
    at = reply_defer(c);
    while ((e = element_walk_next(&w)) == OK) {
        if (parts & FIELDS)
            (void)reply_bulk(c, w.name);
        if (parts & VALUES)
            (void)reply_bulk(c, w.value);
        count++;
    }
    element_walk_end(&w);
    if (e != ERR_NOT_FOUND)
        return reply_take_back(c, mark, e);
    if (parts == (FIELDS | VALUES))
        reply_defer_map(c, at, count);
    else
        reply_defer_array(c, at, count);
    return OK;
}

static enum err hgetall(struct call *c) /* HGETALL key */
{
    return get_all(c, FIELDS | VALUES);
}

static enum err hkeys(struct call *c) /* HKEYS key */
{
    return get_all(c, FIELDS);
}

static enum err hvals(struct call *c) /* HVALS key */
{
    return get_all(c, VALUES);
}

static const struct command_binding rows[] = {
    {"hset", hset, ACCESS_NAMES_VALUES},
    {"hmset", hmset, ACCESS_NAMES_VALUES},
    {"hsetnx", hsetnx, ACCESS_NAMES_VALUES},
    {"hincrby", hincrby, ACCESS_NAMES_VALUES},
    {"hincrbyfloat", hincrbyfloat, ACCESS_NAMES_VALUES},
    {"hdel", hdel, ACCESS_NAMES},
    {"hget", hget, ACCESS_NAMES},
    {"hmget", hmget, ACCESS_NAMES},
    {"hexists", hexists, ACCESS_NAMES},
    {"hstrlen", hstrlen, ACCESS_NAMES},
    {"hlen", hlen, ACCESS_FEW},
    {"hgetall", hgetall, ACCESS_ANY},
    {"hkeys", hkeys, ACCESS_ANY},
    {"hvals", hvals, ACCESS_ANY},
};
const struct command_table cmd_hash_table = COMMAND_TABLE(rows);
