/*
 * cmd_proxy.c - PROXY CLIENT, with which a node of a group hands its connection to the master over to a client (server/proxy).
 */
#include "base/num.h"
#include "server/client/peer.h"
#include "server/client/proxied.h"
#include "server/cmd/common/args.h"
#include "server/net/listener.h"
#include "server/node/group_view.h"
#include "server/node/node.h"
#include "server/run/command.h"
#include "server/run/session.h"

static enum err proxy(struct call *c) /* PROXY CLIENT term address [group-id [node-id]] */
{
    struct session *s = c->session;
    char address[64], node_id[GROUP_VIEW_ID_SIZE] = "";
    struct group_view view;
    bool is_loopback;
    uint64_t term;

    if (!slice_is(c->argv[1], "client") || c->argc > 6)
        return reply_syntax(c);
    if (!node_is_group(c->node))
        return reply_error(c, "ERR This instance is not in a replica group");
    if (s->client == NULL || s->replica != NULL || client_is_proxied(s->client))
        return reply_error(c, "ERR PROXY CLIENT needs a new connection to the data port");
    if (!num_parse_u64(c->argv[2], &term))
        return ERR_NOT_INTEGER;
    if (!peer_parse(c->argv[3], address, &is_loopback))
        return reply_error(c, "ERR The client's address must be IP:PORT");
    if (c->argc == 6 && c->argv[5].size != sizeof node_id - 1)
        return reply_error(c, "ERR The node's ID must have %zu characters", sizeof node_id - 1);
    if (c->argc == 6)
        memcpy(node_id, c->argv[5].data, c->argv[5].size);
    group_view_get(c->node, &view);
    if (term == 0 || term != group_view_own_term(c->node) || (c->argc >= 5 && !slice_equal(c->argv[4], slice_str(view.id))))
        return reply_error(c, "TRYAGAIN This node is not the master of that term");
    /* The forwarding node has checked this too, but a witness does not know the master's users. */
    if (!is_loopback && listener_is_protected(c->node))
        return reply_error(c, "%s", LISTENER_DENIED);
    session_reset(s);
    client_set_forwarded(s->client,
                         &(struct client_forwarding){.address = address, .node_id = node_id, .node_timeout_ms = view.node_timeout_ms});
    return reply_ok(c);
}

static const struct command_binding rows[] = {
    {"proxy", proxy, COMMAND_NO_TXN | COMMAND_CONNECTION},
};

const struct command_table cmd_proxy_table = COMMAND_TABLE(rows);
