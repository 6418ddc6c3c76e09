/*
 * maintain_priv.h - what the background threads share.
 */
#ifndef CAIRN_ENGINE_SET_MAINTAIN_MAINTAIN_PRIV_H
#define CAIRN_ENGINE_SET_MAINTAIN_MAINTAIN_PRIV_H

#include "engine/set/maintain/maintain.h"
#include "engine/set/slot/garbage.h"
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

/* ---- expiry.c ---- */

struct expiry {    /* the progress of the expiry cycle */
    unsigned turn; /* of set_space_next */
    unsigned slot;
    struct space *space; /* that is gone through; NULL: the next one is to be picked */
    unsigned db;
    bool behind; /* a slot had more hints due than one visit takes: the next round follows at once */
};

/* Removes expired keys. Returns false if the time ran out first. */
bool expiry_cycle(struct set *s, struct expiry *x, int64_t until_us);

/* ---- reaper.c ---- */

struct reaper { /* what the keeper is at */
    struct garbage of;
    lsn_t born;        /* of the family */
    uint64_t bytes;    /* of the rows that it has removed of this one */
    struct buf behind; /* the last row that it has removed of this one */
    msec_t caught_up_ms, paced_ms;
    size_t backlog_allowed; /* when it fell behind */
    uint64_t rows;          /* that it has removed since then */
    unsigned long_holds;    /* to which it has given way since its list was last empty */
    msec_t long_hold_ms;    /* the time of the latest, which tells them apart */
};

void reaper_find(struct set *s); /* what an earlier life left */
bool reaper_is_busy(struct set *s);
void reaper_cycle(struct set *s, struct reaper *r);

#endif
