/*
 * group_config.h - the directives of a replica group, as the core takes them (docs/internals/groups.md).
 */
#ifndef CAIRN_CLUSTER_MODEL_GROUP_CONFIG_H
#define CAIRN_CLUSTER_MODEL_GROUP_CONFIG_H

#include <stdint.h>

#include "base/err.h"

/* The sizes of texts include the terminator. */
enum {
    GROUP_NODES_MIN = 3, /* this and the next two apply to each region */
    GROUP_NODES_MAX = 7,
    GROUP_DATA_NODES_MIN = 2,
    GROUP_LIST_MAX = 2 * GROUP_NODES_MAX,
    GROUP_REGION_SIZE = 27,
    GROUP_NAME_SIZE = 65,
    GROUP_HOST_SIZE = 256,
    GROUP_ADDRESS_TEXT_SIZE = GROUP_HOST_SIZE + sizeof "[]:65535",
    GROUP_SETTINGS = 32,
};

/* One word of group-nodes: [REGION/]HOST:PORT[@BUS-PORT]. */
struct group_address {
    char host[GROUP_HOST_SIZE]; /* a name or an IP address, without brackets */
    uint16_t port;              /* the TLS port if tls-cluster is on, and otherwise the plain one */
    uint16_t bus_port;          /* 0: this node's cluster-port if that is set, and otherwise port + 10000 */
    bool witness;               /* it is in group-witnesses */

    char region[GROUP_REGION_SIZE]; /* "" if the list names no regions */
};

/* What each node tells the others about its server. The core compares `databases`, and only carries the rest. */
struct group_server {
    uint32_t databases;
    uint16_t proxy_port, tls_proxy_port, sentinel_port, tls_sentinel_port;
    uint16_t settings[GROUP_SETTINGS]; /* digests of settings that should be the same on all nodes */
};

/* CLUSTER_EVENT_CONFIG may change everything but the name. */
struct group_config {
    char name[GROUP_NAME_SIZE]; /* "": this node is in a cluster, not in a group */
    bool bootstrap;
    unsigned live_sets; /* how often CONFIG SET has given this process a list, even if it was the one that it had */
    unsigned node_count;
    struct group_address nodes[GROUP_LIST_MAX];
    struct group_server server;
};

/* Sets `nodes` from the values of group-nodes and group-witnesses. ERR_INVALID comes with a text that names the directive and the word. */
enum err group_config_parse(const char *nodes, const char *witnesses, struct group_config *config) WARN_UNUSED;

/* In a list that names no regions, all nodes count as being in any region. */
bool group_address_is_in(const struct group_address *address, const char *region);

struct group_size {
    unsigned nodes, data_nodes;
};
struct group_size group_config_size(const struct group_config *config, const char *region);

/* Whether nodes.conf can hold this host. */
bool group_host_valid(const char *host);

/* Writes HOST:PORT, with brackets around an IPv6 address. Returns `out`. */
const char *group_address_text(const struct group_address *address, char out[GROUP_ADDRESS_TEXT_SIZE]);

#endif
