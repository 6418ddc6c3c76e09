/*
 * group_info.h - what a node says about its replica group in INFO group, and about its standby region.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_CLIENT_GROUP_INFO_H
#define CAIRN_TOOLS_SNAPSHOT_CLIENT_GROUP_INFO_H

#include "base/slice.h"
#include "persistence/timeline/standby_nodes.h"

enum { GROUP_INFO_NODES_MAX = 16, GROUP_INFO_ID_SIZE = 41 };

struct group_info_node {
    char host[256], port[8], tls_port[8];
    bool is_master, reachable, in_sync, is_standby;
};

struct group_info {
    bool is_group;
    bool is_master, is_ok;       /* the role of the node that answers, and whether it knows a master that serves */
    char id[GROUP_INFO_ID_SIZE]; /* "": the node has not joined a group */
    char waiting_for[300];
    struct group_info_node nodes[GROUP_INFO_NODES_MAX];
    size_t count;
};

/* Unknown lines are ignored, and long values are cut. */
void group_info_parse(struct slice text, struct group_info *out);

/* Adds the standby nodes of INFO group and INFO standby. */
void group_info_list_standby(struct slice text, struct standby_nodes *out);

#endif
