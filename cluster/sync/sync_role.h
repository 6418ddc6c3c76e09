/*
 * sync_role.h - the record outranks the slot map (rule 12): what roles and claims may do to a synchronous shard.
 */
#ifndef CAIRN_CLUSTER_SYNC_SYNC_ROLE_H
#define CAIRN_CLUSTER_SYNC_SYNC_ROLE_H

#include "cluster/sync/sync_state.h"

/* Whether this node may become a replica of that master without an operator. A synchronous shard outlives its last slot. */
bool sync_role_may_follow(const struct cluster *c, const struct node *master);

/* Whether this replica may leave its shard for a master without replicas. */
bool sync_role_may_migrate(const struct cluster *c);

/* This node is about to become a replica of that master. */
void sync_role_on_follow(struct cluster *c, struct node *master);

/* Whether the node is another master of this node's synchronous shard. What it claims is never a reason to delete keys. */
bool sync_role_is_rival(const struct cluster *c, const struct node *n);

/*
 * A rival claims this master's slots with a greater epoch. True if they stay here until the witnesses have said whose term it is. Then
 * this node either learns of a newer record and yields to the next claim, or sync_role_assert is called.
 */
bool sync_role_resist(struct cluster *c, uint64_t epoch);

/*
 * Whether an UPDATE must be ignored, because it gives slots of this shard to a node that is known by gossip only. That may be a former
 * master of this shard, which was forgotten here. If it is alive, its own messages will tell. If not, it is resisted like a rival.
 */
bool sync_role_rejects_update(struct cluster *c, const struct node *n, const struct codec_update *update);

/* A record was stored after a rival had appeared, so the term is still this node's. It takes an epoch above the rival's. */
void sync_role_assert(struct cluster *c);

/* Whether this replica's master has been no member for so long that a newer record would have arrived. Members then replace it. */
bool sync_role_is_usurped(const struct cluster *c);

/*
 * Whether most voters have held this replica's master as failed or unknown for as long as two elections take. Members then replace it
 * without votes. No election can be won if the voters have forgotten the master, or never learned that it had become one.
 */
bool sync_role_is_orphaned(const struct cluster *c);

/* Whether this replica may replace its master without an operator. */
bool sync_role_may_take_over(const struct cluster *c);

/*
 * The header of a PING or PONG from a replica, whose shard id is up to date. A replica that still follows a dead master of this shard may
 * be the only node that knows that master's slots and epoch. The master of the term takes the slots, and beats the epoch.
 */
void sync_role_on_replica(struct cluster *c, const struct node *replica, const struct codec_header *h);

/*
 * Whether this header shows that this replica's master has been replaced by `successor`, and counts as that node's claim. The successor
 * may die before it sends one here, and this node would then take over without slots.
 */
bool sync_role_names_successor(const struct cluster *c, const struct node *sender, const struct node *successor,
                               const struct codec_header *h);

/* Follows the master of the newest term. After every event. */
void sync_role_run(struct cluster *c);

void sync_role_tick(struct cluster *c);

#endif
