/*
 * unlisted_standby.c - a configuration file that lacks the standby is either old or a removal, and does not say which.
 *
 * (1) A standby that does not answer after the start is removed, once no other node of this region lists it. That is how an operator
 *     removes one by editing the files. Its promotions count in the repository until CONFIG SET confirms that (expected_standby.c).
 * (2) A standby that has answered such a node remains a member, also across restarts, until CONFIG SET gives a node a list.
 * (3) Its promotion then stops this node, but is not adopted. So neither both regions serve, nor does a removed one undo any write.
 * (4) If it falls silent without a promotion, it has been stopped for its removal, or the link is cut. It is then dormant: nothing
 *     reports it as missing, but (3) still applies.
 */
#include "cluster/group/unlisted_standby.h"

#include "cluster/group/contact.h"
#include "cluster/region/adoption.h"
#include "cluster/sync/sync_region.h"
#include "cluster/sync/sync_shard.h"

enum { SILENCE_MS = 3000 }; /* counted while this node reaches its own region, because the network may come up after the server */

static bool list_lacks_standby(const struct cluster *c)
{
    bool has_standby = false;

    if (c->config.group.live_sets > 0 || node_is_standby(c->myself))
        return false;
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (node_is_standby(n) && contact_is_listed(c, n))
            return false;
        has_standby |= node_is_standby(n) && contact_of(c, n) != NULL;
    }
    return has_standby;
}

static bool standby_answers(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (node_is_standby(c->nodes[i]) && contact_leads_to(c, contact_of(c, c->nodes[i]), c->nodes[i]))
            return true;
    return false;
}

/* This region has been promoted with a list that lacked the former active nodes, which is no decision to remove them. */
static bool standby_was_active(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (node_is_standby(c->nodes[i]) && c->nodes[i]->is_unlisted_witness)
            return true;
    return false;
}

/* The flags of the other nodes of this region that answer. */
static unsigned neighbours_flags(const struct cluster *c)
{
    unsigned flags = 0;

    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (!node_is_standby(n) && contact_is_listed(c, n) && contact_leads_to(c, contact_of(c, n), n))
            flags |= contact_of(c, n)->hello.flags;
    }
    return flags;
}

static void set_fate(struct cluster *c, enum standby_fate fate)
{
    if (c->region->standby_fate != fate)
        cluster_changed_durable(c);
    c->region->standby_fate = fate;
}

void unlisted_standby_review(struct cluster *c)
{
    struct region_state *r = c->region;
    msec_t *silent_at = &c->group->standby_silent_at;
    const bool is_lacking = list_lacks_standby(c), answers = standby_answers(c);
    const unsigned neighbours = neighbours_flags(c);

    if (!is_lacking)
        set_fate(c, STANDBY_UNDECIDED);
    else if (r->standby_fate == STANDBY_UNDECIDED && (answers || standby_was_active(c) || (neighbours & HELLO_KEEPS_STANDBY) != 0))
        set_fate(c, STANDBY_KEPT);
    if (!is_lacking || answers || *silent_at == 0 ||
        (r->standby_fate == STANDBY_UNDECIDED && (!c->ok || (neighbours & HELLO_LISTS_STANDBY) != 0)))
        *silent_at = c->now + SILENCE_MS;
    r->standby_is_unlisted = is_lacking && (r->standby_fate != STANDBY_UNDECIDED || c->now < *silent_at);
    r->standby_is_dormant = r->standby_fate == STANDBY_KEPT && c->now >= *silent_at;
}

unsigned unlisted_standby_flags(const struct cluster *c)
{
    return (contact_lists_standby(c) ? HELLO_LISTS_STANDBY : 0) | (c->region->standby_fate != STANDBY_UNDECIDED ? HELLO_KEEPS_STANDBY : 0);
}

bool unlisted_standby_defers(struct cluster *c, const char *sender, const struct sync_record *record)
{
    if (!sync_region_is_ahead(c, record) || !adoption_needs_list(c, sender))
        return false;
    if (!region_awaits_list(c)) {
        set_fate(c, STANDBY_PROMOTED);
        c->state_due = c->group->review_due = true;
        sync_stand_down(c, "the standby has been promoted");
    }
    return true;
}
