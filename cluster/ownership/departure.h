/*
 * departure.h - slots that this node offers to the target of an atomic migration.
 *
 *   none --departure_offer--> offered --a claim--> retained --departure_on_header--> dropping --DROPPED--> none
 *                                '--departure_withdraw--> none
 *
 * The target's claim is open at first (claim.h), and yields if a replica of this node is elected meanwhile. That replica must still have
 * the keys then. So they are *retained* until the new owner itself says that its claim is settled; an UPDATE from another node cannot say
 * that. A retained slot is both departing and dropping, also in nodes.conf.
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

/* The slot is about to go to another node, and is marked as dropping if its keys here are copies. */
void departure_on_claim(struct cluster *c, slot_t slot);

/* On a replica that takes over. It retains what its master had lost, if the new owner's claim is open or that node is failing. */
void departure_on_promotion(struct cluster *c);

/* Master n itself says that these are its slots, after update_claim. The retained keys of those that it has for sure are deleted. */
void departure_on_header(struct cluster *c, const struct node *n, const struct open_claim *open, const uint8_t *slots);

#endif
