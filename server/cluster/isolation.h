/*
 * isolation.h - keeps the bus and the commands of a node in a rehearsal away from production (docs/internals/regions.md#rehearsal).
 */
#ifndef CAIRN_SERVER_CLUSTER_ISOLATION_H
#define CAIRN_SERVER_CLUSTER_ISOLATION_H

#include "cluster/cluster.h"

struct cluster_service;
struct gate;

/* These carry out an action of the bus, and prepare a received message for the core. Outside a rehearsal they change nothing. */
void isolation_send(struct cluster_service *s, const struct cluster_action *action);
void isolation_receive(struct cluster_service *s, uint8_t *message, size_t size);

/* For node_add_admit, in a rehearsal. */
enum err isolation_gate(void *node, const struct gate *g) WARN_UNUSED;

#endif
