/*
 * port_check.h - a node learns from its peers whether its client port accepts connections (docs/internals/cluster.md, N3).
 *
 * Replication links prove nothing, because a firewall may let established connections through. A check is a CLUSTER_CONNECT to the client
 * port, which is closed as soon as it is up. Requests and results travel in health notes.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_PORT_CHECK_H
#define CAIRN_CLUSTER_FAILOVER_PORT_CHECK_H

#include "cluster/failover/failover_state.h"

void port_check_tick(struct cluster *c);

/* The first note of a new process of n has arrived. That process has never reached this node's port. */
void port_check_on_start(struct cluster *c, struct node *n);

/* A new note from n is in n->health. */
void port_check_on_note(struct cluster *c, struct node *n);
void port_check_fill_note(const struct node *to, struct health_note *note);

/* The outcome of a CLUSTER_CONNECT. It is ignored unless the link belongs to a check. */
void port_check_on_link(struct cluster *c, link_t link, bool up);

/* Ends the check of a node that is being removed. */
void port_check_forget(struct cluster *c, struct node *n);

bool port_check_is_blocked(const struct cluster *c);

/* Asks for a check unless there has been one since that time. Returns false as long as the port may turn out to be blocked. */
bool port_check_confirm(struct cluster *c, msec_t since);

#endif
