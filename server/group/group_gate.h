/*
 * group_gate.h - which commands a node of a replica group refuses. Both functions are a node_gate (server/node/node.h).
 */
#ifndef CAIRN_SERVER_GROUP_GROUP_GATE_H
#define CAIRN_SERVER_GROUP_GROUP_GATE_H

#include "base/err.h"

struct gate;

/* For node_add_admit, before replication's gate. */
enum err group_gate_admit(void *node, const struct gate *g);

/* For node_set_route. It redirects nothing, and only holds writes during a planned failover. */
enum err group_gate_route(void *cluster_service, const struct gate *g);

#endif
