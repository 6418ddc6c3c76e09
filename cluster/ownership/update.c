/*
 * update.c - the slot update rule.
 *
 * (1) A slot changes hands only to a greater epoch, or when nobody owns it or claims it any more. Equal epochs move
 *     nothing, except a slot that this node itself is giving to the claimant.
 * (2) A slot that is being imported here goes to a claim like any other, and the mark follows: it is then imported from its new owner. So
 *     does the mark of a slot that is being moved from here, when its target is failed over. (Redis leaves such a slot to commands alone.
 *     When both ends of a move are replaced, and the old target claims the slot later, the importer's map then differs from all others.)
 * (3) The source of an import may have a greater epoch than this node knew when it took the slot by command: its claim from before
 *     then must not take the slot back (the keys are here, and would be dropped). Its epoch is beaten instead, as it would
 *     have been at the command.
 * (4) Keys of a slot that was lost are dropped only if others have them: the source's at the end of an atomic migration
 *     (departure.h), the target's before its claim is settled, a replica that took over. (And when the data set is replaced.)
 *     redis-cli --cluster fix gives a slot to whom it chooses, and moves the keys of the others there afterwards; an operator may
 *     have covered the slot while this node was away. So the keys stay until MIGRATE takes them: the slot remains MIGRATING to who
 *     claimed it, or becomes IMPORTING, as Redis marks keys of other nodes' slots at its start. Redis drops them here. A master that
 *     has lost all slots this way remains one, without slots, instead of following who claimed the last: its data would go. (If the
 *     claimant's shard is heard of behind its claim, in an UPDATE's place, see update_joined_shard.)
 * (5) A claim that no majority is known to have heard yields to an epoch above its basis: claim.h.
 * (6) A slot that DELSLOTS found without an owner remains so for a moment. redis-cli --cluster fix asks for its owner then, and gives up,
 *     with keys on two nodes, if the claim that it has just made elsewhere has arrived in between.
 * (7) In a synchronous shard the record decides who is the master, and no claim from inside the shard deletes keys: sync_role.h.
 */
#include "cluster/ownership/update.h"

#include "cluster/bus/message.h"
#include "cluster/failover/role.h"
#include "cluster/failover/state.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/claim.h"
#include "cluster/ownership/departure.h"
#include "cluster/ownership/epoch.h"
#include "cluster/region/region_state.h"
#include "cluster/sync/ledger_rules.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/sync_shard.h"

struct claim {
    struct node *s;
    uint64_t epoch;
    const struct open_claim *open;
    struct node *my_master; /* myself, or whom I replicate */
    unsigned claimed;       /* slots in the claim */
    unsigned taken;         /* of these, taken from my_master now */
    slot_t last_taken;
    unsigned kept;          /* of these, taken from this node, which still has keys of them: rule 4 */
    bool beaten;            /* of these, some are to stay here: rule 3 */
    bool rival;             /* s is another master of this node's synchronous shard: rule 7 */
};

static bool is_open(const struct claim *claim, slot_t slot)
{
    return claim->open != NULL && claim->open->slots != NULL && bit_get(claim->open->slots, slot);
}

/*
 * Whether the claim may be that of a master whom the owner has replaced, so that its keys are older. A slot that the owner has given up
 * does not go to it at once. But if no other claim arrives, it has imported the slot itself, and this node has missed that.
 */
static bool is_outdated(const struct cluster *c, const struct node *owner, const struct claim *claim)
{
    enum { OTHER_CLAIM_TIMEOUTS = 4 }; /* x node timeout: time enough for a failover of the new owner */

    return node_same_shard(owner, claim->s) && owner->config_epoch > claim->epoch &&
           c->now - owner->unclaimed_since <= OTHER_CLAIM_TIMEOUTS * c->config.node_timeout_ms;
}

static bool may_take(const struct cluster *c, slot_t slot, const struct claim *claim)
{
    const struct node *owner = c->owner[slot];

    if (owner == NULL)
        return true;
    if (slots_unclaimed(c, slot))
        return !is_outdated(c, owner, claim);
    if (is_open(claim, slot) && claim_yields(c, claim->s, slot, claim->open->basis))
        return false;
    if (owner->config_epoch < claim->epoch)
        return true;
    if (claim_gives_way(c, slot, claim->s, claim->epoch))
        return true;
    /* The target of our own migration took it with an epoch that we have too, bumped without consensus on both sides.
     * Yield before the collision rule gives us a greater epoch: that would take the slot back from where the keys are. */
    if (owner == c->myself && owner->config_epoch == claim->epoch && c->migrating[slot] == claim->s)
        return true;
    return (c->planted_bugs & CLUSTER_BUG_OLD_CLAIM_WINS) != 0;
}

/* Rule 4, of a slot of this node that s claims. */
static bool has_copy(const struct cluster *c, const struct node *s, slot_t slot)
{
    return bit_get(c->departing, slot) || bit_get(c->claimed, slot) || node_same_shard(s, c->myself) || ledger_offers(c, slot, s);
}

/* Rule 4, of a slot that the former master had given up. Returns whether its keys are still here, and takes the mark away. */
static bool take_forgone(struct cluster *c, slot_t slot)
{
    if (!bit_get(c->ownership->forgone, slot))
        return false;
    bit_clear(c->ownership->forgone, slot);
    return c->owner[slot] == NULL && node_is_master(c->myself) && !sync_is_active(c) && !bit_get(c->dropping, slot) &&
           !bit_get(c->ownership->arriving, slot) && cluster_slot_keys(c, slot) > 0;
}

static void claim_slot(struct cluster *c, struct claim *claim, slot_t slot)
{
    struct node *owner = c->owner[slot];
    const bool is_mine = owner != NULL && owner == c->myself;
    bool has_keys;

    claim->claimed++;
    if (owner == claim->s) {
        slots_set_unclaimed(c, slot, false);
        return;
    }
    /* The source has moved on for other reasons; the slot is ours all the same, and its new epoch is what we took it from. */
    if (is_mine && bit_get(c->claimed, slot) && c->imported[slot] == claim->s && owner->claim_basis < claim->epoch &&
        !epoch_is_of_later_block(claim->epoch, owner->claim_basis))
        owner->claim_basis = claim->epoch;
    if (!may_take(c, slot, claim) || (owner == NULL && c->now < c->ownership->free_until && bit_get(c->ownership->free, slot)))
        return;
    if (ledger_defends(c, slot, claim->s)) {
        claim->beaten |= is_mine && state_is_heard(c);
        return;
    }
    /* Of an open claim nothing was served: a source that goes beyond it has taken the slots back, or is asked again.
     * A source to which the ledger offers the slot again makes a new claim. */
    if (is_mine && c->imported[slot] == claim->s && !bit_get(c->claimed, slot) && !ledger_offers(c, slot, claim->s)) {
        claim->beaten = true;
        return;
    }
    if (is_mine && claim->rival && sync_role_resist(c, claim->epoch))
        return;
    has_keys = !claim->rival && (is_mine || (owner != NULL && owner == c->myself->master)) && cluster_slot_keys(c, slot) > 0;
    if (is_mine && has_keys && has_copy(c, claim->s, slot)) {
        bit_set(c->lost, slot);
        c->any_lost = true;
        slots_set_dropping(c, slot, true);
    } else if (take_forgone(c, slot) || (is_mine && has_keys && c->migrating[slot] == NULL)) {
        slots_set_importing(c, slot, claim->s);
        claim->kept++;
    } else if (!is_mine && has_keys && c->ownership->inherit.migrating[slot] == NULL) {
        slots_set_dropping(c, slot, true); /* the master does it, unless this replica must take over before the end */
    }
    if (owner != NULL && owner == claim->my_master && !node_same_shard(claim->s, owner) && c->migrating[slot] == NULL &&
        c->ownership->inherit.migrating[slot] == NULL)
        departure_note_left(c, slot);
    if (owner != NULL && owner == claim->my_master) {
        claim->taken++;
        claim->last_taken = slot;
    }
    if (is_mine && c->migrating[slot] == claim->s && !has_keys)
        slots_set_migrating(c, slot, NULL);
    if (c->importing[slot] != NULL)
        slots_set_importing(c, slot, claim->s);
    slots_assign(c, slot, claim->s);
    if (is_open(claim, slot)) {
        claim_open(c, slot, claim->open->basis); /* durably: the answer is a promise */
        claim->s->claim_offset = claim->s->repl_offset;
    }
    /* Keys are dropped only behind it; without keys, an old claim of ours would only be corrected once more. */
    c->persist_sync |= is_mine && (!c->config.lazy_setslot || bit_get(c->lost, slot));
}

static bool is_replaced(const struct node *n, const struct node *heir)
{
    return n != NULL && n != heir && n->slot_count == 0 && node_same_shard(n, heir);
}

/*
 * What is open towards a master that was failed over is open towards who leads now. And a slot that was being moved from here, and went to
 * another than the target, is imported from there if it has keys here: fix does not read MIGRATING at who is not the owner.
 */
static void follow_marks(struct cluster *c, struct node *s)
{
    for (unsigned slot = 0; slot < SLOTS && c->migrating_count + c->importing_count > 0; slot++) {
        if (is_replaced(c->migrating[slot], s))
            slots_set_migrating(c, (slot_t)slot, s);
        if (is_replaced(c->importing[slot], s))
            slots_set_importing(c, (slot_t)slot, s);
        if (c->migrating[slot] == NULL || c->migrating[slot] == s || c->owner[slot] != s)
            continue;
        slots_set_migrating(c, (slot_t)slot, NULL);
        if (cluster_slot_keys(c, (slot_t)slot) > 0)
            slots_set_importing(c, (slot_t)slot, s);
    }
}

static bool is_pinned_against(const struct cluster *c, const struct node *master)
{
    return c->region->pinned && !node_same_shard(master, c->myself);
}

void update_follow_grand(struct cluster *c)
{
    struct node *me = c->myself, *grand = me->master != NULL ? me->master->master : NULL;

    if (!c->replication || grand == NULL || grand == me || !node_is_master(grand) || !sync_role_may_follow(c, grand))
        return;
    if (node_is_standby(grand) || is_pinned_against(c, grand))
        return;
    action_log(c, LOG_NOTICE, "My master became a replica. Following its master %.40s", grand->id);
    role_follow(c, grand);
}

struct node *update_heir_of(const struct cluster *c, const struct node *n)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (c->nodes[i] != n && node_is_master(c->nodes[i]) && c->nodes[i]->slot_count > 0 && node_same_shard(c->nodes[i], n))
            return c->nodes[i];
    return NULL;
}

/* Whether slots are arriving in this shard. On a replica, those that its master is deleting have both marks. */
static bool imports_slots(const struct cluster *c)
{
    for (unsigned byte = 0; byte < SLOT_BYTES && c->ownership->arriving_count > 0; byte++)
        if ((c->ownership->arriving[byte] & ~c->dropping[byte]) != 0)
            return true;
    return false;
}

/* Keys of lost slots, or of a running import, which a replica of the claimant would lose. */
static bool keeps_keys(const struct cluster *c)
{
    if (imports_slots(c))
        return true;
    if (!node_is_master(c->myself))
        return false;
    for (unsigned s = 0; s < SLOTS && c->migrating_count + c->importing_count > 0; s++)
        if ((c->migrating[s] != NULL || c->importing[s] != NULL) && cluster_slot_keys(c, (slot_t)s) > 0)
            return true;
    return false;
}

void update_joined_shard(struct cluster *c, struct node *n)
{
    if (!c->replication || !node_is_master(c->myself) || c->myself->slot_count > 0 || !node_is_master(n) ||
        !node_same_shard(n, c->myself) || c->importing_count + c->migrating_count == 0 || sync_is_on(c))
        return;
    for (unsigned s = 0; s < SLOTS; s++)
        if ((c->importing[s] != NULL && c->importing[s] != n) ||
            ((c->importing[s] != NULL || c->migrating[s] != NULL) && c->owner[s] != n))
            return;
    action_log(c, LOG_NOTICE, "%.40s has taken over from me. Reconfiguring myself as its replica", n->id);
    role_follow(c, n);
}

/* With a standby region, SETSLOT MIGRATING moves the whole slot. redis-cli then expects its source to be a master without these keys. */
static bool follows_last_slot(const struct cluster *c)
{
    return c->config.allow_replica_migration && c->standby_count == 0;
}

/* After a claim took slots of my master (or mine): whom do I follow now? NULL: nobody else. */
static struct node *new_master(const struct cluster *c, const struct claim *claim)
{
    struct node *heir;

    if (claim->taken > 0 && claim->rival && claim->my_master == c->myself)
        return claim->s; /* a synchronous shard has one master, even if the rival does not know of all its slots */
    if (claim->taken == 0 || claim->my_master->slot_count > 0)
        return NULL;
    if ((heir = update_heir_of(c, claim->my_master)) != NULL)
        return heir;
    if (keeps_keys(c) || (!follows_last_slot(c) && claim->claimed != claim->taken))
        return NULL;
    return claim->s;
}

static bool try_follow(struct cluster *c, struct node *master)
{
    if (!sync_role_may_follow(c, master) || is_pinned_against(c, master))
        return false;
    action_log(c, LOG_NOTICE, "Configuration change detected. Reconfiguring myself as a replica of %.40s", master->id);
    role_follow(c, master);
    return true;
}

/* Whether the claim may still fail, so that this shard's keys must not be replaced yet. An UPDATE does not say whether it is open. */
static bool is_unsettled(const struct cluster *c, const struct claim *claim)
{
    return is_open(claim, claim->last_taken) || (claim->open == NULL && slots_retained(c, claim->last_taken));
}

static void follow_slots(struct cluster *c, const struct claim *claim)
{
    struct node *master;

    if (!c->replication)
        return;
    master = new_master(c, claim);
    if (master == NULL && claim->taken > 0 && claim->claimed == claim->taken && claim->my_master->slot_count == 0) {
        c->ownership->suspects_heir = true;
        c->ownership->last_slot = claim->last_taken;
    }
    if (master != NULL && !node_same_shard(master, c->myself) && is_unsettled(c, claim)) {
        c->ownership->awaits_heir = true;
        c->ownership->last_slot = claim->last_taken;
    } else if (master == NULL || !try_follow(c, master)) {
        update_follow_grand(c);
    }
}

/*
 * A replica stays with an importing master whose slots have all gone to one empty node. But that node may be a new replica which took over
 * before it had heard its shard's ID, so it is followed if the master fails.
 */
static void follow_suspected_heir(struct cluster *c, struct node *n)
{
    const struct node *master = c->myself->master;

    c->ownership->suspects_heir &= master != NULL && master->slot_count == 0 && imports_slots(c);
    if (c->ownership->suspects_heir && c->owner[c->ownership->last_slot] == n && node_is(master, NODE_PFAIL | NODE_FAIL))
        (void)try_follow(c, n);
}

void update_follow_heir(struct cluster *c, struct node *n, const struct open_claim *open, const uint8_t *slots)
{
    if (c->ownership->suspects_heir)
        follow_suspected_heir(c, n);
    if (!c->ownership->awaits_heir || !claim_is_sure(c, n, open, slots, c->ownership->last_slot))
        return;
    c->ownership->awaits_heir = false;
    if (claim_holder(c) != n && claim_holder(c)->slot_count == 0 && !keeps_keys(c))
        (void)try_follow(c, n);
}

void update_claim(struct cluster *c, struct node *s, uint64_t epoch, const struct open_claim *open, const uint8_t *slots)
{
    struct claim claim = {.s = s, .epoch = epoch, .open = open, .my_master = c->myself};

    check(s != c->myself && node_is_master(s));
    if (s->unclaimed_count == 0 && memcmp(s->slots, slots, SLOT_BYTES) == 0)
        return;
    if (c->myself->master != NULL)
        claim.my_master = c->myself->master;
    claim.rival = sync_role_is_rival(c, s);
    for (unsigned byte = 0; byte < SLOT_BYTES; byte++) {
        if (slots[byte] == 0 && s->slots[byte] == 0)
            continue;
        for (unsigned slot = byte * 8; slot < byte * 8 + 8; slot++) {
            if (bit_get(slots, slot))
                claim_slot(c, &claim, (slot_t)slot);
            else if (c->owner[slot] == s && (open != NULL || !bit_get(c->claimed, slot))) /* an UPDATE leaves out open claims */
                slots_set_unclaimed(c, (slot_t)slot, true);
        }
    }
    if (claim.kept > 0)
        action_log(c, LOG_WARNING, "Node %.40s has claimed %u slots that still have keys on this node. The keys are kept and the slots "
                                   "are marked as importing. Run redis-cli --cluster fix", s->id, claim.kept);
    follow_marks(c, s);
    follow_slots(c, &claim);
    if (claim.beaten && !epoch_is_held(c)) { /* or else at the claimant's next message */
        epoch_bump_above(c, epoch);
        c->pong_all = true;
    }
}

void update_heard(struct cluster *c, const struct node *n, const uint8_t *slots)
{
    for (unsigned s = 0; s < SLOTS && c->imported_count > 0; s++)
        if (c->imported[s] == n && !bit_get(slots, s))
            slots_set_imported(c, (slot_t)s, NULL);
}

void update_correct_sender(struct cluster *c, struct node *sender, const struct node *claimant, uint64_t epoch,
                           const struct open_claim *open, const uint8_t *slots)
{
    /* Nearly every message claims what is known. */
    if (memcmp(slots, claimant->slots, SLOT_BYTES) == 0)
        return;
    for (unsigned byte = 0; byte < SLOT_BYTES; byte++) {
        if ((slots[byte] & ~claimant->slots[byte]) == 0)
            continue;
        for (unsigned slot = byte * 8; slot < byte * 8 + 8; slot++) {
            const struct node *owner = c->owner[slot];

            if (!bit_get(slots, slot) || owner == NULL || owner == claimant || owner == sender ||
                owner->config_epoch <= (open->slots != NULL && bit_get(open->slots, slot) ? open->basis : epoch) ||
                slots_unclaimed(c, (slot_t)slot))
                continue;
            message_send_update(c, sender, owner);
            return;
        }
    }
}
