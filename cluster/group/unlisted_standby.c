/*
 * unlisted_standby.c - a configuration file that lacks the standby is either old or a removal, and does not say which.
 *
 * (1) A standby that does not answer after the start is removed. That is how an operator removes one by editing the files.
 * (2) A standby that answers remains a member, until CONFIG SET gives this node a list.
 * (3) Its promotion then stops this node, but is not adopted. So neither both regions serve, nor does a removed one undo any write.
 *     This lasts across restarts.
 * (4) If it falls silent without a promotion, it has been stopped for its removal, or the link is cut. It is then left out of all
 *     reports, as if it had been removed, but (3) still applies until the next start.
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

    if (c->config.group.was_set_live || node_is_standby(c->myself))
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

void unlisted_standby_review(struct cluster *c)
{
    struct group_core *g = c->group;
    struct region_state *r = c->region;
    const bool is_lacking = list_lacks_standby(c), answers = standby_answers(c);

    if (r->awaits_list && !is_lacking) {
        r->awaits_list = false;
        cluster_changed_durable(c);
    }
    g->standby_has_answered = is_lacking && (g->standby_has_answered || answers || r->awaits_list);
    if (!is_lacking || answers || r->awaits_list || g->standby_silent_at == 0 || (!c->ok && !r->standby_is_dormant))
        g->standby_silent_at = c->now + SILENCE_MS;
    r->standby_is_dormant = g->standby_has_answered && c->now >= g->standby_silent_at;
    r->standby_is_unlisted = is_lacking && (g->standby_has_answered || c->now < g->standby_silent_at);
}

bool unlisted_standby_defers(struct cluster *c, const char *sender, const struct sync_record *record)
{
    if (!sync_region_is_ahead(c, record) || !adoption_needs_list(c, sender))
        return false;
    if (!c->region->awaits_list) {
        c->region->awaits_list = c->state_due = c->group->review_due = true;
        cluster_changed_durable(c);
        sync_stand_down(c, "the standby has been promoted");
    }
    return true;
}
