/*
 * clone_signs.c - see clone_signs.h. It changes nothing, and admission.c decides which processes are exempt.
 */
#include "cluster/identity/clone_signs.h"

#include "cluster/bus/gossip.h"
#include "cluster/identity/self_check.h"
#include "cluster/identity/version_leaps.h"
#include "cluster/region/region.h"

/* ---- A known node ---- */

static bool knows_later_state(const struct cluster *c, const struct identity_note *note)
{
    return identity_knows_me(c, note) && self_check_is_contradicted(c, note);
}

bool clone_signs_knows_my_clone(const struct cluster *c, const struct identity_note *note)
{
    return identity_knows_me(c, note) && version_leaps_is_foreign(c, note->remembered.version) &&
           !identity_has_bug(c, IDENTITY_BUG_OWN_STARTS_IGNORED);
}

static bool knows_later_epoch(const struct cluster *c, const struct codec_header *h)
{
    bool is_greatest = true;

    for (size_t i = 0; i < c->node_count; i++)
        is_greatest &= h->config_epoch > c->nodes[i]->config_epoch;
    return is_greatest || h->current_epoch > c->current_epoch;
}

/* Whether the process has gone on from a copy of its node's directory. A mere snapshot is behind in everything that it knows. */
static bool has_diverged(const struct cluster *c, const struct node *n, const struct codec_header *h, const struct identity_note *note)
{
    if (identity_has_bug(c, IDENTITY_BUG_PEER_STARTS_IGNORED))
        return false;
    if (watermark_is_behind(&note->own, &n->identity.highest))
        return knows_later_state(c, note) || knows_later_epoch(c, h);
    return version_leaps_skip(note->leaps, &n->identity.highest);
}

/* Whether this node is in touch with the cluster without n, or may soon be. The others would then tell it where n really is. */
static bool expects_gossip(const struct cluster *c, const struct node *n)
{
    unsigned peers = 0, voters = node_is_voter(c->myself);

    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *other = c->nodes[i];
        const bool is_up = !node_is(other, NODE_PFAIL | NODE_FAIL) || c->now - other->identity.answered_at < c->config.node_timeout_ms;
        const bool answers = other != n && identity_has_admitted(c, other) && is_up;

        peers += answers;
        voters += answers && node_is_voter(other);
    }
    if (c->now - c->identity->began < c->config.node_timeout_ms)
        return true;
    return peers > 0 && (voters >= node_quorum(c) || node_voters(c) == node_is_voter(n)); /* n may be the only master */
}

/*
 * The process has made a leap, as every clone does, and this node knows too little of n to check it. So it waits for the gossip of peers
 * that can. Gossip does not cross generations, so there are two exceptions, without which both regions could stay active: a node of an
 * earlier generation, and a node of a later one that this node has heard before.
 */
static bool is_unverifiable(const struct cluster *c, const struct node *n, const struct codec_header *h, const struct identity_note *note)
{
    if (h->generation < c->generation || identity_has_bug(c, IDENTITY_BUG_UNVERIFIED_TRUSTED))
        return false;
    if (n->identity.highest.version == 0)
        return n->identity.was_introduced && note->leaps.size > 0 && expects_gossip(c, n);
    return h->generation == c->generation && version_leaps_begin_after(c, note->leaps, &n->identity.highest) && expects_gossip(c, n);
}

bool clone_signs_in_group(const struct cluster *c, const struct node *n, const struct codec_header *h, const struct identity_note *note)
{
    return knows_later_state(c, note) || has_diverged(c, n, h, note) || is_unverifiable(c, n, h, note);
}

bool clone_signs_in_cluster(const struct cluster *c, const struct node *n, const struct codec_header *h, const struct identity_note *note)
{
    return clone_signs_knows_my_clone(c, note) || has_diverged(c, n, h, note) || is_unverifiable(c, n, h, note);
}

/* ---- An unknown node ---- */

/* The peers of a node that was really rolled back would have told it so. */
static bool contradicts_peers(const struct cluster *c, const struct identity_note *note)
{
    bool is_admitted = false;

    for (size_t i = 1; i < c->node_count; i++)
        is_admitted |= identity_has_admitted(c, c->nodes[i]) && c->nodes[i]->identity.note.remembered.version != 0;
    return is_admitted && !c->identity->is_rolled_back && knows_later_state(c, note);
}

/* The other region of the same generation may reach the same nodes at other addresses. */
bool clone_signs_in_stranger(const struct cluster *c, const struct codec_header *h, const struct identity_note *note, struct slice message)
{
    const bool compares_addresses = strcmp(h->region, c->myself->region) == 0 || !region_generations_match(h->generation, c->generation);

    if (h->type != CODEC_PONG || (h->features & CODEC_FEATURE_IDENTITY) == 0 || identity_has_bug(c, IDENTITY_BUG_STRANGER_TRUSTED))
        return false;
    return clone_signs_knows_my_clone(c, note) || contradicts_peers(c, note) || (compares_addresses && gossip_names_twin(c, h, message));
}
