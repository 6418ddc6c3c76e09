/*
 * reaper_priv.h - removes the rows of deleted collections in the background.
 */
#ifndef CAIRN_ENGINE_SET_REAPER_PRIV_H
#define CAIRN_ENGINE_SET_REAPER_PRIV_H

#include "engine/set/slot/garbage.h"
#include "engine/set/txn/internal.h"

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
