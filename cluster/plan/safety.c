/*
 * safety.c - the conditions that several kinds of step have in common.
 */
#include "cluster/plan/plan_priv.h"

#include <inttypes.h>

enum { HEADROOM_DIVISOR = 4, MEGABYTE = 1000 * 1000 };

bool safety_is_ready(struct draft *d, struct draft_node *n)
{
    if (n->has_copy || (n->healthy && n->is->is_witness_only))
        return true;
    if (draft_is_held(d))
        return false;
    if (!n->is->up)
        return draft_hold(d, PLAN_WAIT, n, "Node %s is down.", draft_name(d, n));
    if (n->is->sick)
        return draft_hold(d, PLAN_WAIT, n, "Node %s is loading its data or is unable to serve.", draft_name(d, n));
    if (n->is->failed)
        return draft_hold(d, PLAN_WAIT, n, "Node %s answers, but is still marked as failed.", draft_name(d, n));
    if (n->is->complete)
        return draft_hold(d, PLAN_WAIT, n, "Replica %s is not in sync with its master yet.", draft_name(d, n));
    draft_hold(d, PLAN_WAIT, n, "Replica %s does not have a complete copy yet.", draft_name(d, n));
    d->step->bytes = n->shard != NULL ? n->shard->bytes : 0;
    return false;
}

static bool region_fits(struct draft *d, struct draft_node *n)
{
    const char *own = n->is->region, *other = NULL;
    const size_t named = n->wish->shard_of;

    for (size_t i = 0; i < d->inventory->count; i++) {
        const struct inventory_node *m = &d->inventory->nodes[i];

        if (strcmp(m->region, own) == 0 || (!m->is_member && !d->goal->wishes[i].joins) || (m->region[0] == '\0' && !m->up))
            continue;
        if (own[0] == '\0')
            return draft_hold(d, PLAN_REFUSED, n, "Node %s has no region, but other nodes have one.", draft_name(d, n));
        if (m->region[0] == '\0')
            return draft_hold(d, PLAN_REFUSED, n, "Node %s has a region, but %s:%u has none. First set the directive region on all nodes.",
                              draft_name(d, n), m->host, m->port);
        if (other != NULL && strcmp(m->region, other) != 0)
            return draft_hold(d, PLAN_REFUSED, n, "A cluster has at most two regions, but these nodes name %s, %s and %s.", other,
                              m->region, own);
        if (i == named && d->goal->wishes[i].leaves)
            return draft_hold(d, PLAN_REFUSED, n, "Node %s cannot replace a node of another region.", draft_name(d, n));
        other = m->region;
    }
    return true;
}

bool safety_may_join(struct draft *d, struct draft_node *n)
{
    if (n->is->is_foreign)
        return draft_hold(d, PLAN_REFUSED, n, "Node %s belongs to another cluster.", draft_name(d, n));
    if (n->is->has_keys)
        return draft_hold(d, PLAN_REFUSED, n, "Node %s is not empty.", draft_name(d, n));
    if (!n->is->up)
        return draft_hold(d, d->goal->job == PLAN_JOB_REPAIR ? PLAN_WAIT : PLAN_REFUSED, n, "Node %s cannot be reached.", draft_name(d, n));
    if (d->member_count > INVENTORY_MEMBERS_MAX)
        return draft_hold(d, PLAN_REFUSED, n, "A cluster can have at most %d nodes.", INVENTORY_MEMBERS_MAX);
    return (!d->has_regions || region_fits(d, n)) && (n->healthy || safety_is_ready(d, n));
}

bool safety_has_majority(struct draft *d)
{
    size_t up = 0;

    for (size_t i = 0; i < d->serving_count; i++)
        up += d->shards[i].master->is->up;
    if (2 * up > d->serving_count || d->serving_count == 0)
        return true;
    return draft_hold(d, PLAN_WAIT, NULL, "Only %zu of %zu masters can be reached, which is not a majority.", up, d->serving_count);
}

/* A replica that has just taken over may appear as a master without slots, because it has answered after the slot map was read. */
static bool may_have_copy(const struct draft *d, const struct draft_shard *s)
{
    EACH_NODE (n, d)
        if (n->is->is_member && n->is->up && (n->shard == s || (n->shard == NULL && (n->is->has_keys || n->is->members.count > 0))))
            return true;
    return false;
}

bool safety_masters_are_up(struct draft *d)
{
    for (size_t i = 0; i < d->serving_count; i++) {
        struct draft_node *master = d->shards[i].master;
        bool is_final = master->is->failed && d->goal->job != PLAN_JOB_REPAIR;

        if (!master->is->up && !may_have_copy(d, &d->shards[i]))
            return draft_hold(d, is_final ? PLAN_REFUSED : PLAN_WAIT, master,
                              "Master %s is down, and its shard has no other copy. Start one of the shard's nodes, or restore a backup.",
                              draft_name(d, master));
        if (!master->is->up)
            return draft_hold(d, PLAN_WAIT, master, "Master %s is down, and no replica has taken over yet.", draft_name(d, master));
        if (!draft_is_master(master))
            return draft_hold(d, PLAN_WAIT, master, "The nodes do not agree yet on whether %s is a master.", draft_name(d, master));
        if (!safety_is_ready(d, master))
            return false;
    }
    return true;
}

bool safety_no_slots_move(struct draft *d)
{
    EACH_NODE (n, d)
        if (n->is->migrating && n->is->up)
            return draft_hold(d, PLAN_WAIT, n, "Slots are still moving to or from %s.", draft_name(d, n));
    return true;
}

static unsigned count_working(const struct draft *d, const struct risk_list *list, const struct draft_node *without)
{
    unsigned count = 0;

    for (unsigned i = 0; i < list->count; i++)
        count += list->nodes[i] != INVENTORY_NONE && list->nodes[i] != without->index && d->topology.nodes[list->nodes[i]].up;
    return count;
}

/* A shard needs its witnesses in order to drop a member, so the loss of a member is judged like that of a witness. */
bool safety_keeps_quorums(struct draft *d, struct draft_node *without)
{
    for (size_t i = 0; i < d->serving_count; i++) {
        struct draft_node *master = d->shards[i].master;
        const struct risk_list *members = &master->is->members, *witnesses = &master->is->witnesses;
        bool is_member = risk_list_has(members, without->index);

        if (is_member && count_working(d, members, without) < master->is->min_copies)
            return draft_hold(d, PLAN_REFUSED, without,
                              "Without %s, the shard of %s would stop, because sync-min-copies is %u. Add a replica or lower that setting.",
                              draft_name(d, without), draft_name(d, master), master->is->min_copies);
        if (witnesses->count > 0 && (is_member || risk_list_has(witnesses, without->index)) &&
            2 * count_working(d, witnesses, without) <= witnesses->count)
            return draft_hold(d, PLAN_WAIT, master, "Without %s, the shard of %s would not have a majority of its %u witnesses.",
                              draft_name(d, without), draft_name(d, master), witnesses->count);
    }
    return true;
}

/* Compaction needs space beside the data. */
static uint64_t with_headroom(uint64_t bytes)
{
    return bytes + bytes / HEADROOM_DIVISOR;
}

bool safety_fits(const struct draft_node *n, uint64_t bytes)
{
    return with_headroom(bytes) <= n->is->disk_free_bytes;
}

bool safety_has_space(struct draft *d, struct draft_node *n, uint64_t bytes)
{
    return safety_fits(n, bytes) ||
           draft_hold(d, PLAN_REFUSED, n, "Node %s needs %" PRIu64 " MB of free disk space, and has %" PRIu64 " MB.", draft_name(d, n),
                      (with_headroom(bytes) + MEGABYTE - 1) / MEGABYTE, n->is->disk_free_bytes / MEGABYTE);
}
