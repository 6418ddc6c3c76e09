/*
 * adoption.c - what an activation does to a node (docs/internals/regions.md).
 *
 * (1) Adoption is one step, so nodes.conf has either the old generation with the old map or the new one with the new map.
 * (2) Config epochs begin anew with those of the activation. Every later claim of the generation is greater, so a node that adopts late is
 *     corrected like one that has been down since the activation.
 * (3) A new master serves only after a majority of the new masters has answered it in the new generation.
 *
 * A message is the age of the activation in milliseconds, a space, and its text.
 */
#include "cluster/region/adoption.h"

#include <inttypes.h>

#include "base/num.h"
#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/failover/election.h"
#include "cluster/failover/manual.h"
#include "cluster/failover/role.h"
#include "cluster/failover/state.h"
#include "cluster/failover/stepdown.h"
#include "cluster/group/contact.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/model/action.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/epoch.h"
#include "cluster/ownership/inherit.h"
#include "cluster/region/promotion_step.h"
#include "cluster/region/region_step.h"
#include "cluster/region/removal.h"
#include "cluster/region/standby.h"
#include "cluster/region/provisional.h"
#include "cluster/sync/sync_region.h"
#include "cluster/sync/sync_shard.h"

enum {
    WARN_EVERY_MS = 60000,
    MINORITY_WAIT_MS = 1000,  /* after a start, for a silent minority of this node's region */
    MAJORITY_WAIT_MS = 10000, /* and for more of its nodes, which may be booting */
};

/* ---- Forgetting the old generation ---- */

static void forget_elections(struct cluster *c)
{
    struct failover_state *f = c->failover;

    manual_reset(c);
    election_cancel(c);
    f->ballot_count = 0;
    f->lost_since = f->lost_first = f->lost_last = 0;
    f->reelection = (struct reelection){0};
    for (size_t i = 0; i < c->node_count; i++) {
        struct node *n = c->nodes[i];

        n->report_count = 0;
        n->heard_us = n->voted_time = n->tell_fail_at = n->orphaned_since = 0;
        if (!node_is_standby(n) && node_is(n, NODE_FAIL)) /* that was the verdict of the other region */
            node_set_flags(c, n, NODE_PFAIL, NODE_FAIL);
    }
}

static void forget_map(struct cluster *c)
{
    slots_clear_marks(c);
    inherit_forget(c);
    for (unsigned s = 0; s < SLOTS; s++) {
        slots_unassign(c, (slot_t)s);
        slots_set_dropping(c, (slot_t)s, false);
    }
    memset(c->ownership->arriving, 0, sizeof c->ownership->arriving);
    c->ownership->arriving_count = 0;
    for (size_t i = 0; i < c->node_count; i++)
        c->nodes[i]->config_epoch = 0;
}

/* ---- The new roles ---- */

/* A replica only marks them, in case it takes over before it has its master's data. */
static void drop_surplus_slots(struct cluster *c, const struct node *master)
{
    for (unsigned s = 0; s < SLOTS && !region_has_bug(c, REGION_BUG_SURPLUS_KEPT); s++) {
        if (c->owner[s] == master || cluster_slot_keys(c, (slot_t)s) == 0)
            continue;
        slots_set_dropping(c, (slot_t)s, true);
        if (master != c->myself)
            continue;
        bit_set(c->lost, s);
        c->any_lost = true;
    }
}

/* The slots of a master that this node does not know stay unassigned until gossip has introduced their owner. */
static void install_master(struct cluster *c, const struct activation_shard *shard, uint64_t epoch)
{
    struct node *n = node_find(c, shard->master);

    if (n == NULL)
        return;
    if (n == c->myself)
        role_promote(c);
    else
        node_make_master(c, n);
    standby_set_region(c, n, region_active(c));
    node_set_shard_id(c, n, shard->id);
    n->config_epoch = epoch;
    for (unsigned s = 0; s < SLOTS; s++)
        if (bit_get(shard->slots, s))
            slots_assign(c, (slot_t)s, n);
}

/* The master that the activation gives to n's shard; NULL if there is none, or if this node does not know it. */
static struct node *master_of(const struct cluster *c, const struct node *n)
{
    const struct activation_shard *shard = activation_find_shard(&c->region->activation, n->shard_id);

    return shard != NULL ? node_find(c, shard->master) : NULL;
}

static void take_own_role(struct cluster *c)
{
    struct node *me = c->myself, *master = master_of(c, me);

    c->region->displaced = master != me && (!node_is_master(me) || cluster_has_keys(c));
    if (master == me) {
        uint64_t copy = activation_find_master(&c->region->activation, me->id)->copy;

        drop_surplus_slots(c, me);
        if (copy != 0 && copy != sync_self(c).copy)
            stepdown_note_loss(c);
    } else if (master != NULL && c->replication) {
        role_follow(c, master);
        if (!node_is_standby(me))
            drop_surplus_slots(c, master);
    }
}

static void take_roles(struct cluster *c)
{
    const struct activation *a = &c->region->activation;

    forget_map(c);
    for (size_t i = 0; i < a->shard_count; i++)
        install_master(c, &a->shards[i], a->epoch + 1 + i);
    for (size_t i = 1; i < c->node_count; i++) {
        struct node *n = c->nodes[i], *master = master_of(c, n);

        if (master != NULL && master != n)
            node_make_replica(c, n, master);
    }
    take_own_role(c);
}

/* ---- Adoption ---- */

/* A shard that was restored from a backup joins the active region with its slots, and knows no others. */
static bool is_restored_shard(const struct cluster *c, const struct activation *a)
{
    const struct node *me = c->myself;

    return c->generation == 0 && me->slot_count > 0 && me->slot_count < SLOTS && me->slot_count == c->assigned_count &&
           strcmp(me->region, a->region) == 0 && activation_find_shard(a, me->shard_id) == NULL;
}

/* A new or reset node is not the one that the activation may name. It learns the present map from its peers. */
static bool is_newcomer(const struct cluster *c)
{
    return c->generation == 0 && node_is_master(c->myself) && c->myself->slot_count == 0;
}

/* A node without a region has worked with the nodes that were active so far, and shares their fate. */
static void place_unnamed_nodes(struct cluster *c, const struct activation *a)
{
    bool changes_region = c->generation > 0 && strcmp(a->region, region_active(c)) != 0;

    if (c->myself->region[0] == '\0')
        standby_set_region(c, c->myself, changes_region ? region_active(c) : a->region);
    for (size_t i = 1; i < c->node_count && changes_region; i++) {
        struct node *n = c->nodes[i];

        if (n->region[0] == '\0' && !node_is(n, NODE_HANDSHAKE))
            node_set_flags(c, n, node_is_standby(n) ? 0 : NODE_STANDBY, NODE_STANDBY);
    }
}

static void replace_activation(struct cluster *c, struct activation *a, msec_t committed_at)
{
    activation_fini(&c->region->activation);
    c->region->activation = *a;
    c->region->committed_at = committed_at;
    c->generation = a->generation;
    *a = (struct activation){0};
    standby_classify(c);
    cluster_changed_durable(c);
    cluster_map_changed(c);
}

static void enter_generation(struct cluster *c, struct activation *a, msec_t committed_at)
{
    bool takes_roles = !cluster_is_group(c) && !is_newcomer(c) && !is_restored_shard(c, a); /* in a group, the record gives the roles */
    const bool is_vouched = c->yielded || (!cluster_is_group(c) && is_newcomer(c));

    c->region->joined_empty = cluster_is_group(c) && c->generation == 0;
    epoch_see(c, a->epoch + a->shard_count);
    place_unnamed_nodes(c, a);
    replace_activation(c, a, committed_at);
    if (takes_roles && node_is_standby(c->myself))
        cluster_identity_forget(c);
    c->region->entered_at = c->now;
    region_on_generation(c); /* a new record may be saved at once, and nodes.conf must not show the attempt as undecided then */
    provisional_on_generation(c, is_vouched);
    forget_elections(c);
    if (takes_roles)
        take_roles(c);
    sync_region_adopt(c, takes_roles || cluster_is_group(c) ? activation_find_shard(&c->region->activation, c->myself->shard_id) : NULL);
    state_begin_generation(c, committed_at);
    c->region->greeting_due = true;
}

void adoption_commit(struct cluster *c, struct activation *a)
{
    check(a->generation > c->generation && a->generation > 1 && a->generation <= CODEC_GENERATION_MAX);
    enter_generation(c, a, c->now);
    c->region->offer_due = true;
}

void adoption_reset(struct cluster *c)
{
    replace_activation(c, &(struct activation){0}, 0);
    c->region->displaced = false;
    region_on_generation(c);
    provisional_on_generation(c, true);
}

/* ---- The bus ---- */

void adoption_offer(struct cluster *c, const struct link *l)
{
    struct buf text = {0};

    if (region_is_disowned(c))
        return;
    buf_append_format(&text, "%" PRId64 " ", c->now - c->region->committed_at);
    activation_print(&c->region->activation, &text);
    message_send_region(c, l, REGION_MESSAGE_ACTIVATION, buf_slice(&text));
    buf_free(&text);
}

void adoption_send(struct cluster *c)
{
    struct region_state *r = c->region;

    for (size_t i = 1; i < c->node_count && r->greeting_due; i++) {
        const struct node *n = c->nodes[i];

        if (n->out == NULL || node_is(n, NODE_HANDSHAKE))
            continue;
        if (r->offer_due)
            adoption_offer(c, n->out);
        message_send_ping(c, n->out, CODEC_PING);
    }
    r->greeting_due = r->offer_due = false;
}

static bool read_message(struct slice bytes, int64_t *age_ms, struct activation *a)
{
    const uint8_t *space = bytes.size > 0 ? memchr(bytes.data, ' ', bytes.size) : NULL;
    size_t digits = space != NULL ? (size_t)(space - bytes.data) : 0;

    return space != NULL && num_parse_i64(slice_of(bytes.data, digits), age_ms) && *age_ms >= 0 &&
           activation_parse(slice_of(space + 1, bytes.size - digits - 1), a);
}

/* CLUSTER MEET with a wrong address must not demote the masters of an unrelated cluster. */
static bool is_foreign(const struct cluster *c, const struct activation *a)
{
    if (c->assigned_count == 0 || cluster_is_group(c) || is_restored_shard(c, a))
        return false;
    for (size_t i = 0; i < c->node_count; i++)
        if (activation_find_shard(a, c->nodes[i]->shard_id) != NULL)
            return false;
    return true;
}

/* ---- Authority ---- */

/* The masters of an activation, or the witnesses of a record, as this node knows them. */
struct authors {
    unsigned members, removed;
};

static void count_author(const struct cluster *c, const char *id, struct authors *a)
{
    a->members += removal_is_member(c, id);
    a->removed += removal_has(c, id);
}

/* An active node that has just started may have missed a removal. The other nodes of its region send the list with their first answers. */
static bool awaits_own_region(const struct cluster *c)
{
    unsigned heard = 1, silent = 0;

    if (node_is_standby(c->myself) || c->identity->found.version == 0)
        return false;
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (node_is_standby(n) || !identity_is_tracked(n))
            continue;
        heard += n->identity.answered_at != 0;
        silent += n->identity.answered_at == 0;
    }
    return silent > 0 && c->now - c->identity->began < (heard > silent ? MINORITY_WAIT_MS : MAJORITY_WAIT_MS);
}

/* A node of this region that has adopted the activation has a list with the standby, or has got the activation from such a node. */
bool adoption_needs_list(const struct cluster *c, const char *sender)
{
    const struct node *n = node_find(c, sender);

    return c->region->standby_is_unlisted && (n == NULL || node_is_standby(n));
}

static bool must_defer(const struct cluster *c, const struct codec_header *h)
{
    return h->generation > 1 && (awaits_own_region(c) || adoption_needs_list(c, h->sender));
}

/* A witness in this region is exempt. It has adopted the promotion, so it has seen a standby being added after the removal. */
static bool is_of_removed_standby(const struct cluster *c, const char *sender, uint64_t generation)
{
    const struct node *n = node_find(c, sender);

    if (cluster_is_group(c) && contact_refutes_generation(c, generation))
        return true;
    return removal_has_standby(c) && (n == NULL || strcmp(n->region, c->myself->region) != 0 ||
                                      (c->sync->own != NULL && !sync_record_has_witness(&c->sync->own->record, sender)));
}

/* If none of the authors was ever known here, the sender must vouch for them. */
static bool has_authority(struct cluster *c, const char *sender, uint64_t generation, struct authors a, bool sender_vouches)
{
    if (!removal_has(c, sender) && !is_of_removed_standby(c, sender, generation) && (a.members > 0 || a.removed == 0))
        return a.members > 0 || sender_vouches;
    c->region->refused_at = c->now;
    if (c->now - c->region->warned_at >= WARN_EVERY_MS) {
        c->region->warned_at = c->now;
        action_log(c, LOG_WARNING,
                   "Ignoring a promotion of removed nodes, which node %.40s has announced. Stop the region that the clients do not use",
                   sender);
    }
    return false;
}

/* Most of its masters answer at their own addresses, and know nothing of it. So their clones have made it. */
static bool masters_deny(const struct cluster *c, const struct activation *a)
{
    size_t denials = 0;

    for (size_t i = 0; i < a->shard_count; i++) {
        const struct node *n = node_find(c, a->shards[i].master);

        denials += n != NULL && n->generation != 0 && n->generation < a->generation && link_peer_answers(n);
    }
    return 2 * denials > a->shard_count;
}

static bool trusts_activation(struct cluster *c, const char *sender, const struct activation *a)
{
    struct authors authors = {0};

    /* The witnesses of a group's record have vouched for the new generation. Its first master may have been replaced since. */
    if (cluster_is_group(c) && c->sync->own != NULL && sync_region_is_ahead(c, &c->sync->own->record) && removal_is_member(c, sender))
        return true;
    if (node_find(c, sender) == NULL && masters_deny(c, a))
        return false;
    for (size_t i = 0; i < a->shard_count; i++)
        if (strcmp(a->shards[i].master, c->myself->id) != 0 || node_find(c, sender) != NULL) /* this node may have been reset since */
            count_author(c, a->shards[i].master, &authors);
    if (has_authority(c, sender, a->generation, authors, node_find(c, sender) != NULL))
        return true;
    provisional_send_refusal(c, sender);
    return false;
}

bool adoption_trusts_record(struct cluster *c, const char *sender, const struct sync_record *record)
{
    struct authors authors = {0};

    for (unsigned i = 0; i < record->witness_count; i++)
        count_author(c, record->witnesses[i], &authors);
    if (!sync_region_is_ahead(c, record)) /* a removed node or a clone can make a newer one by SYNCSET RESET, which drops the witnesses */
        return authors.members > 0 || removal_is_member(c, sender) || sync_record_has_witness(record, c->myself->id);
    return !awaits_own_region(c) &&
           has_authority(c, sender, sync_region_generation(record), authors, c->standby_count > 0 || node_find(c, sender) != NULL);
}

static bool knows_shard(const struct cluster *c, const char *shard_id)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (strcmp(c->nodes[i]->shard_id, shard_id) == 0)
            return true;
    return activation_find_shard(&c->region->activation, shard_id) != NULL;
}

/* Rule R5. A stranger of this node's own region has joined while this node was down, and a promotion needs both. */
bool adoption_welcomes(const struct cluster *c, const struct codec_header *h, const struct codec_extensions *extensions)
{
    const bool is_neighbour = strcmp(h->region, c->myself->region) == 0 && h->master[0] != '\0';

    if (!node_is_standby(c->myself) || (strcmp(h->region, region_active(c)) != 0 && !is_neighbour) || removal_has(c, h->sender) ||
        !extensions->has_shard_id)
        return false;
    if (c->region->entered_at != 0 && c->now - c->region->entered_at < c->config.node_timeout_ms)
        return false; /* it has discarded its list of removed nodes, and that of the active region may not have arrived yet */
    for (size_t i = 1; i < c->node_count; i++)
        if (!node_is_standby(c->nodes[i]) && c->nodes[i]->in != NULL && !node_is(c->nodes[i], NODE_PFAIL | NODE_FAIL))
            return false; /* its gossip introduces the members */
    return knows_shard(c, extensions->shard_id);
}

static void defer(struct cluster *c, const struct codec_header *h, struct slice bytes)
{
    struct region_state *r = c->region;

    r->deferred_header = *h;
    r->deferred_header.slots = NULL;
    buf_clear(&r->deferred);
    buf_append_slice(&r->deferred, bytes);
    c->state_due = true;
}

void adoption_run(struct cluster *c)
{
    struct region_state *r = c->region;

    if (r->deferred.size == 0 || must_defer(c, &r->deferred_header))
        return;
    adoption_on_message(c, &r->deferred_header, buf_slice(&r->deferred));
    buf_free(&r->deferred);
}

void adoption_on_message(struct cluster *c, const struct codec_header *h, struct slice bytes)
{
    const bool is_known = node_find(c, h->sender) != NULL;
    struct activation a = {0};
    int64_t age_ms;

    if (h->generation <= c->generation)
        return;
    if (must_defer(c, h))
        defer(c, h, bytes);
    else if (!read_message(bytes, &age_ms, &a) || a.generation != h->generation)
        action_log(c, LOG_WARNING, "Ignored a malformed activation from node %.40s", h->sender);
    else if (a.generation == 1 && is_known)
        replace_activation(c, &a, 0);
    else if (is_foreign(c, &a) && is_known)
        action_log(c, LOG_WARNING, "Node %.40s belongs to another cluster. Remove it with CLUSTER FORGET", h->sender);
    else if (!is_foreign(c, &a) && trusts_activation(c, h->sender, &a) && promotion_admits(c, h))
        enter_generation(c, &a, age_ms < c->now ? c->now - age_ms : 0);
    activation_fini(&a);
}
