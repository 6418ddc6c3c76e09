/*
 * provisional.c - a node that has missed the removal of a standby cannot tell the promotion of those nodes from a real one. Its region can.
 *
 *                 a majority of its region is in the same generation
 *     provisional --------------------------------------------------> final
 *          |
 *          +--------------------------------------------------------> disowned
 *                 a node of its region refuses the activation
 *
 * (1) A node serves, redirects and forwards only if its adoption is final. The others still replicate.
 * (2) nodes.conf says whether the adoption is final. A disowned node starts as a provisional one, and is refused again if the reason lasts.
 */
#include "cluster/region/provisional.h"

#include "cluster/bus/message.h"
#include "cluster/group/group_state.h"
#include "cluster/model/action.h"
#include "cluster/region/removal.h"

static void set_state(struct cluster *c, enum adoption_state state)
{
    if (state == c->region->adoption)
        return;
    c->region->adoption = state;
    c->state_due = true;
    if (cluster_is_group(c))
        c->group->review_due = true;
    cluster_changed_durable(c);
}

void provisional_on_generation(struct cluster *c, bool is_vouched)
{
    set_state(c, c->generation > 1 && node_is_standby(c->myself) && !is_vouched ? ADOPTION_PROVISIONAL : ADOPTION_FINAL);
    c->region->sets_at_adoption = c->config.group.live_sets;
    if (c->region->adoption == ADOPTION_PROVISIONAL)
        action_log(c, LOG_NOTICE, "Serving no clients until most nodes of region %s follow the promotion", c->myself->region);
}

/* The table of a group lacks the listed nodes that have never answered. */
static bool region_has_followed(const struct cluster *c)
{
    const unsigned listed = cluster_is_group(c) ? group_config_size(&c->config.group, c->myself->region).nodes : 0;
    unsigned known = 1, followers = 1;

    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (node_is(n, NODE_HANDSHAKE) || !node_is_standby(n))
            continue;
        known++;
        followers += n->generation == c->generation;
    }
    return 2 * followers > (listed > 0 ? listed : known);
}

/* A group's list that an operator has set since is not an old one. Otherwise a lost region could not be replaced node by node. */
void provisional_review(struct cluster *c)
{
    if (c->region->adoption != ADOPTION_PROVISIONAL)
        return;
    if (c->config.group.live_sets != c->region->sets_at_adoption || region_has_followed(c) || region_has_bug(c, REGION_BUG_ADOPTION_FINAL))
        set_state(c, ADOPTION_FINAL);
}

void provisional_send_refusal(struct cluster *c, const char *sender)
{
    const struct node *n = node_find(c, sender);

    if (!node_is_standby(c->myself) && removal_is_member(c, sender) && !node_is_standby(n))
        message_send_region(c, n->out, REGION_MESSAGE_REFUSAL, SLICE_LITERAL(""));
}

void provisional_on_refusal(struct cluster *c, const struct node *sender, const struct codec_header *h)
{
    if (region_is_disowned(c) || !node_is_standby(c->myself) || h->generation == 0 || h->generation >= c->generation ||
        strcmp(h->region, c->myself->region) != 0)
        return;
    set_state(c, ADOPTION_DISOWNED);
    action_log(c, LOG_WARNING, "Node %.40s refuses the promotion. " REGION_DISOWNED_TEXT, sender->id);
}
