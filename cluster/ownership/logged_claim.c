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
    if (c->myself->master == NULL || epoch > CODEC_EPOCH_MAX)
        return;
    epoch_hear(c, epoch);
    c->ownership->inherit.logged_epoch = epoch;
    for (size_t i = 0; i < count; i++)
        bit_set(c->ownership->inherit.logged, slots[i]);
}

void logged_claim_remove(struct cluster *c, const slot_t *slots, size_t count)
{
    for (size_t i = 0; i < count; i++)
        bit_clear(c->ownership->inherit.logged, slots[i]);
}

void logged_claim_forget(struct cluster *c)
{
    if (c->ownership->inherit.logged_epoch != 0)
        memset(c->ownership->inherit.logged, 0, SLOT_BYTES);
    c->ownership->inherit.logged_epoch = 0;
}

static bool is_masters(const struct cluster *c, slot_t slot)
{
    return bit_get(c->ownership->inherit.logged, slot) && ledger_slot_state(c, slot) == LEDGER_PLAIN &&
           (c->owner[slot] == NULL || c->owner[slot]->config_epoch < c->ownership->inherit.logged_epoch);
}

/* The claim is open, because the master may have passed a slot on since. It yields only to epochs above the master's. */
void logged_claim_apply(struct cluster *c)
{
    struct node *master = c->myself->master;
    uint8_t slots[SLOT_BYTES] = {0};
    uint64_t basis = c->ownership->inherit.logged_epoch;

    if (!node_is_master(master) || node_is_standby(master) || basis <= master->config_epoch)
        return;
    for (unsigned s = 0; s < SLOTS; s++) {
        if (is_masters(c, (slot_t)s))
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
