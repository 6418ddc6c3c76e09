/*
 * maintain_priv.h - what the background threads share.
 */
#ifndef CAIRN_ENGINE_SET_MAINTAIN_MAINTAIN_PRIV_H
#define CAIRN_ENGINE_SET_MAINTAIN_MAINTAIN_PRIV_H

#include "engine/set/maintain/maintain.h"
#include "engine/set/txn/internal.h"

struct maintenance {
    struct background keeper, thinner; /* the evictor's is in struct maxdata */
    struct txn *keeper_txn, *evictor_txn;
    set_expire_fields *expire_fields; /* may be NULL */
    atomic_bool expire_enabled;
    struct compact_state *compact;
};

struct compact_state *compact_state_new(void); /* reclaim.c; released with free */

void keeper_run(void *set);
void thinner_run(void *set);
void evictor_run(void *set);

void rank_build_cycle(struct set *s, int64_t until_us); /* on the keeper's thread; CLOCK_MONOTONIC */

#endif
