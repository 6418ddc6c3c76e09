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

static const struct {
    const char *name, *text;
} states[] = {
    [ADOPTION_FINAL] = {"final", ""},
    [ADOPTION_PENDING] = {"pending",
                          "This node has heard that the other region was promoted, and serves no clients while it asks its own."},
    [ADOPTION_PROVISIONAL] = {"provisional",
                              "This node follows the other region, but serves no clients until most nodes of its own region do so too. "
                              "Start them, or replace those that are gone for good. If a group has replaced them already, name this node "
                              "in cairn-cluster add."},
    [ADOPTION_DISOWNED] = {"disowned",
                           "This node has followed a promotion of nodes that its own region has removed, and serves nothing. Stop it, "
                           "empty its directory, and bring it back with cairn-cluster add in a group, or replace in a cluster. If the "
                           "promoted region has the clients' data, stop the other nodes of this region instead, and restart this one."},
};

const char *region_adoption_name(enum adoption_state state)
{
    return states[state].name;
}

const char *region_adoption_text(enum adoption_state state)
{
    return states[state].text;
}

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

/*
 * The first replacement for a lost region has no majority there. It is enough that the node has no past in which it could have missed a
 * removal, and that an operator has given it a list with the promoted nodes while it runs.
 */
static bool is_introduced(const struct cluster *c)
{
    return c->region->joined_empty && c->config.group.live_sets > 0 && group_config_size(&c->config.group, region_active(c)).nodes > 0;
}

void provisional_on_generation(struct cluster *c, bool is_vouched)
{
    const bool is_provisional = c->generation > 1 && node_is_standby(c->myself) && !is_vouched && !is_introduced(c);

    set_state(c, is_provisional ? ADOPTION_PROVISIONAL : ADOPTION_FINAL);
    if (is_provisional)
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

void provisional_review(struct cluster *c)
{
    if (c->region->adoption != ADOPTION_PROVISIONAL)
        return;
    if (is_introduced(c) || region_has_followed(c) || region_has_bug(c, REGION_BUG_ADOPTION_FINAL))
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
    action_log(c, LOG_WARNING, "Node %.40s refuses the promotion. %s", sender->id, region_adoption_text(ADOPTION_DISOWNED));
}
