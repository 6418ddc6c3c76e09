/*
 * sync_role.h - the record outranks the slot map (rule 12): what roles and claims may do to a synchronous shard.
 */
#ifndef CAIRN_CLUSTER_SYNC_ROLE_H
#define CAIRN_CLUSTER_SYNC_ROLE_H

#include "cluster/cluster_priv.h"

/* Whether this node may become a replica of that master without an operator. A synchronous shard outlives its last slot. */
bool sync_role_may_follow(const struct cluster *c, const struct node *master);

/* Whether this replica may leave its shard for a master without replicas. */
bool sync_role_may_migrate(const struct cluster *c);

/* This node is about to become a replica of that master. */
void sync_role_on_follow(struct cluster *c, const struct node *master);

/* Whether the node is another master of this node's synchronous shard. What it claims is never a reason to delete keys. */
bool sync_role_is_rival(const struct cluster *c, const struct node *n);

/*
 * A rival claims this master's slots with a greater epoch. True if they stay here until the witnesses have said whose term it is. Then
 * this node either learns of a newer record and yields to the next claim, or sync_role_assert is called.
 */
bool sync_role_resist(struct cluster *c, uint64_t epoch);

/* A record was stored after a rival had appeared, so the term is still this node's. It takes an epoch above the rival's. */
void sync_role_assert(struct cluster *c);

/* Whether this replica's master has been no member for so long that a newer record would have arrived. Members then replace it. */
bool sync_role_is_usurped(const struct cluster *c);

/* Follows the master of the newest term. After every event. */
void sync_role_run(struct cluster *c);

void sync_role_tick(struct cluster *c);

#endif
