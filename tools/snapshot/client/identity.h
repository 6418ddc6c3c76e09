/*
 * identity.h - confirms, on a connection itself, that the peer is the node that was meant.
 *
 * An address is not an identity: another node may have got it since the cluster listed it, or since the last connection. The checks use
 * only commands that Redis and Valkey have too.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_CLIENT_IDENTITY_H
#define CAIRN_TOOLS_SNAPSHOT_CLIENT_IDENTITY_H

#include "tools/snapshot/client/nodes.h"

/* Connects to a node of a cluster. It fails if the peer has another ID than node->id. If that is "", any peer is accepted. */
enum err identity_connect(const struct link_options *o, const struct cluster_master *node, struct link **out) WARN_UNUSED;

/*
 * Connects to an address that a redirection has named, and sets node->id for later connections. It fails unless the peer belongs to
 * the cluster of `referrer`, which must have no reply outstanding.
 */
enum err identity_follow(const struct link_options *o, struct link *referrer, struct cluster_master *node, struct link **out) WARN_UNUSED;

/* A server outside a cluster has no node ID. It is known by its process, or after a restart by the history of its data. */
struct server_identity {
    char run_id[MANIFEST_NODE_ID_BYTES + 1], replid[MANIFEST_NODE_ID_BYTES + 1];
};

/* Fails if the peer is not the server that *known describes, and otherwise updates it. A zeroed identity accepts any peer. */
enum err identity_confirm_server(struct link *l, struct server_identity *known) WARN_UNUSED;

#endif
