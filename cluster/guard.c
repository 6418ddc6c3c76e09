/*
 * guard.c - what a node checks before it carries out a planner's step.
 *
 * (1) A node gives up its data only as a replica that hears a healthy master and is not about to replace it. A master with data never does,
 *     so any number of planners together leave each shard at least its master.
 * (2) A node is forgotten only if it has no slots, and its shard has a healthy master.
 * (3) A node that knows other nodes meets no other cluster, and a node that is meeting a cluster takes no slots.
 */
#include "cluster/guard.h"

#include "base/num.h"
#include "cluster/bus/bus_state.h"
#include "cluster/failover/failover_state.h"
#include "cluster/model/node.h"
#include "cluster/ownership/ownership_state.h"
#include "cluster/sync/sync_shard.h"

static bool is_well(const struct cluster *c, const struct node *n)
{
    return n != NULL && node_is_master(n) && !node_is(n, NODE_PFAIL | NODE_FAIL | NODE_NOADDR) && node_sickness(n) == 0 &&
           (n == c->myself ? !c->failover->stepdown.lost : n->out != NULL && n->out->connected);
}

static const char *refuse_leaving(const struct cluster *c)
{
    const struct node *me = c->myself, *master = me->master;

    if (node_is_master(me))
        return me->slot_count > 0 || c->ownership->arriving_count > 0 || c->importing_count > 0 ? "this node is a master with slots" : NULL;
    if (master != NULL && master->slot_count == 0 && !cluster_has_keys(c))
        return NULL;
    if (!is_well(c, master))
        return "the master of this node is not healthy";
    if (!c->repl_link_up && !c->failover->changed_shard && cluster_has_keys(c))
        return "this node has data and is not connected to its master";
    if (c->failover->manual.end != 0 || c->sync->term.phase != TERM_NONE)
        return "this node is taking over from its master";
    if (master->slot_count > 0 && sync_is_active(c) && sync_is_member(c) &&
        c->sync->own->record.member_count <= (unsigned)c->config.sync_min_copies)
        return "the in-sync set would be smaller than sync-min-copies";
    return NULL;
}

/* A master stays marked as failed for a while after its return, and a new replica would replace it although it is serving. */
static const char *refuse_replicating(const struct cluster *c, const struct node *master)
{
    if (master != NULL && master == c->myself->master)
        return NULL;
    return master != NULL && node_is(master, NODE_FAIL) ? "the new master is still marked as failed" : refuse_leaving(c);
}

static const char *refuse_forgetting(const struct cluster *c, const struct node *n)
{
    if (n == NULL)
        return NULL;
    if (n->slot_count > 0)
        return "that node has slots";
    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *other = c->nodes[i];

        if (other->slot_count > 0 && (other == n->master || node_same_shard(other, n)) && !is_well(c, other))
            return "that node may have the last copy of a shard whose master is not healthy";
    }
    return NULL;
}

/* An empty node may meet a node that it knows once more, because that node may have forgotten it. */
static const char *refuse_meeting(const struct cluster *c, const struct cluster_command *command)
{
    bool is_known = false;
    uint64_t bus_port;

    for (size_t i = 0; i < c->node_count && command->argc == 3 && num_parse_u64(command->argv[2], &bus_port); i++)
        is_known |= slice_is(command->argv[0], c->nodes[i]->ip) && c->nodes[i]->bus_port == bus_port;
    if ((c->assigned_count > 0 && !is_known) || c->myself->slot_count > 0 || cluster_has_keys(c))
        return "this node has keys or belongs to a cluster with slots";
    return c->node_count > 1 && !is_known ? "this node is already meeting other nodes" : NULL;
}

static const char *refuse_slots(const struct cluster *c)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (node_is(c->nodes[i], NODE_HANDSHAKE))
            return "this node is still meeting other nodes";
    return node_is_master(c->myself) && c->myself->slot_count == 0 && !cluster_has_keys(c) ? NULL : "this node is not an empty master";
}

const char *guard_refusal(const struct cluster *c, const struct guard *guard, const struct cluster_command *command)
{
    const struct node *named = command->argc > 0 ? node_find_slice(c, command->argv[0]) : NULL;

    if (!slice_equal(guard->node_id, slice_str(c->myself->id)))
        return "this node has another ID";
    if (guard->master_id.data != NULL && !slice_is(guard->master_id, c->myself->master != NULL ? c->myself->master->id : "-"))
        return "this node has another master";
    switch (command->type) {
    case CLUSTER_CMD_MEET:
        return refuse_meeting(c, command);
    case CLUSTER_CMD_ADDSLOTSRANGE:
        return refuse_slots(c);
    case CLUSTER_CMD_REPLICATE:
        return refuse_replicating(c, named);
    case CLUSTER_CMD_RESET:
        return refuse_leaving(c);
    case CLUSTER_CMD_FORGET:
        return refuse_forgetting(c, named);
    case CLUSTER_CMD_FAILOVER:
        return command->argc > 0 ? "a forced failover can lose writes" : NULL;
    default:
        return "this subcommand has no guard";
    }
}

uint64_t guard_keys_until_empty(const struct cluster *c)
{
    uint64_t keys = 0;

    if (c->dropping_count == 0 || !node_is_master(c->myself) || c->myself->slot_count > 0)
        return 0;
    for (unsigned s = 0; s < SLOTS; s++) {
        const uint64_t here = cluster_slot_keys(c, (slot_t)s);

        if (here > 0 && !cluster_slot_dropping(c, (slot_t)s))
            return 0;
        keys += here;
    }
    return keys;
}

void guard_print_info(const struct cluster *c, struct buf *out)
{
    const struct sync_record *r = sync_is_active(c) ? &c->sync->own->record : NULL;

    buf_append_format(out, "spreads_masters:%d\r\n", c->config.spread_masters);
    buf_append_format(out, "sync_min_copies:%d\r\nsync_member_ids:", c->config.sync_min_copies);
    for (unsigned i = 0; r != NULL && i < r->member_count; i++)
        buf_append_format(out, "%s%s", i > 0 ? "," : "", r->members[i].node);
    buf_append_str(out, "\r\nsync_witness_ids:");
    for (unsigned i = 0; r != NULL && i < r->witness_count; i++)
        buf_append_format(out, "%s%s", i > 0 ? "," : "", r->witnesses[i]);
    buf_append_str(out, "\r\n");
}
