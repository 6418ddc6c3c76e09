/*
 * departure.h - slots that this node offers to the target of an atomic migration.
 *
 *   none --departure_offer--> offered --a claim--> retained --departure_on_header--> dropping --DROPPED--> none
 *                                |                     '--departure_tick: the target has failed--> claimed back
 *                                '--departure_withdraw--> none
 *
 * The target's claim is open at first (claim.h), and yields if a replica of this node is elected meanwhile. That replica must still have
 * the keys then. So they are *retained* until the new owner itself says that its claim is settled; an UPDATE from another node cannot say
 * that. A retained slot is one that is still departing, also in nodes.conf, but has another owner.
 */
#ifndef CAIRN_CLUSTER_OWNERSHIP_DEPARTURE_H
#define CAIRN_CLUSTER_OWNERSHIP_DEPARTURE_H

#include "cluster/ownership/update.h"

/*
 * These slots are offered to `target` (may be NULL), whose id is in the bytes of CLUSTER_EVENT_DEPARTING. It has agreed to import them,
 * so its next claim is a new one, even if it was their source and has not been heard since.
 */
void departure_offer(struct cluster *c, const struct node *target, const slot_t *slots, size_t count);

/* The job has ended without a claim by its target. Slots that another node has claimed meanwhile remain retained. */
void departure_withdraw(struct cluster *c, const slot_t *slots, size_t count);

/*
 * This shard has lost a slot. A replica that lags, or a replaced master that becomes one, may still receive keys of the slot, and take over
 * before it receives their deletion. So the node remembers the slot until it has caught up as a replica, which departure_tick notices.
 */
void departure_note_left(struct cluster *c, slot_t slot);

/*
 * On a replica that takes over. It retains what its master had lost, if the new owner's claim is open, that node is failing, or the keys
 * have arrived after the claim.
 */
void departure_on_promotion(struct cluster *c);

/* Master n itself says that these are its slots, after update_claim. The retained keys of those that it has for sure are deleted. */
void departure_on_header(struct cluster *c, const struct node *n, const struct open_claim *open, const uint8_t *slots);

/* Whether the target has an open claim, and this node retains all its slots. The target's successor can then do without them. */
bool departure_retains_claim(const struct cluster *c, const struct node *target);

/* Claims retained slots back, openly, if their target has failed and its successor lacks them (docs/internals/cluster.md, C8). Cron. */
void departure_tick(struct cluster *c);

#endif
