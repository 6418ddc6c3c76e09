/*
 * waiting.h - tells the operator what the group is waiting for.
 */
#ifndef CAIRN_CLUSTER_GROUP_WAITING_H
#define CAIRN_CLUSTER_GROUP_WAITING_H

#include "cluster/group/group_state.h"

/* Renews group_core.waiting_for, and logs a text that has lasted for a while. */
void waiting_update(struct cluster *c);

#endif
