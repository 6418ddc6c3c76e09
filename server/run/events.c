/*
 * events.c - keyspace events by command, as Redis names them (engine/set/txn/events.h says how a row becomes events).
 *
 * Not here, because they report by txn_event: LMOVE and its kin, SMOVE (two keys), RENAME, MOVE, LMPOP, ZMPOP (the name depends on
 * words), ZADD INCR, LTRIM (also without a change).
 */
#include "server/run/events.h"

#include <string.h>

#include "server/run/facts.h"

enum { STORES = EVENT_MISSES | EVENT_REPLACES }; /* reads some keys, and makes another anew */

static const struct event_rule rows[] = {
    {"copy", EVENT_GENERIC, "copy_to", EVENT_MISSES},
    {"expire", EVENT_GENERIC, "expire", 0},
    {"expireat", EVENT_GENERIC, "expire", 0},
    {"getdel", EVENT_GENERIC, NULL, EVENT_WRITE_MISSES},
    {"getex", EVENT_GENERIC, "persist", EVENT_OR_EXPIRE | EVENT_WRITE_MISSES},
    {"persist", EVENT_GENERIC, "persist", 0},
    {"pexpire", EVENT_GENERIC, "expire", 0},
    {"pexpireat", EVENT_GENERIC, "expire", 0},
    {"restore", EVENT_GENERIC, "restore", 0},
    {"restore-asking", EVENT_GENERIC, "restore", 0},

    {"append", EVENT_STRING, "append", 0},
    {"bitfield", EVENT_STRING, "setbit", EVENT_MISSES},
    {"bitop", EVENT_STRING, "set", EVENT_MISSES},
    {"decr", EVENT_STRING, "incrby", 0},
    {"decrby", EVENT_STRING, "incrby", 0},
    {"getset", EVENT_STRING, "set", EVENT_WRITE_MISSES},
    {"incr", EVENT_STRING, "incrby", 0},
    {"incrby", EVENT_STRING, "incrby", 0},
    {"incrbyfloat", EVENT_STRING, "incrbyfloat", 0},
    {"msetex", EVENT_STRING, "set", EVENT_EACH | EVENT_AND_EXPIRE},
    {"mset", EVENT_STRING, "set", EVENT_EACH},
    {"msetnx", EVENT_STRING, "set", EVENT_EACH},
    {"pfadd", EVENT_STRING, "pfadd", 0},
    {"pfmerge", EVENT_STRING, "pfadd", EVENT_MISSES},
    {"psetex", EVENT_STRING, "set", EVENT_AND_EXPIRE},
    {"set", EVENT_STRING, "set", EVENT_AND_EXPIRE},
    {"setbit", EVENT_STRING, "setbit", 0},
    {"setex", EVENT_STRING, "set", EVENT_AND_EXPIRE},
    {"setnx", EVENT_STRING, "set", 0},
    {"setrange", EVENT_STRING, "setrange", 0},

    {"blpop", EVENT_LIST, "lpop", EVENT_THEN_DEL},
    {"brpop", EVENT_LIST, "rpop", EVENT_THEN_DEL},
    {"linsert", EVENT_LIST, "linsert", 0},
    {"lpop", EVENT_LIST, "lpop", EVENT_THEN_DEL},
    {"lpush", EVENT_LIST, "lpush", 0},
    {"lpushx", EVENT_LIST, "lpush", 0},
    {"lrem", EVENT_LIST, "lrem", EVENT_THEN_DEL},
    {"lset", EVENT_LIST, "lset", 0},
    {"rpop", EVENT_LIST, "rpop", EVENT_THEN_DEL},
    {"rpush", EVENT_LIST, "rpush", 0},
    {"rpushx", EVENT_LIST, "rpush", 0},
    {"sort", EVENT_LIST, "sortstore", STORES},

    {"hdel", EVENT_HASH, "hdel", EVENT_THEN_DEL},
    {"hincrby", EVENT_HASH, "hincrby", 0},
    {"hincrbyfloat", EVENT_HASH, "hincrbyfloat", 0},
    {"hmset", EVENT_HASH, "hset", 0},
    {"hset", EVENT_HASH, "hset", 0},
    {"hsetnx", EVENT_HASH, "hset", 0},

    {"sadd", EVENT_SET, "sadd", 0},
    {"sdiffstore", EVENT_SET, "sdiffstore", STORES},
    {"sinterstore", EVENT_SET, "sinterstore", STORES},
    {"spop", EVENT_SET, "spop", EVENT_THEN_DEL},
    {"srem", EVENT_SET, "srem", EVENT_THEN_DEL},
    {"sunionstore", EVENT_SET, "sunionstore", STORES},

    {"bzpopmax", EVENT_ZSET, "zpopmax", EVENT_THEN_DEL},
    {"bzpopmin", EVENT_ZSET, "zpopmin", EVENT_THEN_DEL},
    {"geoadd", EVENT_ZSET, "zadd", 0},
    {"georadius", EVENT_ZSET, "georadiusstore", STORES},
    {"georadiusbymember", EVENT_ZSET, "georadiusstore", STORES},
    {"geosearchstore", EVENT_ZSET, "geosearchstore", STORES},
    {"zadd", EVENT_ZSET, "zadd", 0},
    {"zdiffstore", EVENT_ZSET, "zdiffstore", STORES},
    {"zincrby", EVENT_ZSET, "zincr", 0},
    {"zinterstore", EVENT_ZSET, "zinterstore", STORES},
    {"zpopmax", EVENT_ZSET, "zpopmax", EVENT_THEN_DEL},
    {"zpopmin", EVENT_ZSET, "zpopmin", EVENT_THEN_DEL},
    {"zrangestore", EVENT_ZSET, "zrangestore", STORES},
    {"zrem", EVENT_ZSET, "zrem", EVENT_THEN_DEL},
    {"zremrangebylex", EVENT_ZSET, "zremrangebylex", EVENT_THEN_DEL},
    {"zremrangebyrank", EVENT_ZSET, "zremrangebyrank", EVENT_THEN_DEL},
    {"zremrangebyscore", EVENT_ZSET, "zremrangebyscore", EVENT_THEN_DEL},
    {"zunionstore", EVENT_ZSET, "zunionstore", STORES},

    {"xack", EVENT_STREAM, NULL, EVENT_WRITE_MISSES},
    {"xadd", EVENT_STREAM, "xadd", 0},
    {"xautoclaim", EVENT_STREAM, NULL, EVENT_WRITE_MISSES},
    {"xclaim", EVENT_STREAM, NULL, EVENT_WRITE_MISSES},
    {"xdel", EVENT_STREAM, "xdel", 0},
    {"xgroup|create", EVENT_STREAM, "xgroup-create", 0},
    {"xgroup|createconsumer", EVENT_STREAM, "xgroup-createconsumer", 0},
    {"xgroup|delconsumer", EVENT_STREAM, "xgroup-delconsumer", 0},
    {"xgroup|destroy", EVENT_STREAM, "xgroup-destroy", 0},
    {"xgroup|setid", EVENT_STREAM, "xgroup-setid", 0},
    {"xreadgroup", EVENT_STREAM, NULL, EVENT_WRITE_MISSES},
    {"xsetid", EVENT_STREAM, "xsetid", 0},
    {"xtrim", EVENT_STREAM, "xtrim", 0},
};

const struct event_rule *events_rule(const struct command_facts *facts)
{
    static const struct event_rule reads = {.how = EVENT_MISSES}, removes = {0};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (strcmp(rows[i].command, facts->name) == 0)
            return &rows[i];
    if ((facts->flags & FACT_READONLY) == 0 || strncmp(facts->name, "object|", 7) == 0 || strncmp(facts->name, "memory|", 7) == 0)
        return &removes;
    return &reads;
}
