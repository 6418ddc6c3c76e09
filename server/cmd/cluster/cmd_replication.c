/*
 * cmd_replication.c - the commands that replicas say, and those by which operators set who replicates whom.
 */
#include <stdio.h>

#include "server/cmd/common/args.h"
#include "server/group/group_service.h"
#include "server/node/node.h"
#include "server/replication/repl.h"
#include "server/run/command.h"

static enum err psync(struct call *c) /* PSYNC replicationid offset [FAILOVER] */
{
    return repl_psync(node_replication(c->node), c);
}

static enum err replconf(struct call *c) /* REPLCONF [option value ...] */
{
    return repl_replconf(node_replication(c->node), c);
}

static enum err role(struct call *c) /* ROLE */
{
    return repl_role(node_replication(c->node), c);
}

static enum err failover(struct call *c) /* FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT ms] */
{
    return node_is_group(c->node) ? group_service_failover(c) : repl_failover(node_replication(c->node), c);
}

static enum err replicaof(struct call *c) /* REPLICAOF host port | NO ONE */
{
    struct repl *r = node_replication(c->node);
    char host[512];
    int64_t port;
    bool already = false;

    if (node_is_cluster(c->node))
        return reply_error(c, "ERR REPLICAOF not allowed in cluster mode.");
    if (node_is_group(c->node))
        return reply_error(c, "ERR REPLICAOF not allowed in a replica group. Use FAILOVER to choose another master.");
    if (slice_is(c->argv[1], "no") && slice_is(c->argv[2], "one")) {
        TRY(repl_become_primary(r));
        return reply_ok(c);
    }
    if (!num_parse_i64(c->argv[2], &port) || port < 0 || port > 65535)
        return reply_error(c, "ERR Invalid master port");
    if (c->argv[1].size >= sizeof host)
        return reply_error(c, "ERR the host name is too long");
    snprintf(host, sizeof host, "%.*s", (int)c->argv[1].size, (const char *)c->argv[1].data);
    TRY(repl_become_replica(r, host, (int)port, &already));
    return reply_status(c, already ? "OK Already connected to specified master" : "OK");
}

static enum err syncset(struct call *c) /* SYNCSET RESET [FORCE] */
{
    const bool force = c->argc == 3 && slice_is(c->argv[2], "force");

    if (!slice_is(c->argv[1], "reset") || (c->argc > 2 && !force))
        return reply_syntax(c);
    TRY(repl_sync_reset(node_replication(c->node), force));
    return reply_ok(c);
}

static const struct command_binding rows[] = {
    {"psync", psync, COMMAND_NO_TXN | COMMAND_ALONE},
    {"sync", psync, COMMAND_NO_TXN | COMMAND_ALONE},
    {"replconf", replconf, COMMAND_NO_TXN | COMMAND_ALONE},
    {"role", role, COMMAND_NO_TXN | COMMAND_ALONE},
    {"failover", failover, COMMAND_NO_TXN | COMMAND_SLOW},
    {"replicaof", replicaof, COMMAND_NO_TXN | COMMAND_SLOW},
    {"slaveof", replicaof, COMMAND_NO_TXN | COMMAND_SLOW},
    {"syncset", syncset, COMMAND_NO_TXN | COMMAND_SLOW},
};

const struct command_table cmd_replication_table = COMMAND_TABLE(rows);
