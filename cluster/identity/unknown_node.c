/*
 * unknown_node.c - decides whether a node that is not in the table may complete a handshake (rules 13 to 16).
 */
#include "cluster/identity/unknown_node.h"

#include "cluster/bus/gossip.h"
#include "cluster/bus/handshake.h"
#include "cluster/bus/message.h"
#include "cluster/identity/admission.h"
#include "cluster/identity/clone_signs.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/identity/self_check.h"
#include "cluster/model/action.h"
#include "cluster/region/region.h"
#include "cluster/region/removal.h"

/* A node that was rolled back to before it met the sender meets it again. */
static void meet_again(struct cluster *c, const struct link *l, const struct codec_header *h, const struct identity_note *note)
{
    if (h->type != CODEC_PING || !admission_is_about_me(c, note) || c->is_confirmed || clone_signs_knows_my_clone(c, note))
        return;
    self_check_compare(c, h->sender, note);
    if (c->identity->is_rolled_back && !handshake_forgotten(c, h->sender) && !removal_has(c, h->sender))
        handshake_with_sender(c, l, h);
}

/* The resolution of a collision may give the sender the greatest epoch. That holds for epoch 0 too. */
static bool has_epoch_of_member(const struct cluster *c, const struct codec_header *h)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (node_is_master(c->nodes[i]) && c->nodes[i]->config_epoch == h->config_epoch)
            return true;
    return false;
}

/* Rule 14. Returns a master that would lose slots to the sender, or NULL. Regions have their own rules for a later generation. */
static const struct node *victim_of(const struct cluster *c, const struct codec_header *h)
{
    const bool collides = has_epoch_of_member(c, h);

    if (cluster_is_group(c) || h->master[0] != '\0' || !region_generations_match(h->generation, c->generation))
        return NULL;
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        const struct node *owner = c->owner[slot];

        if (bit_get(h->slots, slot) && owner != NULL && (collides || owner->config_epoch < h->config_epoch))
            return owner;
    }
    return NULL;
}

static bool has_working_node(const struct cluster *c, const struct node *master)
{
    for (size_t i = 0; i < c->node_count; i++)
        if ((c->nodes[i] == master || node_is_active_replica(c->nodes[i], master)) && !node_is(c->nodes[i], NODE_PFAIL | NODE_FAIL))
            return true;
    return false;
}

/* is_invited: this node has sent the MEET. The others ignore the sender while they remember its removal, so two masters could serve. */
static bool refuses_usurper(struct cluster *c, const struct codec_header *h, bool is_invited)
{
    const struct node *victim = node_find(c, h->sender) == NULL ? victim_of(c, h) : NULL;

    if (victim == NULL || (is_invited && !(handshake_forgotten(c, h->sender) && has_working_node(c, victim))))
        return false;
    action_log(c, LOG_WARNING, "Refusing to meet the unknown node %s with port %u, because it would take slots from the master %s",
               h->sender, h->port, victim->id);
    return true;
}

/* A node without slots does not say which slots its cluster has, but it says whether that cluster serves. */
static bool competes_for_slots(const struct cluster *c, const struct codec_header *h)
{
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (bit_get(h->slots, slot) && c->owner[slot] != NULL)
            return true;
    return c->assigned_count == SLOTS && h->state == 0;
}

static bool has_working_peer(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (!node_is(c->nodes[i], NODE_HANDSHAKE | NODE_PFAIL | NODE_FAIL))
            return true;
    return false;
}

/* Rule 16. One side has no identity to show, such as Redis or a cluster that has just been created. */
static bool looks_foreign(const struct cluster *c, const struct codec_header *h, struct slice message)
{
    const enum gossip_company company = gossip_company_of(c, h, message);

    if (cluster_is_group(c) || !region_generations_match(h->generation, c->generation))
        return false;
    if (removal_has(c, h->sender) || (h->master[0] != '\0' && node_find(c, h->master) != NULL)) /* a former member */
        return false;
    if (company == GOSSIP_MEMBERS || !has_working_peer(c) || !competes_for_slots(c, h))
        return false;
    /* Redis names nobody to a stranger if its cluster has two nodes, and sometimes if it has three. */
    return company == GOSSIP_STRANGERS || ((h->features & CODEC_FEATURE_IDENTITY) == 0 && cluster_identity_get(c) != 0 && c->ok);
}

/* A promoted region that still lists this node may have drawn an identity of its own while the regions were apart. */
static bool is_of_promoted_region(const struct cluster *c, const struct codec_header *h, const struct identity_note *note)
{
    return h->generation > 1 && identity_knows_me(c, note) &&
           (node_is_standby(c->myself) || (c->generation != 0 && c->generation < h->generation));
}

/* Rule 15. Gossip would introduce the other masters, whose epochs may be greater than the sender's. */
static bool refuses_other_cluster(struct cluster *c, const struct codec_header *h, const struct identity_note *note, struct slice message)
{
    const bool can_compare = note->cluster != 0 && cluster_identity_get(c) != 0;

    if (node_find(c, h->sender) != NULL || is_of_promoted_region(c, h, note))
        return false;
    if (!(can_compare ? cluster_identity_conflicts(c, note) : looks_foreign(c, h, message)))
        return false;
    action_log(c, LOG_WARNING,
               "Refusing to meet the unknown node %s with port %u, because it belongs to another cluster with the same slots", h->sender,
               h->port);
    return true;
}

/* The answer lets a Cairn node of another cluster refuse in turn. It would otherwise repeat the MEET, until a restart lets one through. */
static bool refuses_meet(struct cluster *c, struct link *l, const struct codec_header *h, const struct identity_note *note,
                         struct slice message)
{
    if (!refuses_other_cluster(c, h, note, message))
        return refuses_usurper(c, h, false);
    if (l->identity.is_capable)
        message_send_ping(c, l, CODEC_PONG);
    return true;
}

static bool refuses_answer(struct cluster *c, const struct link *l, const struct codec_header *h, const struct identity_note *note,
                           struct slice message)
{
    if ((h->type == CODEC_PONG && refuses_other_cluster(c, h, note, message)) || refuses_usurper(c, h, true))
        return true;
    if (node_find(c, h->sender) != NULL || !clone_signs_in_stranger(c, h, note, message))
        return false;
    action_log(c, LOG_WARNING, "Ignoring the unknown node %s at %s:%u, because it belongs to a clone of this cluster", h->sender,
               l->node->ip, h->port);
    return true;
}

bool unknown_node_takes_message(struct cluster *c, struct link *l, const struct codec_header *h, const struct identity_note *note,
                                struct slice message)
{
    if (cluster_features(c) == 0)
        return false;
    if (link_is_inbound(l)) {
        meet_again(c, l, h, note);
        return h->type == CODEC_MEET && refuses_meet(c, l, h, note, message);
    }
    if (!node_is(l->node, NODE_HANDSHAKE) || !refuses_answer(c, l, h, note, message))
        return false;
    handshake_remove_node(c, l->node);
    return true;
}
