/*
 * standby.c - the regions of nodes, and the first generation (docs/internals/regions.md).
 *
 * (1) No directive turns an owner of slots into a standby node. Only an activation does.
 * (2) Generation 1 follows from the slot map, so nodes that disagree about it agree again as soon as their maps do.
 */
#include "cluster/region/standby.h"

#include <stdio.h>

#include "cluster/failover/election.h"
#include "cluster/failover/manual.h"
#include "cluster/model/action.h"
#include "cluster/sync/sync_region.h"

static bool has_region(const struct node *n)
{
    return n->region[0] != '\0';
}

static bool is_standby(const struct cluster *c, const struct node *n)
{
    if (c->generation == 0 || strcmp(n->region, region_active(c)) == 0)
        return false;
    return c->generation > 1 || (has_region(n) && n->slot_count == 0);
}

static void classify(struct cluster *c, struct node *n)
{
    bool standby = is_standby(c, n);

    if (standby == node_is_standby(n))
        return;
    node_set_flags(c, n, standby ? NODE_STANDBY : 0, NODE_STANDBY);
    cluster_changed_heard(c); /* a node that forgot the standby in a power cut would never accept its activation */
    if (n != c->myself)
        return;
    manual_reset(c);
    election_cancel(c);
    cluster_changed_durable(c);
}

void standby_set_region(struct cluster *c, struct node *n, const char *name)
{
    if (strcmp(n->region, name) != 0) {
        snprintf(n->region, sizeof n->region, "%s", name);
        cluster_changed(c);
    }
    classify(c, n);
}

void standby_classify(struct cluster *c)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (has_region(c->nodes[i]) || c->generation == 0)
            classify(c, c->nodes[i]);
}

const char *standby_name(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (node_is_standby(c->nodes[i]) && has_region(c->nodes[i]))
            return c->nodes[i]->region;
    return "";
}

bool standby_is_copy(const struct cluster *c, const struct node *n)
{
    return node_is_standby(n) && !node_is_master(n) && node_same_shard(n, c->myself);
}

unsigned standby_copies(const struct cluster *c)
{
    unsigned count = 0;

    for (size_t i = 0; i < c->node_count && c->standby_count > 0; i++)
        count += standby_is_copy(c, c->nodes[i]);
    return count;
}

unsigned standby_write_name(const struct cluster *c, struct buf *message)
{
    for (size_t i = 1; i < c->node_count && c->standby_count > 0; i++) {
        const struct node *n = c->nodes[i];

        if (node_is_hidden(c, n) && has_region(n) && n->ping_sent != 0) {
            codec_write_extension_text(message, CODEC_EXT_STANDBY, n->region);
            return 1;
        }
    }
    return 0;
}

void standby_learn_name(struct cluster *c, const char *name)
{
    for (size_t i = 1; i < c->node_count && name[0] != '\0' && c->generation > 0; i++)
        if (node_is_standby(c->nodes[i]) && !has_region(c->nodes[i]) && !c->nodes[i]->sync.heard)
            standby_set_region(c, c->nodes[i], name);
}

/* ---- The directive ---- */

static bool would_be_third(const struct cluster *c, const char *name)
{
    bool has_second = false;

    for (size_t i = 1; i < c->node_count; i++) {
        if (strcmp(c->nodes[i]->region, name) == 0)
            return false;
        has_second |= node_is_standby(c->nodes[i]) && has_region(c->nodes[i]);
    }
    return has_second;
}

const char *region_refuses_name(const struct cluster *c, const char *name)
{
    if (strcmp(name, c->myself->region) == 0)
        return NULL;
    if (name[0] == '\0' && c->standby_count == 0 && c->region->expected.exists) /* its backups must still show their generation */
        return "cairn-cluster remove --region has not confirmed the removal of the standby";
    if (c->generation <= 1 && c->standby_count == 0)
        return NULL;
    if (c->region->pinned || c->yielded)
        return "a promotion or switchover is in progress";
    if (name[0] == '\0')
        return "every node needs a region while there are standby nodes, and after the active region has changed";
    if (strcmp(name, region_active(c)) == 0)
        return NULL;
    if (node_is_voter(c->myself))
        return "a master that owns slots must stay in the active region";
    return would_be_third(c, name) ? "there are two regions already" : NULL;
}

static void follow_directive(struct cluster *c, bool warn)
{
    const char *refusal = region_refuses_name(c, c->config.region);

    if (refusal != NULL && warn)
        action_log(c, LOG_WARNING, "Ignoring the directive region \"%s\", because %s. The region of this node remains \"%s\"",
                   c->config.region, refusal, c->myself->region);
    if (refusal != NULL || strcmp(c->config.region, c->myself->region) == 0)
        return;
    standby_set_region(c, c->myself, c->config.region);
    cluster_changed_durable(c);
    cluster_tell_all(c, NEWS_TICKS);
}

/* ---- Generation 1 ---- */

/* NULL unless the nodes of one region own all slots. */
static const char *region_of_all_slots(const struct cluster *c)
{
    if (c->assigned_count < SLOTS || !has_region(c->owner[0]))
        return NULL;
    for (size_t i = 0; i < c->node_count; i++)
        if (node_is_voter(c->nodes[i]) && !node_same_region(c->nodes[i], c->owner[0]))
            return NULL;
    return c->owner[0]->region;
}

static bool any_has_region(const struct cluster *c)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (has_region(c->nodes[i]))
            return true;
    return false;
}

static void set_active(struct cluster *c, const char *name)
{
    struct activation *a = &c->region->activation;

    c->generation = a->generation = name[0] != '\0';
    snprintf(a->region, sizeof a->region, "%s", name);
    standby_classify(c);
    cluster_changed_durable(c);
    cluster_map_changed(c);
}

void standby_review(struct cluster *c, bool warn)
{
    const char *owner;

    follow_directive(c, warn);
    /* In a group, the record of a later generation can arrive before its activation. That map says nothing about generation 1. */
    if (c->generation > 1 || (c->sync->own != NULL && sync_region_is_ahead(c, &c->sync->own->record)))
        return;
    owner = region_of_all_slots(c);
    if (owner != NULL && strcmp(owner, region_active(c)) != 0)
        set_active(c, owner);
    else if (c->generation == 1 && !any_has_region(c))
        set_active(c, "");
    else if (c->generation == 1)
        standby_classify(c);
}
