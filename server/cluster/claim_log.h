/*
 * claim_log.h - tells the replicas of an asynchronous master, in its log, how its claim of slots has changed.
 *
 * A replica may get the stream long before the bus tells it of a move. If it took over meanwhile, it would claim lost slots without their
 * keys, and leave gained slots to its master. The replicas of a synchronous shard have the ledger instead.
 */
#ifndef CAIRN_SERVER_CLUSTER_CLAIM_LOG_H
#define CAIRN_SERVER_CLUSTER_CLAIM_LOG_H

#include "base/types.h"

struct cluster_service;

struct claim_log {
    bool is_master;             /* after the last step. Otherwise the rest means nothing */
    bool has_changed;           /* its slots have, since `claimed` was compared with them */
    uint8_t held[SLOTS / 8];    /* its slots, and those whose loss it has not logged yet */
    uint8_t claimed[SLOTS / 8]; /* its slots, without those whose gain it has not logged yet */
    uint64_t epoch;             /* the config epoch that its replicas know */
};

/* Under the service's lock, after each step. While writes are paused it logs nothing, and a later call catches up. */
void claim_log_review(struct cluster_service *s);

/* slot_drop_options.announce. It keeps a deletion from overtaking a loss that a pause or a crash has kept out of the log. */
bool claim_log_announce_drop(void *service, slot_t first, slot_t last);

#endif
