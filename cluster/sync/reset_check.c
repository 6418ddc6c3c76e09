/*
 * reset_check.c - see reset_check.h.
 *
 * (1) Only a node that knows that it has lost data refuses. Any other survivor, also a dropped replica, takes the operator's word.
 * (2) A node that was rolled back looks complete to the operator, so it waits for all nodes that may have data. An answer counts until
 *     this node restarts, because the operator stops the other nodes before a reset.
 * (3) Any other loss is visible, and the reset is how an operator accepts it. It is refused only while a node of the active region is
 *     running and has more data.
 */
#include "cluster/sync/reset_check.h"

#include "cluster/bus/link.h"
#include "cluster/failover/failover_state.h"
#include "cluster/group/contact.h"
#include "cluster/identity/identity_state.h"
#include "cluster/model/action.h"
#include "cluster/sync/sync_shard.h"

/* Expiries and marks make the log of a waiting master longer, but its data no newer. */
static uint64_t own_position(const struct cluster *c)
{
    if (node_is_master(c->myself) && (c->identity->keeps_found || identity_is_behind(c)))
        return identity_found_end(c);
    return c->identity->log_end;
}

/* A replica reports offset 0 until its master has accepted it, but its identity note has the end of its log. */
static uint64_t position_of(const struct node *n)
{
    const struct identity_note *note = &n->identity.note;

    if (note->run != 0 && node_is_master(n))
        return note->own.log_position;
    return note->own.log_position > n->repl_offset ? note->own.log_position : n->repl_offset;
}

/* The record names a replica that has lost its log with another copy id. A group's node that has lost its directory has a new ID. */
static bool has_lost_data(const struct cluster *c)
{
    if (identity_is_behind(c) || c->failover->stepdown.lost)
        return true;
    return !sync_is_member(c) &&
           (sync_record_find(&c->sync->own->record, c->myself->id) != NULL || (cluster_is_group(c) && own_position(c) == 0));
}

static bool is_group_witness(const struct cluster *c, const struct node *n)
{
    const struct contact *k = cluster_is_group(c) ? contact_of(c, n) : NULL;

    return k != NULL && k->address.witness;
}

/* A node that has sent a note, but has not answered yet, has also reported where its log ends. */
static bool is_silent(const struct node *n)
{
    return n->identity.answered_at == 0 && n->identity.note.run == 0;
}

/* A nodes.conf that was rolled back may be older than a replica's attachment. */
static bool may_have_data(const struct cluster *c, const struct node *n)
{
    if (node_is(n, NODE_HANDSHAKE | NODE_NOADDR) || is_group_witness(c, n))
        return false;
    if (!identity_is_behind(c) && (node_is_standby(n) || !link_peer_answers(n)))
        return false;
    return sync_in_shard(c, n) || (c->identity->is_rolled_back && is_silent(n) && n->master == NULL && n->slot_count == 0);
}

/* Of the nodes with more data than this one. An active node wins a tie. */
static const struct node *furthest_node(const struct cluster *c)
{
    const struct node *best = NULL;
    uint64_t position = own_position(c);

    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (may_have_data(c, n) && (position_of(n) > position || (best != NULL && position_of(n) == position && !node_is_standby(n)))) {
            best = n;
            position = position_of(n);
        }
    }
    return best;
}

static const char *name_of(struct cluster *c, const struct node *n)
{
    return action_text(c, "%s:%u", node_host(c, n), node_base_port(c, n));
}

/* A snapshot from before this node joined knows the nodes that are down only by its list. */
static const char *unknown_listed_node(struct cluster *c)
{
    for (size_t i = 0; cluster_is_group(c) && i < c->group->contact_count; i++) {
        const struct contact *k = &c->group->contacts[i];

        if (k->listed && !k->address.witness && k->state == CONTACT_SILENT && k->id[0] == '\0' && contact_node(c, k) == NULL)
            return action_text(c, "%s:%u", k->address.host, k->address.port);
    }
    return NULL;
}

/* Returns its address, or NULL. It is one of the active region if there is any. */
static const char *silent_node(struct cluster *c)
{
    const struct node *found = NULL;

    for (size_t i = 1; i < c->node_count; i++)
        if (may_have_data(c, c->nodes[i]) && is_silent(c->nodes[i]) && (found == NULL || node_is_standby(found)))
            found = c->nodes[i];
    return found != NULL ? name_of(c, found) : unknown_listed_node(c);
}

static const char *refusal(struct cluster *c, const char *node, const char *finding, const char *remedy)
{
    return action_text(c, "ERR this node has lost data, and node %s %s. %s. To give those writes up, send SYNCSET RESET FORCE here", node,
                       finding, remedy);
}

const char *reset_check_refusal(struct cluster *c)
{
    const struct node *furthest;
    const char *silent;

    if (!has_lost_data(c))
        return NULL;
    furthest = furthest_node(c);
    if (furthest != NULL && node_is_standby(furthest))
        return refusal(c, name_of(c, furthest), "of the standby has more data",
                       "To keep it, stop the active region and run cairn-cluster promote");
    if (furthest != NULL)
        return refusal(c, name_of(c, furthest), "has more data",
                       "If that node does not take over, stop this one and send SYNCSET RESET there");
    silent = identity_is_behind(c) ? silent_node(c) : NULL;
    return silent != NULL ? refusal(c, silent, "may have later writes, but has not answered", "Start that node, and try again") : NULL;
}
