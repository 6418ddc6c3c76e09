/*
 * dial.h - when and where this node connects to a peer: at its address, or under the host name that it announces
 * (docs/internals/cluster.md, G7).
 *
 * The core resolves nothing. It passes the name in CLUSTER_CONNECT, and the driver looks it up.
 */
#ifndef CAIRN_CLUSTER_BUS_DIAL_H
#define CAIRN_CLUSTER_BUS_DIAL_H

#include "cluster/bus/bus_state.h"

/* Connects to the node if there is no link to it, and gives up an attempt that hangs. Cron. */
void dial_tick(struct cluster *c, struct node *n);

/* Another node has answered on this outbound link, which is closed here. */
void dial_on_stranger(struct cluster *c, struct link *l, const char *stranger);

/* The right node has answered on this outbound link. */
void dial_on_answer(struct cluster *c, const struct link *l);

#endif
