/*
 * pace.h - how often this node pings each peer (docs/internals/cluster.md, T).
 *
 * In a small cluster the voters ping each other ten times in a node timeout, so that the clock of a failure starts soon after it. That
 * grows with the square of their number. In a large cluster only its replicas watch a master so closely, and they ask the voters to
 * ping it when it falls silent.
 */
#ifndef CAIRN_CLUSTER_BUS_PACE_H
#define CAIRN_CLUSTER_BUS_PACE_H

#include "cluster/bus/bus_state.h"

/* Whether a peer with no PING outstanding should get one at this tick. */
bool pace_is_due(const struct cluster *c, const struct node *n);

/* A replica sends SUSPECT to the voters if its master is late with an answer. Cron. */
void pace_watch_master(struct cluster *c);

/* SUSPECT has come: a voter starts its own clock for the node. It takes nobody's word that the node is silent. */
void pace_on_suspect(struct cluster *c, struct node *n);

/* The peer is, or is about to be, a voter: a voter makes sure that it can count it for its lease (state.c). */
void pace_on_new_voter(struct cluster *c, struct node *n);

#endif
