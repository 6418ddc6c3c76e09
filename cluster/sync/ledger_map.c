/*
 * ledger_map.c - how the ledger overrules the slot map.
 *
 * (1) A master never owns a stale or away slot in its map, and never deletes the keys of a leaving or taken one.
 * (2) It deletes the keys of a stale slot, and claims a taken one, only when that state is firm: committed since this node became the
 *     master. Until then another member may hold another state, and may become the master with it.
 * (3) The ledger yields to the operator and to moves that involve an asynchronous shard. A slot that they assign, or begin to move, is
 *     the map's again.
 * (4) Gossip may still bring an old claim of a taken slot. The map follows it, but the ledger yields only when that node has gone on
 *     claiming the slot for a node timeout. If it stops or fails first, the slot is claimed again.
 */
#include "cluster/failover/state.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/arrival.h"
#include "cluster/ownership/epoch.h"
#include "cluster/sync/ledger_priv.h"

/* ---- Claims of other nodes ---- */

static bool names_peer(const struct cluster *c, enum ledger_stage stage, slot_t slot, const struct node *n)
{
    const struct ledger *l = &c->sync->ledger->ledger;

    for (const struct ledger_move *m = l->moves; m < l->moves + l->move_count; m++)
        if (m->stage == stage && bit_get(m->slots, slot) && strcmp(m->peer, n->shard_id) == 0)
            return true;
    return false;
}

bool ledger_defends(const struct cluster *c, slot_t slot, const struct node *n)
{
    return ledger_slot_state(c, slot) == LEDGER_TAKEN && c->owner[slot] != NULL && node_same_shard(c->owner[slot], c->myself) &&
           names_peer(c, LEDGER_MOVE_CLAIMED, slot, n);
}

bool ledger_offers(const struct cluster *c, slot_t slot, const struct node *n)
{
    return ledger_slot_state(c, slot) == LEDGER_LEAVING && names_peer(c, LEDGER_MOVE_LEAVING, slot, n);
}

/* ---- The end of a step ---- */

static bool is_firm(const struct ledger_state *st, unsigned slot)
{
    return st->leading && st->changed[slot] <= st->versions.committed;
}

/* Rule 4. */
static void contest(struct cluster *c, slot_t slot)
{
    struct ledger_state *st = c->sync->ledger;
    struct node *owner = c->owner[slot];

    if (owner == NULL || node_same_shard(owner, c->myself) || slots_unclaimed(c, slot) || node_is(owner, NODE_FAIL)) {
        bit_clear(st->contested, slot);
    } else if (bit_get(st->owned, slot)) {
        bit_set(st->contested, slot);
        st->contested_ms = c->now;
    } else if (bit_get(st->contested, slot) && owner->answered > st->contested_ms + c->config.node_timeout_ms) {
        ledger_set_slot(st, slot, LEDGER_PLAIN);
        if (cluster_slot_keys(c, slot) > 0) /* for redis-cli --cluster fix (cluster.md, S4) */
            slots_set_importing(c, slot, owner);
    }
}

/* Rule 3. */
static void yield(struct cluster *c, slot_t slot, enum cluster_event_type cause)
{
    struct ledger_state *st = c->sync->ledger;
    const struct node *owner = c->owner[slot];
    const bool by_hand = cause == CLUSTER_EVENT_COMMAND;

    switch ((enum ledger_slot)st->ledger.slots[slot]) {
    case LEDGER_TAKEN:
        if (owner == c->myself ? c->migrating[slot] != NULL : by_hand && bit_get(st->owned, slot))
            ledger_set_slot(st, slot, LEDGER_PLAIN);
        else
            contest(c, slot);
        break;
    case LEDGER_STALE:
    case LEDGER_AWAY:
        if (by_hand && owner == c->myself)
            ledger_set_slot(st, slot, LEDGER_PLAIN);
        else if (by_hand && c->importing[slot] != NULL)
            ledger_set_slot(st, slot, LEDGER_AWAY);
        break;
    case LEDGER_PLAIN:
    case LEDGER_LEAVING:
        break;
    }
}

static void keep_keys(struct cluster *c, slot_t slot)
{
    bit_clear(c->lost, slot);
    slots_set_dropping(c, slot, false);
}

static void disown(struct cluster *c, slot_t slot)
{
    const struct ledger_move *m;
    struct node *target;

    if (c->owner[slot] != c->myself)
        return;
    m = ledger_find_slot(&c->sync->ledger->ledger, LEDGER_MOVE_GIVEN, slot);
    target = m != NULL ? ledger_newest_master(c, m->peer) : NULL;
    if (target != NULL)
        slots_assign(c, slot, target);
    else
        slots_unassign(c, slot);
    c->pong_all = true;
    cluster_changed_durable(c);
}

/* The slot counts as being dropped at once, so that nothing is imported into it. The driver is told when its state is firm. */
static void delete_copies(struct cluster *c, slot_t slot)
{
    struct ledger_state *st = c->sync->ledger;

    slots_set_importing(c, slot, NULL);
    bit_clear(c->lost, slot);
    if (bit_get(st->uncounted, slot) && !bit_get(c->ownership->arriving, slot) && cluster_slot_keys(c, slot) > 0)
        slots_set_dropping(c, slot, true);
    bit_clear(st->uncounted, slot);
    if (bit_get(c->dropping, slot) && is_firm(st, slot) && !bit_get(st->ordered, slot)) {
        bit_set(st->ordered, slot);
        bit_set(c->lost, slot);
    }
}

/* Claims the taken slots that the map gives to others. Returns whether some must wait, for rule 4 or until it may take an epoch. */
static bool claim_taken(struct cluster *c)
{
    const struct ledger_state *st = c->sync->ledger;
    uint64_t above = 0;
    unsigned count = 0;
    bool waits = false;

    for (unsigned s = 0; s < SLOTS; s++) {
        const struct node *owner = c->owner[s];

        if (st->ledger.slots[s] != LEDGER_TAKEN || owner == c->myself || !is_firm(st, s))
            continue;
        if (owner != NULL && node_same_shard(owner, c->myself) && owner->config_epoch > c->myself->config_epoch)
            continue; /* that node has replaced this one */
        if (bit_get(st->contested, s)) {
            waits = true;
            continue;
        }
        if (count == 0 && (!state_is_heard(c) || epoch_is_held(c)))
            return true;
        if (owner != NULL && owner->config_epoch > above)
            above = owner->config_epoch;
        arrival_claim(c, (slot_t)s);
        count++;
    }
    if (count > 0 && count == c->myself->slot_count)
        state_begin_lease(c);
    if (count > 0) {
        epoch_bump_above(c, above);
        cluster_changed_durable(c);
        c->pong_all = true;
    }
    return waits;
}

static void apply_rules(struct cluster *c, enum cluster_event_type cause)
{
    struct ledger_state *st = c->sync->ledger;

    for (unsigned s = 0; s < SLOTS; s++) {
        const slot_t slot = (slot_t)s;

        if (st->ledger.slots[s] == LEDGER_PLAIN)
            continue;
        yield(c, slot, cause);
        if (st->ledger.slots[s] == LEDGER_STALE || st->ledger.slots[s] == LEDGER_AWAY)
            disown(c, slot);
        if (st->ledger.slots[s] == LEDGER_STALE)
            delete_copies(c, slot);
        if (st->ledger.slots[s] == LEDGER_LEAVING || st->ledger.slots[s] == LEDGER_TAKEN)
            keep_keys(c, slot);
        if (st->ledger.slots[s] == LEDGER_TAKEN)
            slots_set_importing(c, slot, NULL);
    }
    c->any_lost = !slots_are_none(c->lost);
    st->look = claim_taken(c);
    memcpy(st->owned, c->myself->slots, sizeof st->owned);
}

/* What an event of another kind means for the ledger. */
static void observe(struct cluster *c, const struct cluster_event *event)
{
    struct ledger_state *st = c->sync->ledger;

    for (size_t i = 0; i < event->slot_count; i++) {
        if (event->type == CLUSTER_EVENT_DROPPED)
            bit_clear(st->ordered, event->slots[i]);
        else if (event->type == CLUSTER_EVENT_ARRIVING || event->type == CLUSTER_EVENT_DEPARTING) /* rule 3 */
            ledger_set_slot(st, event->slots[i], LEDGER_PLAIN);
    }
    if (ledger_of(c) == NULL || c->left_due) /* CLUSTER RESET */
        ledger_clear(c, st);
    st->look |= c->map_due || c->any_lost;
}

void ledger_enforce(struct cluster *c, const struct cluster_event *event)
{
    struct ledger_state *st = c->sync->ledger;

    if (st == NULL)
        return;
    if (!node_is_master(c->myself)) {
        if (st->leading) {
            memset(st->owned, 0, sizeof st->owned);
            memset(st->ordered, 0, sizeof st->ordered);
            memset(st->contested, 0, sizeof st->contested);
        }
        st->leading = false;
        return;
    }
    /* Until a promotion has been obeyed the old master's stream may bring a newer ledger, so the first version waits for the next step. */
    if (c->promote_due && !c->left_due && !st->leading) {
        if (ledger_of(c) != NULL)
            apply_rules(c, event->type == CLUSTER_EVENT_COMMAND ? CLUSTER_EVENT_TICK : event->type);
        return;
    }
    ledger_lead(c, st);
    observe(c, event);
    if (st->look)
        apply_rules(c, event->type);
}
