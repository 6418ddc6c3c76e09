/*
 * role.c - this node's own role. Both changes are durable before they are obeyed or heard of.
 */
#include "cluster/failover/role.h"

#include "cluster/failover/election.h"
#include "cluster/failover/manual.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/arrival.h"
#include "cluster/ownership/claim.h"
#include "cluster/ownership/inherit.h"
#include "cluster/placement/spread.h"
#include "cluster/region/region_state.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/sync_shard.h"

void role_follow(struct cluster *c, struct node *master)
{
    const bool stays_in_shard = node_same_shard(master, c->myself);

    check(master != c->myself && c->replication);
    if (node_is_master(c->myself) && stays_in_shard && !sync_is_active(c)) /* its imports end, and become deletions that are kept below */
        arrival_abandon_all(c);
    sync_role_on_follow(c, master);
    c->failover->changed_shard |= !stays_in_shard;
    if (!stays_in_shard && c->failover->lost_since != 0) {
        c->failover->lost_first = c->failover->lost_since;
        c->failover->lost_last = c->current_epoch;
    }
    manual_reset(c);
    election_cancel(c);
    slots_clear_marks(c);
    claim_forget_all(c, c->myself);
    node_make_replica(c, c->myself, master);
    /* The data set is replaced as a whole, except that a successor goes on with the deletions. This node may take over again first. */
    if (!stays_in_shard || sync_is_active(c)) {
        memset(c->dropping, 0, sizeof c->dropping);
        c->dropping_count = 0;
        memset(c->ownership->left, 0, sizeof c->ownership->left);
    }
    memset(c->lost, 0, sizeof c->lost);
    c->any_lost = false;
    memset(c->ownership->arriving, 0, sizeof c->ownership->arriving);
    c->ownership->arriving_count = 0;
    c->ownership->awaits_heir = c->ownership->suspects_heir = false;
    inherit_forget(c);
    c->repl_whole = c->repl_unconfirmed = c->repl_link_up = false;
    c->repl_heard = c->now;
    c->region->displaced = false;
    spread_on_follow(c);
    c->replicate_due = true;
    c->promote_due = false;
    c->state_due = true;
    c->pong_all = true;
    cluster_tell_all(c, 1);
    cluster_changed_durable(c);
}

void role_promote(struct cluster *c)
{
    if (node_is_master(c->myself))
        return;
    node_make_master(c, c->myself);
    election_cancel(c);
    c->failover->changed_shard = false;
    c->promote_due = true;
    c->replicate_due = false;
    c->state_due = true;
    cluster_changed_durable(c);
}
