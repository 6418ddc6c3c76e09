/*
 * layout.h - the nodes of a restored cluster: their addresses, their new ids, and the nodes.conf that each one starts with.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_LAYOUT_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_LAYOUT_H

#include "persistence/timeline/sources.h"

#include <netinet/in.h>

struct layout_node {
    char id[MANIFEST_NODE_ID_BYTES + 1];
    char ip[INET6_ADDRSTRLEN]; /* "": not known */
    int port, bus_port;
};

/* The masters come first, in the order of the sources. Replicas follow, and are dealt to the masters in turn. */
struct layout {
    const struct sources *masters;
    struct layout_node *nodes;
    size_t count;
};

struct layout_options {
    const char *addresses; /* "IP:PORT[@BUS-PORT],..."; NULL: not known, so no node knows another */
    size_t replicas;       /* for each master */
    const char *seed;      /* the ids depend only on this text and the addresses; without addresses they are random */
};

enum err layout_make(const struct sources *masters, const struct layout_options *o, struct layout *out) WARN_UNUSED;
void layout_free(struct layout *l);

/* The folder of a node among those of a whole cluster. */
void layout_folder(const struct layout *l, size_t node, const char *parent, char out[VFS_PATH_MAX]);

void layout_nodes_conf(const struct layout *l, size_t node, struct buf *out);

/* The options of cairn-server that put the node at its address, with a space before each. is_tls: it has tls-cluster yes. */
void layout_server_options(const struct layout *l, size_t node, bool is_tls, struct buf *out);

#endif
