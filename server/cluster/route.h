/*
 * route.h - the cluster's gate on commands: MOVED, ASK, TRYAGAIN, CROSSSLOT, CLUSTERDOWN, by the published map.
 */
#ifndef CAIRN_SERVER_CLUSTER_ROUTE_H
#define CAIRN_SERVER_CLUSTER_ROUTE_H

#include "server/node/node.h"
#include "server/run/gate.h"

/* A node_gate; context is the struct cluster_service. */
enum err route_gate(void *context, const struct gate *g);

/* Whether this write got past the pause of a planned failover. It must run again and wait there, unless it is a script that has written. */
bool route_must_wait(const struct cluster_service *service, const struct gate *g);

/* How the session is connected: bits of enum announce_client. */
unsigned route_client(const struct session *s);

#endif
