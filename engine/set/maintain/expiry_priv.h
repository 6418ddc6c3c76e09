/*
 * expiry_priv.h - removes the keys whose time has come, in the background.
 */
#ifndef CAIRN_ENGINE_SET_EXPIRY_PRIV_H
#define CAIRN_ENGINE_SET_EXPIRY_PRIV_H

#include "engine/set/txn/internal.h"

struct expiry {    /* the progress of the expiry cycle */
    unsigned turn; /* of set_space_next */
    unsigned slot;
    struct space *space; /* that is gone through; NULL: the next one is to be picked */
    unsigned db;
    bool behind; /* a slot had more hints due than one visit takes: the next round follows at once */
};

/* Removes expired keys. Returns false if the time ran out first. */
bool expiry_cycle(struct set *s, struct expiry *x, int64_t until_us);

#endif
