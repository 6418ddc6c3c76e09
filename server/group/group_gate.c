/*
 * group_gate.c - to the rest of the server, a witness and a node that has not joined are masters without synchronous replication.
 * Only this gate keeps them from acknowledging writes, and from showing their empty databases as the group's data.
 */
#include "server/group/group_gate.h"

#include <string.h>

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

static bool copies_data(const struct command *command)
{
    return is_named(command, "psync") || is_named(command, "sync");
}

enum err group_gate_admit(void *node, const struct gate *g)
{
    struct node *n = node;
    bool is_data_node;

    if (__builtin_expect(group_view_own_term(n) != 0, 1))
        return OK;
    is_data_node = commit_gate_is_on(node_commit_gate(n)) && !node_is_witness(n);
    /* A transaction or a script that has begun runs to its end. The commit gate decides whether its reply leaves. */
    if (is_data_node && (node_is_replica(n) || g->session->in_exec || g->session->in_script || copies_data(g->command)))
        return OK;
    if (!g->command->touches_data && !subscribes(g->command) && !copies_data(g->command))
        return OK;
    if (node_is_witness(n))
        return gate_refuse(g, "MASTERDOWN This node is a witness and holds no data. INFO group names the master");
    return gate_refuse(g, "MASTERDOWN This node is waiting for its group. INFO group says why");
}

enum err group_gate_route(void *cluster_service, const struct gate *g)
{
    return route_must_wait(cluster_service, g) ? ERR_BUSY : OK;
}
