/*
 * switchover.h - changes of the master that an operator asks for (rules 14 to 16).
 */
#ifndef CAIRN_CLUSTER_GROUP_SWITCHOVER_H
#define CAIRN_CLUSTER_GROUP_SWITCHOVER_H

#include "cluster/group/group_state.h"

/* The FAILOVER command. Returns NULL for OK, or the error. */
const char *switchover_command(struct cluster *c, const struct group_failover *command);

void switchover_tick(struct cluster *c);

/* Whether a planned failover is under way on this master, whatever its reason. */
bool switchover_is_running(const struct cluster *c);

/* MFSTART has arrived. Returns false if it answers a FAILOVER that has been aborted or has timed out. */
bool switchover_accepts_start(struct cluster *c, const struct node *sender);

/* Returns the error for SYNCSET RESET on this node, or NULL if it may go ahead. */
const char *switchover_refuses_reset(struct cluster *c);

#endif
