/*
 * sync_role.c - bringing the slot map in line with the record. No acknowledged write depends on it, but the shard's service does.
 *
 * (1) The master of the newest term keeps its slots against other masters of its shard, and proves its term before it beats their epoch.
 * (2) Every other node of the shard follows that master as soon as the map shows it as one.
 * (3) Replicas also follow the map, but take no data from a node without a term. If the map's master is no member, they replace it.
 * (4) A master that has lost its data asks the members to replace it. Any of them will do, because each has every committed write.
 */
#include "cluster/sync_role.h"

#include "cluster/action.h"
#include "cluster/election.h"
#include "cluster/epoch.h"
#include "cluster/message.h"
#include "cluster/node.h"
#include "cluster/role.h"
#include "cluster/round.h"
#include "cluster/slots.h"
#include "cluster/sync_shard.h"
#include "cluster/term.h"

enum { USURPED_MS = 1500, ASK_AGAIN_MS = 1000 };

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
    others = (int)c->sync.own->record.member_count - 1;
    return c->repl_link_up && others >= 2 && others >= c->config.sync_min_copies;
}

void sync_role_on_follow(struct cluster *c, const struct node *master)
{
    if (c->sync.own == NULL)
        return;
    if (!sync_in_shard(c, master))
        sync_leave(c);
    term_end(c, "this node follows another master");
    round_end(c, ROUND_TERM);
    c->sync.roster.turn_off = false;
    c->sync.usurped_since = 0;
}

/* ---- Rivals ---- */

bool sync_role_is_rival(const struct cluster *c, const struct node *n)
{
    return sync_is_active(c) && n != c->myself && node_is_master(n) && sync_in_shard(c, n);
}

bool sync_role_resist(struct cluster *c, uint64_t epoch)
{
    struct roster *r = &c->sync.roster;

    if (!sync_is_on(c) || !sync_is_last_master(c) || !sync_is_member(c))
        return false;
    r->contested |= !r->confirming || epoch > r->rival_epoch;
    if (epoch > r->rival_epoch)
        r->rival_epoch = epoch;
    return true;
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
    uint64_t above = c->sync.roster.rival_epoch;

    for (unsigned slot = 0; slot < SLOTS && holder != NULL; slot++)
        if (c->owner[slot] == holder && !slots_unclaimed(c, (slot_t)slot) && !bit_get(c->dropping, slot))
            slots_assign(c, (slot_t)slot, c->myself);
    if (holder != NULL && holder->config_epoch > above)
        above = holder->config_epoch;
    if (c->myself->slot_count == 0 || (holder == NULL && c->myself->config_epoch > above))
        return;
    action_log(c, LOG_WARNING, "Another master of this shard claims its slots without a term. Claiming them again");
    epoch_bump_above(c, above);
    cluster_changed_durable(c);
    c->pong_all = true;
}

/* ---- Following ---- */

void sync_role_run(struct cluster *c)
{
    const struct node *present = node_is_master(c->myself) ? c->myself : c->myself->master;
    struct node *leader;

    if (!sync_is_active(c) || !c->replication || c->sync.term.reset)
        return;
    leader = node_find(c, c->sync.own->record.members[0].node);
    if (leader == NULL || leader == c->myself || leader == present || !node_is_master(leader) ||
        strcmp(leader->shard_id, c->sync.own->record.shard) != 0)
        return;
    /* The slots must not get lost on the way: they go to the leader first. */
    if (leader->slot_count == 0 && present != NULL && present->slot_count > 0)
        return;
    /* Until the record is marked on, a node without it can be elected, and its claim is as good as a term. */
    if (!sync_is_on(c) && present != c->myself && present != NULL && sync_record_find(&c->sync.own->record, present->id) == NULL)
        return;
    action_log(c, LOG_NOTICE, "%s has won term %llu. Reconfiguring myself as its replica", leader->id,
               (unsigned long long)c->sync.own->record.term);
    role_follow(c, leader);
}

bool sync_role_is_usurped(const struct cluster *c)
{
    return c->sync.usurped_since != 0 && c->now - c->sync.usurped_since >= USURPED_MS;
}

static void watch_master(struct cluster *c)
{
    const struct node *master = c->myself->master;

    if (!sync_is_on(c) || master == NULL || (node_is_master(master) && sync_is_electable(c, master)) || c->repl_link_up)
        c->sync.usurped_since = 0;
    else if (c->sync.usurped_since == 0)
        c->sync.usurped_since = c->now;
}

/* This master is in the record, but with the copy id of data that it no longer has. */
static void hand_over(struct cluster *c)
{
    const struct sync_record *record = &c->sync.own->record;
    uint64_t turn;

    if (record->member_count == 1 && record->mark == SYNC_STARTING) {
        sync_leave(c); /* nothing was promised yet, so the rules for asynchronous shards apply (stepdown.h) */
        return;
    }
    if (c->now < c->sync.ask_at)
        return;
    /* Members that stand together split the votes, so each has time for a whole election before the next one is asked. */
    turn = (uint64_t)((c->now - c->sync.own_since) / (MANUAL_FAILOVER_MS + 2 * election_wait_ms(c)));
    for (unsigned i = 0; i < record->member_count; i++) {
        struct node *n = node_find(c, record->members[(1 + turn + i) % record->member_count].node);

        if (n == NULL || n->master != c->myself || !round_reaches(c, n) || !message_send_plain(c, n, CODEC_MFSTART, CODEC_MFLAG_FORCE_ACK))
            continue;
        action_log(c, LOG_WARNING, "Asking replica %s to take over, because this master is not in the in-sync set", n->id);
        c->sync.ask_at = c->now + ASK_AGAIN_MS;
        return;
    }
}

void sync_role_tick(struct cluster *c)
{
    const struct node *holder;

    watch_master(c);
    if (!sync_is_active(c) || !node_is_master(c->myself))
        return;
    if (!sync_is_member(c) && !c->sync.term.reset && sync_record_find(&c->sync.own->record, c->myself->id) != NULL)
        hand_over(c);
    else if (c->sync.term.phase == TERM_HELD && (holder = holder_of_slots(c)) != NULL && holder->slot_count > holder->unclaimed_count)
        (void)sync_role_resist(c, holder->config_epoch);
}
