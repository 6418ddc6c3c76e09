/*
 * slot_loss.h - tells the replicas of an asynchronous master, in its log, which slots it has given up.
 *
 * A replica may get the stream long before the bus tells it of a move. If it took over meanwhile, it would claim these slots without their
 * keys. The replicas of a synchronous shard learn it from the ledger instead.
 */
#ifndef CAIRN_SERVER_CLUSTER_SLOT_LOSS_H
#define CAIRN_SERVER_CLUSTER_SLOT_LOSS_H

#include "base/types.h"

#include <stdbool.h>

struct cluster_service;

/* Under the service's lock, after each step. While writes are paused it logs nothing, and a later call catches up. */
void slot_loss_review(struct cluster_service *s);

/* slot_drop_options.announce. It keeps a deletion from overtaking a loss that a pause or a crash has kept out of the log. */
bool slot_loss_announce_drop(void *service, slot_t first, slot_t last);

#endif
