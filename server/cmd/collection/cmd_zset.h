/*
 * cmd_zset.h - the commands on members of a sorted set.
 */
#ifndef CAIRN_SERVER_CMD_COLLECTION_CMD_ZSET_H
#define CAIRN_SERVER_CMD_COLLECTION_CMD_ZSET_H

#include <stddef.h>

#include "base/err.h"
#include "base/slice.h"
#include "server/run/command.h"

struct call;

/* Members to add to the set that argv[1] names. The request ends with them, and each follows the numbers that give its score. */
struct cmd_zset_pairs {
    unsigned conditions; /* enum zset_condition, without ZSET_INCREMENT */
    bool changed;        /* the reply counts changed ones too */
    const struct slice *members;
    size_t step; /* from a member to the next */
    const double *scores;
    size_t count;
};

/* What ZADD does once it has read its words, for other commands that make scores. */
enum err cmd_zset_add(struct call *c, const struct cmd_zset_pairs *pairs) WARN_UNUSED;

#endif
