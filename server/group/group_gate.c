/*
 * group_gate.c - to the rest of the server, a witness and a node that has not joined are masters without synchronous replication.
 * Only this gate keeps them from acknowledging writes, and from showing their empty databases as the group's data.
 */
#include "server/group/group_gate.h"

#include <string.h>

#include "persistence/wal.h"
#include "server/cluster/route.h"
#include "server/node/commit_gate.h"
#include "server/node/group_view.h"
#include "server/run/registry.h"
#include "server/run/session.h"

static bool is_named(const struct command *command, const char *name)
{
    return strcmp(command->name, name) == 0;
}

static bool subscribes(const struct command *command)
{
    return is_named(command, "subscribe") || is_named(command, "psubscribe") || is_named(command, "ssubscribe");
}

/* These commands do not wait for a commit, so they also work on a data node without a term. */
static bool handles_whole_data(const struct gate *g)
{
    static const char *const names[] = {"psync", "sync", "snapshot|begin", "save", "bgsave"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (is_named(g->command, names[i]))
            return true;
    return is_named(g->command, "debug") && g->argc > 1 && slice_is(g->argv[1], "populate");
}

static bool awaits_first_sync(struct node *n)
{
    return commit_gate_mode(node_commit_gate(n)) != COMMIT_REPLICA && wal_tail(node_wal(n)) == 0;
}

static bool may_run(struct node *n, const struct gate *g)
{
    if ((!commit_gate_is_on(node_commit_gate(n)) && !node_is_replica(n)) || node_is_witness(n) || group_view_withholds_data(n))
        return !g->command->touches_data && !subscribes(g->command) && !handles_whole_data(g);
    /* A transaction or a script that has begun runs to its end. The commit gate decides whether its reply leaves. */
    if (g->session->in_exec || g->session->in_script)
        return true;
    if (node_is_replica(n))
        return !g->command->touches_data || !awaits_first_sync(n);
    return (!g->command->touches_data && !subscribes(g->command)) || handles_whole_data(g);
}

enum err group_gate_admit(void *node, const struct gate *g)
{
    struct node *n = node;

    if (__builtin_expect(group_view_own_term(n) != 0, 1) || may_run(n, g))
        return OK;
    if (node_is_witness(n))
        return gate_refuse(g, "MASTERDOWN This node is a witness and holds no data. INFO group names the master");
    return gate_refuse(g, "MASTERDOWN This node is waiting for its group. INFO group says why");
}

enum err group_gate_route(void *cluster_service, const struct gate *g)
{
    return route_must_wait(cluster_service, g) ? ERR_BUSY : OK;
}
