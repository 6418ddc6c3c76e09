/*
 * departure.c - see departure.h.
 */
#include "cluster/ownership/departure.h"

#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/claim.h"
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

void departure_on_claim(struct cluster *c, slot_t slot)
{
    if (!slots_retained(c, slot))
        slots_set_departing(c, slot, false);
}

void departure_on_promotion(struct cluster *c)
{
    for (unsigned s = 0; s < SLOTS && c->dropping_count > 0; s++) {
        const struct node *owner = c->owner[s];

        if (!bit_get(c->dropping, s) || owner == NULL || node_same_shard(owner, c->myself))
            continue;
        if ((bit_get(c->claimed, s) || node_is(owner, NODE_PFAIL | NODE_FAIL)) && ledger_slot_state(c, (slot_t)s) == LEDGER_PLAIN)
            slots_set_departing(c, (slot_t)s, true);
    }
}

void departure_on_header(struct cluster *c, const struct node *n, const struct open_claim *open, const uint8_t *slots)
{
    slot_t first, last;

    if (c->departing_count == 0 || c->dropping_count == 0)
        return;
    for (unsigned next = 0; slots_next_range(c->departing, &next, &first, &last);) {
        for (unsigned s = first; s <= last; s++) {
            if (!slots_retained(c, (slot_t)s) || !claim_is_sure(c, n, open, slots, (slot_t)s))
                continue;
            slots_set_departing(c, (slot_t)s, false);
            cluster_changed_durable(c); /* a part of the keys must not count as all of them after a crash */
            bit_set(c->lost, s);
            c->any_lost = true;
        }
    }
}
