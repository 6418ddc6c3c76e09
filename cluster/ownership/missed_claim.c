/*
 * missed_claim.c - see missed_claim.h.
 */
#include "cluster/ownership/missed_claim.h"

#include "cluster/bus/message.h"
#include "cluster/failover/failover_state.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/departure.h"
#include "cluster/sync/sync_shard.h"

/*
 * The slots to report. Those that the master's last message left out count too, because a SETSLOT may have overtaken that message. But
 * a candidate adopts the slots that come with a new epoch without asking anybody, so it hears of the doubtful ones at its next request.
 * A synchronous shard has its ledger for these.
 */
static void reported_slots(const struct cluster *c, const struct node *candidate, const struct codec_header *h, uint8_t *out)
{
    const struct node *master = candidate->master;
    bool with_doubtful = master->config_epoch == h->config_epoch && !candidate->sync.capable;

    for (unsigned byte = 0; byte < SLOT_BYTES; byte++)
        out[byte] = with_doubtful ? master->slots[byte] : (uint8_t)(master->slots[byte] & ~c->unclaimed[byte]);
    for (unsigned byte = 0; byte < SLOT_BYTES && master->open_count > 0; byte++)
        out[byte] &= (uint8_t)~c->claimed[byte];
}

static bool lacks_slots(const uint8_t *slots, const struct codec_header *h)
{
    for (unsigned byte = 0; byte < SLOT_BYTES; byte++)
        if ((slots[byte] & ~h->slots[byte]) != 0)
            return true;
    return false;
}

/*
 * A replica that was cut off during an import has none of those keys, and its master would delete the only copy when it comes back.
 * So the candidate must have reached the last offset that the master has reported here, unless an operator has forced the election. If the
 * latest slots came by an atomic migration, the offset of their claim is enough.
 */
static bool may_get_slots(const struct node *master, const struct codec_header *h)
{
    const uint64_t needed = master->claim_offset > 0 ? master->claim_offset : master->repl_offset;

    return (h->mflags & CODEC_MFLAG_FORCE_ACK) != 0 || (needed > 0 && h->offset >= needed);
}

/*
 * Whether the candidate still claims slots that have moved to another master. With a newer epoch it could take them back, so it must
 * first learn their new owner from the answers to its PINGs.
 */
static bool claims_lost_slots(const struct cluster *c, const struct node *master, const struct codec_header *h)
{
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        const struct node *owner = c->owner[slot];

        if (bit_get(h->slots, slot) && owner != NULL && owner != master && owner->config_epoch > h->config_epoch)
            return true;
    }
    return false;
}

static bool needs_update(const struct cluster *c, const struct node *candidate, const struct codec_header *h, const uint8_t *slots)
{
    const struct node *master = candidate->master;
    bool lacks_epoch = master->config_epoch > h->config_epoch;

    if (lacks_epoch && candidate->sync.capable) /* a member of a synchronous shard has every committed write */
        return true;
    if ((!node_is_voter(c->myself) && master->open_count == 0) || !node_is_master(master)) /* a source may have given all away */
        return false;
    return (lacks_slots(slots, h) ? may_get_slots(master, h) : lacks_epoch) && !claims_lost_slots(c, master, h);
}

void missed_claim_on_request(struct cluster *c, struct node *candidate, const struct codec_header *h)
{
    uint8_t slots[SLOT_BYTES];

    if (candidate->master == NULL || candidate->master->config_epoch < h->config_epoch)
        return;
    /* An UPDATE cannot carry an open claim. Only its source may leave the slots out, because it can take them back (departure.h). */
    if (candidate->master->open_count > 0 && !departure_retains_claim(c, candidate->master))
        return;
    reported_slots(c, candidate, h, slots);
    if (needs_update(c, candidate, h, slots))
        message_send_slots(c, candidate, candidate->master, slots);
}

void missed_claim_on_header(struct cluster *c, struct node *sender, const struct codec_header *h)
{
    const struct node *master = sender->master;

    if (master != NULL && node_is_voter(master) && node_is(master, NODE_FAIL) && !node_is_standby(sender) && slots_are_none(h->slots))
        missed_claim_on_request(c, sender, h);
}

void missed_claim_on_update(struct cluster *c, const struct node *subject, const struct codec_update *update)
{
    if (subject != c->myself->master || update->config_epoch != subject->config_epoch || !c->failover->election.sent || sync_is_on(c))
        return;
    for (unsigned byte = 0; byte < SLOT_BYTES; byte++)
        c->failover->election.reported_slots[byte] |= update->slots[byte];
}
