/*
 * sentinel_group.h - the snapshot with which the unit tests and the fuzzer of the Sentinel port begin.
 */
#ifndef CAIRN_TESTS_UNIT_SERVER_SENTINEL_GROUP_H
#define CAIRN_TESTS_UNIT_SERVER_SENTINEL_GROUP_H

#include "server/node/group_view.h"

/* A healthy group "g" on the hosts a, b and c, whose ids are A, B and C. The master is a, and this node is c. */
static inline struct group_view sentinel_group(void)
{
    struct group_view group = {.name = "g", .term = 7, .node_timeout_ms = 2000, .myself = 2, .quorum = 2, .node_count = 3};

    group.has_majority = group.ports_open = true;
    for (unsigned i = 0; i < GROUP_VIEW_NODES_MAX; i++) {
        struct group_view_node *node = &group.nodes[i];

        *node = (struct group_view_node){.listed_port = 10, .port = 10, .tls_port = 11, .sentinel_port = 20, .tls_sentinel_port = 21};
        node->host[0] = (char)('a' + i);
        node->id[0] = (char)('A' + i);
        node->reachable = node->connected = node->member = node->serves = true;
    }
    return group;
}

#endif
