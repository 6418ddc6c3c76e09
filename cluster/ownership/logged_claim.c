/*
 * logged_claim.c - see logged_claim.h.
 */
#include "cluster/ownership/logged_claim.h"

#include "cluster/model/codec.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/arrival.h"
#include "cluster/ownership/claim.h"
#include "cluster/ownership/epoch.h"
#include "cluster/sync/ledger_rules.h"

void logged_claim_add(struct cluster *c, const slot_t *slots, size_t count, uint64_t epoch)
{
    struct logged_claim *logged = &c->ownership->inherit.logged;

    if (c->myself->master == NULL || epoch > CODEC_EPOCH_MAX)
        return;
    epoch_hear(c, epoch);
    for (unsigned s = 0; s < SLOTS && epoch != logged->epoch; s++) /* the new epoch must not revive a gain that is known to be over */
        if (bit_get(logged->gained, s) && c->owner[s] != NULL && c->owner[s]->config_epoch > logged->epoch &&
            c->owner[s] != c->myself->master)
            bit_clear(logged->gained, s);
    logged->epoch = epoch;
    logged->is_known = true;
    for (size_t i = 0; i < count; i++) {
        bit_set(logged->gained, slots[i]);
        bit_clear(logged->lost, slots[i]);
    }
}

void logged_claim_remove(struct cluster *c, const slot_t *slots, size_t count)
{
    struct logged_claim *logged = &c->ownership->inherit.logged;

    if (c->myself->master == NULL)
        return;
    if (!logged->is_known)
        logged->epoch = c->myself->master->config_epoch;
    logged->is_known = true;
    for (size_t i = 0; i < count; i++) {
        bit_clear(logged->gained, slots[i]);
        bit_set(logged->lost, slots[i]);
    }
}

void logged_claim_forget(struct cluster *c)
{
    if (c->ownership->inherit.logged.is_known)
        c->ownership->inherit.logged = (struct logged_claim){0};
}

/* A master takes a greater epoch to get a slot back. If the bus has shown one, the bus is ahead. */
static bool is_current(const struct cluster *c)
{
    const struct node *master = c->myself->master;

    return node_is_master(master) && !node_is_standby(master) && c->ownership->inherit.logged.epoch >= master->config_epoch;
}

void logged_claim_apply_losses(struct cluster *c)
{
    for (unsigned s = 0; s < SLOTS && is_current(c); s++)
        if (bit_get(c->ownership->inherit.logged.lost, s) && c->owner[s] == c->myself->master &&
            ledger_slot_state(c, (slot_t)s) == LEDGER_PLAIN)
            slots_set_unclaimed(c, (slot_t)s, true);
}

/*
 * Whether the log shows a gain of the slot that the bus has not brought yet. If the owner on the bus has at least the logged epoch, the
 * bus is as new as the log and decides alone, because it may also know that the slot has been passed on since.
 */
static bool is_gained(const struct cluster *c, slot_t slot)
{
    const struct logged_claim *logged = &c->ownership->inherit.logged;

    return bit_get(logged->gained, slot) && ledger_slot_state(c, slot) == LEDGER_PLAIN &&
           (c->owner[slot] == NULL || c->owner[slot]->config_epoch < logged->epoch);
}

/* The claim is open, because the master may have passed a slot on since. It yields only to epochs above the master's. */
void logged_claim_apply_gains(struct cluster *c)
{
    struct node *master = c->myself->master;
    uint8_t slots[SLOT_BYTES] = {0};
    uint64_t basis = c->ownership->inherit.logged.epoch;

    if (!is_current(c))
        return;
    for (unsigned s = 0; s < SLOTS; s++) {
        if (is_gained(c, (slot_t)s))
            bit_set(slots, s);
        else if (c->owner[s] == master && bit_get(c->claimed, s)) /* there is one claim at a time, and this part is in more doubt */
            basis = master->claim_basis;
    }
    for (unsigned s = 0; s < SLOTS; s++) {
        if (!bit_get(slots, s))
            continue;
        arrival_set(c, (slot_t)s, false);
        slots_set_dropping(c, (slot_t)s, false);
        slots_assign(c, (slot_t)s, master);
        claim_open(c, (slot_t)s, basis);
    }
}
