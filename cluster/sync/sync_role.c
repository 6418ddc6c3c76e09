/*
 * sync_role.c - bringing the slot map in line with the record. No acknowledged write depends on it, but the shard's service does.
 *
 * (1) The master of the newest term keeps its slots against other masters of its shard, and proves its term before it beats their epoch.
 * (2) Every other node of the shard follows that master as soon as the map shows it as one.
 * (3) Replicas also follow the map, but take no data from a node without a term. If the map's master is no member, they replace it.
 * (4) A master that has lost its data asks the members to replace it. Any of them will do, because each has every committed write.
 * (5) A master may die before the cluster has heard of its promotion. Its replicas then replace it without votes, and their headers tell
 *     the new master which slots are the shard's.
 */
#include "cluster/sync/sync_role.h"

#include "cluster/bus/message.h"
#include "cluster/failover/election.h"
#include "cluster/failover/role.h"
#include "cluster/identity/identity_state.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/epoch.h"
#include "cluster/sync/quorum.h"
#include "cluster/sync/roster.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"

enum { USURPED_MS = 1500, ASK_AGAIN_MS = 1000, GONE_REPORT_MS = 3 * ROUND_PROBE_EVERY_MS };

/* ---- Changing shards (rule 11) ---- */

bool sync_role_may_follow(const struct cluster *c, const struct node *master)
{
    return !sync_is_on(c) || sync_in_shard(c, master);
}

bool sync_role_may_migrate(const struct cluster *c)
{
    int others;

    if (!sync_is_active(c) || !sync_is_member(c))
        return true;
    others = (int)c->sync->own->record.member_count - 1;
    return c->repl_link_up && others >= 2 && others >= c->config.sync_min_copies;
}

void sync_role_on_follow(struct cluster *c, struct node *master)
{
    if (c->sync->own == NULL)
        return;
    if (!sync_in_shard(c, master))
        sync_leave(c);
    else if (!master->sync.heard) /* its shard id may be the random one of a node that gossip has told of */
        node_set_shard_id(c, master, c->sync->own->record.shard);
    term_end(c, "this node follows another master");
    round_end(c, ROUND_TERM);
    c->sync->roster.turn_off = false;
    c->sync->usurped_since = c->sync->orphaned_since = 0;
}

/* ---- Rivals ---- */

bool sync_role_is_rival(const struct cluster *c, const struct node *n)
{
    return sync_is_active(c) && n != c->myself && node_is_master(n) && sync_in_shard(c, n);
}

bool sync_role_resist(struct cluster *c, uint64_t epoch)
{
    struct roster *r = &c->sync->roster;

    if (!sync_is_on(c) || !sync_is_last_master(c) || !sync_is_member(c))
        return false;
    r->contested |= !r->confirming || epoch > r->rival_epoch;
    if (epoch > r->rival_epoch)
        r->rival_epoch = epoch;
    return true;
}

/* Gossip does not carry shard ids, so such a node has a random one. */
static bool is_known_by_gossip_only(const struct cluster *c, const struct node *n)
{
    if (n->sync.heard || n->slot_count > 0 || sync_in_shard(c, n))
        return false;
    for (size_t i = 0; i < c->node_count; i++)
        if (c->nodes[i] != n && node_same_shard(c->nodes[i], n))
            return false;
    return true;
}

bool sync_role_rejects_update(struct cluster *c, const struct node *n, const struct codec_update *update)
{
    const struct node *master = c->myself->master != NULL ? c->myself->master : c->myself;
    bool overlaps = false;

    if (!sync_is_on(c) || !is_known_by_gossip_only(c, n))
        return false;
    for (unsigned byte = 0; byte < SLOT_BYTES; byte++)
        overlaps |= (master->slots[byte] & update->slots[byte]) != 0;
    if (overlaps && master == c->myself && node_is(n, NODE_FAIL | NODE_NOADDR))
        (void)sync_role_resist(c, update->config_epoch);
    return overlaps;
}

/* The winner of a term takes its master's slots. If it knew of none, it takes them when it hears of them from a node of its set. */
static struct node *holder_of_slots(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count && c->myself->slot_count == 0; i++)
        if (node_is_voter(c->nodes[i]) && c->nodes[i]->sync.keeps && sync_role_is_rival(c, c->nodes[i]))
            return c->nodes[i];
    return NULL;
}

void sync_role_assert(struct cluster *c)
{
    const struct node *holder = holder_of_slots(c);
    uint64_t above = c->sync->roster.rival_epoch;

    for (unsigned slot = 0; slot < SLOTS && holder != NULL; slot++)
        if (c->owner[slot] == holder && !slots_unclaimed(c, (slot_t)slot) && !bit_get(c->dropping, slot))
            slots_assign(c, (slot_t)slot, c->myself);
    if (holder != NULL && holder->config_epoch > above)
        above = holder->config_epoch;
    if (c->myself->slot_count == 0 || (holder == NULL && c->myself->config_epoch > above))
        return;
    action_log(c, LOG_WARNING, "Another node of this shard has claimed its slots. Claiming them again");
    epoch_bump_above(c, above);
    cluster_changed_durable(c);
    c->pong_all = true;
}

void sync_role_on_replica(struct cluster *c, const struct node *replica, const struct codec_header *h)
{
    const struct node *former;
    bool has_slots = c->myself->slot_count > 0, overlaps = false;

    if (!roster_is_leading(c) || !replica->sync.keeps || strcmp(replica->shard_id, c->sync->own->record.shard) != 0)
        return;
    former = node_find(c, h->master);
    if (former != NULL && (!node_is(former, NODE_PFAIL | NODE_FAIL) || !sync_in_shard(c, former)))
        return;
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        const struct node *owner = c->owner[slot];

        if (!bit_get(h->slots, slot))
            continue;
        if (!has_slots && (owner == NULL || (owner == former && !slots_unclaimed(c, (slot_t)slot))) && !bit_get(c->dropping, slot))
            slots_assign(c, (slot_t)slot, c->myself);
        overlaps |= c->owner[slot] == c->myself;
    }
    if (overlaps && !has_slots) {
        action_log(c, LOG_WARNING, "Taking over the slots of %s, the former master of this shard", h->master);
        cluster_changed_durable(c);
        c->pong_all = true;
    }
    if (overlaps && h->config_epoch >= c->myself->config_epoch)
        (void)sync_role_resist(c, h->config_epoch);
}

/* ---- Following ---- */

bool sync_role_names_successor(const struct cluster *c, const struct node *sender, const struct node *successor,
                               const struct codec_header *h)
{
    return sync_is_on(c) && sender == c->myself->master && node_is_voter(sender) && sync_in_shard(c, successor) &&
           h->config_epoch > sender->config_epoch;
}

void sync_role_run(struct cluster *c)
{
    const struct node *present = node_is_master(c->myself) ? c->myself : c->myself->master;
    struct node *leader;

    if (!sync_is_active(c) || !c->replication || c->sync->term.reset || cluster_is_group(c))
        return;
    leader = node_find(c, c->sync->own->record.members[0].node);
    if (leader == NULL || leader == c->myself || leader == present || !node_is_master(leader) ||
        strcmp(leader->shard_id, c->sync->own->record.shard) != 0)
        return;
    /* The slots must not get lost on the way: they go to the leader first. */
    if (leader->slot_count == 0 && present != NULL && present->slot_count > 0)
        return;
    /* Until the record is marked on, a node without it can be elected, and its claim is as good as a term. */
    if (!sync_is_on(c) && present != c->myself && present != NULL && sync_record_find(&c->sync->own->record, present->id) == NULL)
        return;
    action_log(c, LOG_NOTICE, "%s has won term %llu. Reconfiguring myself as its replica", leader->id,
               (unsigned long long)c->sync->own->record.term);
    role_follow(c, leader);
}

/* ---- Replacing this replica's master ---- */

bool sync_role_is_usurped(const struct cluster *c)
{
    return c->sync->usurped_since != 0 && c->now - c->sync->usurped_since >= USURPED_MS;
}

static bool master_is_outsider(const struct cluster *c)
{
    const struct node *master = c->myself->master;

    return sync_is_on(c) && master != NULL && !(node_is_master(master) && sync_is_electable(c, master)) && !c->repl_link_up;
}

bool sync_role_is_orphaned(const struct cluster *c)
{
    return c->sync->orphaned_since != 0 && c->now - c->sync->orphaned_since >= 2 * election_wait_ms(c);
}

static bool master_is_gone(const struct cluster *c)
{
    unsigned voters = quorum_counts(c, c->myself);

    if (!sync_is_active(c) || c->myself->master == NULL || !node_is(c->myself->master, NODE_PFAIL | NODE_FAIL) || c->repl_link_up)
        return false;
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        voters += quorum_counts(c, n) && n->sync.master_gone_at != 0 && c->now - n->sync.master_gone_at <= GONE_REPORT_MS;
    }
    return voters >= quorum_size(c);
}

/* A node with cluster-replica-no-failover is a member only if it was a master. It may take back the place that the record gives it. */
bool sync_role_may_take_over(const struct cluster *c)
{
    return sync_is_electable(c, c->myself) && !cluster_is_damaged(c) && (!c->config.replica_no_failover || sync_is_last_master(c));
}

/* ---- A master that is no member ---- */

/* The members are asked in turn, because any of them may have lost its data too. The first one that stands is left to finish. */
static void ask_next_member(struct cluster *c)
{
    const struct sync_record *record = &c->sync->own->record;

    if (c->now < c->sync->ask_at || term_is_yielding(c) || identity_may_be_clone(c))
        return;
    for (unsigned i = 1; i <= record->member_count; i++) {
        unsigned place = (c->sync->asked + i) % record->member_count;
        struct node *n = node_find(c, record->members[place].node);

        if (n == NULL || !node_is_active_replica(n, c->myself) || !round_reaches(c, n) ||
            !message_send_plain(c, n, CODEC_MFSTART, CODEC_MFLAG_FORCE_ACK))
            continue;
        action_log(c, LOG_WARNING, "Asking replica %s to take over, because this master is not in the in-sync set", n->id);
        c->sync->asked = place;
        c->sync->ask_at = c->now + ASK_AGAIN_MS;
        return;
    }
}

/*
 * If the record lists this master, it does so with the copy id of data that is gone. If it does not, and is marked on, the members act by
 * themselves. Before that they cannot tell this master from one that was elected without a record, whose claim is as good as a term.
 */
static void hand_over(struct cluster *c)
{
    const struct sync_record *record = &c->sync->own->record;
    bool listed = sync_record_find(record, c->myself->id) != NULL;

    if (listed && record->member_count == 1 && record->mark == SYNC_STARTING)
        sync_leave(c); /* nothing was promised yet, so the rules for asynchronous shards apply (stepdown.h) */
    else if (listed || (!sync_is_on(c) && c->now - c->sync->deposed_since >= USURPED_MS))
        ask_next_member(c);
}

/* Keeps the time since which a condition holds; 0: it does not. */
static void keep_time(const struct cluster *c, msec_t *since, bool holds)
{
    if (!holds)
        *since = 0;
    else if (*since == 0)
        *since = c->now;
}

void sync_role_tick(struct cluster *c)
{
    struct sync_core *s = c->sync;
    const struct node *holder;

    keep_time(c, &s->usurped_since, master_is_outsider(c));
    keep_time(c, &s->orphaned_since, master_is_gone(c));
    keep_time(c, &s->deposed_since, sync_is_active(c) && node_is_master(c->myself) && !sync_is_member(c) && !s->term.reset);
    if (s->deposed_since != 0)
        hand_over(c);
    else if (s->term.phase == TERM_HELD && (holder = holder_of_slots(c)) != NULL && holder->slot_count > holder->unclaimed_count)
        (void)sync_role_resist(c, holder->config_epoch);
}
