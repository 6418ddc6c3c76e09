/*
 * cluster_identity.c - see cluster_identity.h.
 *
 * (1) A node takes the identity with the first note that has one, before it reads any gossip of that message. So a new node that meets two
 *     clusters belongs to only one of them, and introduces no member of one to the other.
 * (2) Nodes that share slots never split. If they have drawn two identities, as both sides of a partition can, the lower one prevails.
 * (3) Only a PING, PONG or MEET has a note, and the first one to a new peer has none. So the last note of a node decides for these too.
 * (4) A node that has been reset may be founding another cluster, which has no identity yet. Its slots and its gossip do not count here.
 * (5) Regions that were apart may each have drawn an identity. The nodes that give way drop theirs, and take that of the new generation.
 */
#include "cluster/identity/cluster_identity.h"

#include "cluster/bus/message.h"
#include "cluster/model/action.h"
#include "cluster/model/slots.h"
#include "cluster/region/region.h"

static void set_identity(struct cluster *c, uint64_t identity)
{
    if (identity != c->identity->cluster)
        cluster_changed_heard(c);
    c->identity->cluster = identity;
}

static bool has_peer(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (!node_is(c->nodes[i], NODE_HANDSHAKE))
            return true;
    return false;
}

/* A lone master shows none, so that it can join another cluster. It keeps its identity, because a node that it has forgotten may return. */
uint64_t cluster_identity_get(const struct cluster *c)
{
    return !has_peer(c) || (c->identity->has_freed_slots && c->assigned_count < SLOTS) ? 0 : c->identity->cluster;
}

static bool differs(const struct cluster *c, uint64_t own, const struct identity_note *note)
{
    return own != 0 && note->cluster != 0 && own != note->cluster && !identity_has_bug(c, IDENTITY_BUG_CLUSTERS_MERGE);
}

bool cluster_identity_conflicts(const struct cluster *c, const struct identity_note *note)
{
    return differs(c, cluster_identity_get(c), note);
}

static bool has_same_shard(const struct node *n, const struct identity_note *note)
{
    return note->shard_id != NULL && strcmp(note->shard_id, n->shard_id) == 0;
}

/* Invariant 2. A node that has been reset may still have slots in this node's map, but it has a new shard ID and knows no former peer. */
static bool shares_slots(const struct cluster *c, const struct node *n, const struct identity_note *note)
{
    return identity_knows_me(c, note) && node_is_voter(n->master != NULL ? n->master : n) && has_same_shard(n, note);
}

/* A master counts as failing at once, because clients that are sent there would write into the other cluster. */
static void mark_foreign(struct cluster *c, struct node *n)
{
    action_log(c, LOG_WARNING,
               "Ignoring node %s at %s:%u while its cluster identity differs. If it has joined another cluster, remove it from this one",
               n->id, node_host(c, n), n->port);
    n->identity.cluster = PEER_CLUSTER_OTHER;
    if (node_is_voter(n))
        n->ping_sent = n->data_received = c->now - c->config.node_timeout_ms;
}

/* Only an answer at the node's address marks it, because another process may have its ID. Freeing slots does not lift the mark. */
static bool is_foreign(struct cluster *c, const struct link *l, struct node *n, const struct identity_note *note)
{
    const bool is_marked = n->identity.cluster == PEER_CLUSTER_OTHER;

    if (!differs(c, is_marked ? c->identity->cluster : cluster_identity_get(c), note) || shares_slots(c, n, note))
        return false;
    if (l == n->out && !is_marked)
        mark_foreign(c, n);
    return true;
}

/* A node of another generation changes nothing here, and must be heard so that one of the two regions gives way. */
bool cluster_identity_takes_message(struct cluster *c, struct link *l, struct node *sender, const struct codec_header *h,
                                    const struct identity_note *note)
{
    if (!region_generations_match(h->generation, c->generation) || !is_foreign(c, l, sender, note))
        return false;
    sender->features |= CODEC_FEATURE_IDENTITY; /* so the next link to it begins with a note */
    if (link_is_inbound(l) && (h->type == CODEC_PING || h->type == CODEC_MEET))
        message_send_ping(c, l, CODEC_PONG);
    return true;
}

static bool prevails(const struct cluster *c, const struct node *sender, const struct codec_header *h, const struct identity_note *note)
{
    if (h->generation < c->generation && !region_generations_match(h->generation, c->generation)) /* invariant 5 */
        return false;
    if (c->identity->cluster == 0 || !has_peer(c))
        return true;
    return node_is_voter(sender) && shares_slots(c, sender, note) && (!node_is_voter(c->myself) || note->cluster < c->identity->cluster);
}

/* Claims are repeated, so they can wait for a note. Other messages may come only once, such as the records before a PONG (rule 9). */
static bool has_claims(const struct codec_header *h)
{
    return h->type == CODEC_PING || h->type == CODEC_PONG || h->type == CODEC_MEET || h->type == CODEC_UPDATE;
}

/* Invariant 4. A node that joins this cluster takes its identity as soon as it knows one member. */
static bool may_be_founding_another(const struct cluster *c, const struct node *n, const struct identity_note *note)
{
    if (node_is_voter(n) && has_same_shard(n, note)) /* it has not been reset, but has forgotten its last peer */
        return false;
    return note->run != 0 && note->cluster == 0 && !identity_knows_me(c, note) && c->identity->cluster != 0 &&
           !identity_has_bug(c, IDENTITY_BUG_CLUSTERS_MERGE);
}

enum trust cluster_identity_trust(struct cluster *c, const struct link *l, struct node *sender, const struct codec_header *h,
                                  const struct identity_note *note)
{
    const bool shows_cluster = note->run != 0 || !l->identity.is_capable;

    if (cluster_is_group(c) || cluster_features(c) == 0)
        return TRUST_ALL;
    if (region_generations_match(h->generation, c->generation) && may_be_founding_another(c, sender, note)) {
        sender->identity.cluster = PEER_CLUSTER_UNKNOWN;
        return slots_are_none(h->slots) || node_is(sender, NODE_HANDSHAKE) ? TRUST_NO_GOSSIP : TRUST_NOTHING;
    }
    if (shows_cluster)
        sender->identity.cluster = PEER_CLUSTER_SAME;
    if (note->cluster != 0 && prevails(c, sender, h, note))
        set_identity(c, note->cluster);
    if (sender->identity.cluster == PEER_CLUSTER_OTHER || (sender->identity.cluster == PEER_CLUSTER_UNKNOWN && has_claims(h)))
        return TRUST_NOTHING;
    return shows_cluster ? TRUST_ALL : TRUST_NO_GOSSIP;
}

void cluster_identity_follow(struct cluster *c, const struct identity_note *note)
{
    if (note->cluster != 0 && identity_knows_me(c, note))
        set_identity(c, note->cluster);
}

/* The working Cairn master with the lowest ID draws it, when it has heard every working peer, because any of them may have one. */
static bool may_draw_identity(const struct cluster *c)
{
    if (cluster_is_group(c) || cluster_features(c) == 0 || !c->is_confirmed || !node_is_voter(c->myself) || c->assigned_count < SLOTS)
        return false;
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (node_is(n, NODE_HANDSHAKE | NODE_PFAIL | NODE_FAIL))
            continue;
        if (!identity_has_admitted(c, n) || (node_is_voter(n) && node_has(n, CODEC_FEATURE_IDENTITY) && strcmp(n->id, c->myself->id) < 0))
            return false;
    }
    return has_peer(c);
}

void cluster_identity_tick(struct cluster *c)
{
    c->identity->has_freed_slots &= c->assigned_count < SLOTS;
    if (!has_peer(c) && c->assigned_count < SLOTS) {
        cluster_identity_forget(c);
    } else if (c->identity->cluster == 0 && may_draw_identity(c)) {
        set_identity(c, 1 + rng_below(&c->identity->rng, CLUSTER_IDENTITY_MAX));
        cluster_tell_all(c, 1);
    }
}

void cluster_identity_forget(struct cluster *c)
{
    set_identity(c, 0);
    c->identity->has_freed_slots = false;
}

void cluster_identity_suspend(struct cluster *c)
{
    c->identity->has_freed_slots = c->identity->cluster != 0;
}
