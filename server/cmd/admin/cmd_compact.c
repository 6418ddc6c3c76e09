/*
 * cmd_compact.c - starts or cancels a compaction. INFO persistence shows its progress.
 */
#include "engine/set/maintain/reclaim.h"
#include "server/node/node.h"
#include "server/run/call.h"
#include "server/run/command.h"

static enum err compact(struct call *c) /* COMPACT [CANCEL] */
{
    struct set *set = node_set(c->node);

    if (c->argc == 1)
        return set_compact_start(set) ? reply_ok(c) : reply_error(c, "ERR A compaction is already in progress");
    if (c->argc > 2 || !slice_is(c->argv[1], "cancel"))
        return reply_syntax(c);
    return set_compact_cancel(set) ? reply_ok(c) : reply_error(c, "ERR No compaction is in progress");
}

static const struct command_binding rows[] = {
    {"compact", compact, COMMAND_NO_TXN | COMMAND_ALONE},
};

const struct command_table cmd_compact_table = COMMAND_TABLE(rows);
