/*
 * guard.h - the conditions of CLUSTER GUARDED, with which a node protects its cluster from a plan that is out of date.
 */
#ifndef CAIRN_CLUSTER_GUARD_H
#define CAIRN_CLUSTER_GUARD_H

#include "cluster/cluster.h"

struct guard {
    struct slice node_id;
    struct slice master_id; /* "-" if the node must be a master; its data is NULL if the role does not matter */
};

/* Returns why the command is not safe on this node now, or NULL. The caller runs the command before the core takes any other step. */
const char *guard_refusal(const struct cluster *c, const struct guard *guard, const struct cluster_command *command);

/* The number of keys that this master is deleting. It is 0 if the node has slots or other keys, and so is not about to be empty. */
uint64_t guard_keys_until_empty(const struct cluster *c);

/* Appends the INFO fields that a planner needs, such as the members and witnesses of this node's in-sync set. */
void guard_print_info(const struct cluster *c, struct buf *out);

#endif
