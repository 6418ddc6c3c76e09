/*
 * departure.c - see departure.h.
 */
#include "cluster/ownership/departure.h"

#include "cluster/failover/state.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/claim.h"
#include "cluster/ownership/epoch.h"
#include "cluster/ownership/handover.h"
#include "cluster/sync/ledger_rules.h"

void departure_offer(struct cluster *c, const struct node *target, const slot_t *slots, size_t count)
{
    c->ownership->offered_at = c->now;
    for (size_t i = 0; i < count; i++) {
        if (c->owner[slots[i]] != c->myself)
            continue;
        slots_set_departing(c, slots[i], true);
        slots_set_offered(c, slots[i], true);
        if (c->imported[slots[i]] == target)
            slots_set_imported(c, slots[i], NULL);
    }
}

void departure_withdraw(struct cluster *c, const slot_t *slots, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!slots_retained(c, slots[i]))
            slots_set_departing(c, slots[i], false);
}

/* ---- On a replica ---- */

void departure_note_left(struct cluster *c, slot_t slot)
{
    bit_set(c->ownership->left, slot);
    c->ownership->left_at = c->now;
}

static void forget_left(struct cluster *c)
{
    memset(c->ownership->left, 0, sizeof c->ownership->left);
    c->ownership->left_at = 0;
}

/* The offset must be from a time when the master knew of the loss too. */
static bool has_caught_up(const struct cluster *c)
{
    return c->myself->master != NULL && c->repl_link_up && c->repl_whole && c->repl_offset >= c->myself->master->repl_offset &&
           c->myself->master->pong_received - c->ownership->left_at > c->config.node_timeout_ms;
}

static void retain_late_keys(struct cluster *c)
{
    for (unsigned s = 0; s < SLOTS && c->ownership->left_at != 0; s++) {
        if (!bit_get(c->ownership->left, s) || c->owner[s] == NULL || node_same_shard(c->owner[s], c->myself))
            continue;
        if (bit_get(c->dropping, s) || bit_get(c->ownership->arriving, s) || ledger_slot_state(c, (slot_t)s) != LEDGER_PLAIN ||
            cluster_slot_keys(c, (slot_t)s) == 0)
            continue;
        if (c->ownership->inherit.migrating[s] != NULL || c->ownership->inherit.importing[s] != NULL) /* nobody else has those keys */
            continue;
        slots_set_dropping(c, (slot_t)s, true);
        slots_set_departing(c, (slot_t)s, true);
    }
    forget_left(c);
}

void departure_on_promotion(struct cluster *c)
{
    retain_late_keys(c);
    for (unsigned s = 0; s < SLOTS && c->dropping_count > 0; s++) {
        const struct node *owner = c->owner[s];

        if (!bit_get(c->dropping, s) || owner == NULL || node_same_shard(owner, c->myself))
            continue;
        if ((bit_get(c->claimed, s) || node_is(owner, NODE_PFAIL | NODE_FAIL)) && ledger_slot_state(c, (slot_t)s) == LEDGER_PLAIN)
            slots_set_departing(c, (slot_t)s, true);
    }
}

/* ---- The claim is settled ---- */

static void release(struct cluster *c, slot_t slot)
{
    slots_set_departing(c, slot, false);
    if (!bit_get(c->dropping, slot))
        return;
    cluster_changed_durable(c); /* a part of the keys must not count as all of them after a crash */
    bit_set(c->lost, slot);
    c->any_lost = true;
}

void departure_on_header(struct cluster *c, const struct node *n, const struct open_claim *open, const uint8_t *slots)
{
    slot_t first, last;

    if (c->departing_count == 0 || node_is(n, NODE_FAIL)) /* the message may be old, and its successor may count on these keys */
        return;
    for (unsigned next = 0; slots_next_range(c->departing, &next, &first, &last);)
        for (unsigned s = first; s <= last; s++)
            if (claim_is_sure(c, n, open, slots, (slot_t)s))
                release(c, (slot_t)s);
}

/* ---- The target has failed ---- */

bool departure_retains_claim(const struct cluster *c, const struct node *target)
{
    for (unsigned byte = 0; byte < SLOT_BYTES; byte++)
        if ((target->slots[byte] & c->claimed[byte] & ~c->departing[byte]) != 0)
            return false;
    return target->open_count > 0;
}

/* Whether the owner has failed, and its successor has left it these slots. Without a successor, it may have writes that nobody else has. */
static bool is_forsaken(const struct cluster *c, const struct node *owner)
{
    const struct node *heir;

    if (owner == NULL || !node_is(owner, NODE_FAIL) || node_same_shard(owner, c->myself))
        return false;
    heir = update_heir_of(c, owner);
    return heir != NULL && heir->config_epoch > owner->config_epoch;
}

/* The claim is open, so that it yields if the slots have gone on from the target to a later owner that this node has not heard. */
static void claim_back(struct cluster *c, const struct node *owner)
{
    const uint64_t above = handover_above(&(struct handover_owners){.current = owner->config_epoch});
    const bool was_voter = node_is_voter(c->myself);
    unsigned count = 0;

    if (!epoch_take_reserved(c, above)) {
        epoch_reserve(c, above);
        return;
    }
    for (unsigned s = 0; s < SLOTS; s++) {
        if (c->owner[s] != owner || !slots_retained(c, (slot_t)s))
            continue;
        slots_assign(c, (slot_t)s, c->myself);
        claim_open(c, (slot_t)s, owner->config_epoch);
        count++;
    }
    action_log(c, LOG_WARNING, "Taking back %u slots from node %.40s, which has failed before it confirmed their migration", count,
               owner->id);
    if (!was_voter)
        state_begin_lease(c);
    c->pong_all = true;
    claim_begin(c);
}

void departure_tick(struct cluster *c)
{
    const struct node *judged = NULL;
    slot_t first, last;

    if (c->ownership->left_at != 0 && has_caught_up(c))
        forget_left(c);
    if (c->departing_count == 0 || !handover_may_take_epoch(c))
        return;
    for (unsigned next = 0; slots_next_range(c->departing, &next, &first, &last);) {
        for (unsigned s = first; s <= last; s++) {
            if (c->owner[s] == judged)
                continue;
            judged = c->owner[s];
            if (is_forsaken(c, judged)) {
                claim_back(c, judged);
                return;
            }
        }
    }
}
