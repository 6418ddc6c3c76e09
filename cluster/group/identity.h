/*
 * identity.h - notices that this node was started on a copy of a running node's directory (rule 10).
 */
#ifndef CAIRN_CLUSTER_GROUP_IDENTITY_H
#define CAIRN_CLUSTER_GROUP_IDENTITY_H

#include "cluster/group/group_state.h"

/* Until the check is over, this node keeps the address in its nodes.conf, and neither stands for a term nor replicates. */
void identity_begin_check(struct cluster *c);

/* Ends the check if that address has answered, or has been silent for too long. */
void identity_review(struct cluster *c);

#endif
