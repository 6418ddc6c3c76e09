/*
 * ledger_priv.h - the core's ledger from inside: ledger_rules.c changes it, and ledger_map.c applies it to the slot map.
 */
#ifndef CAIRN_CLUSTER_SYNC_LEDGER_PRIV_H
#define CAIRN_CLUSTER_SYNC_LEDGER_PRIV_H

#include "cluster/sync/ledger_rules.h"
#include "cluster/sync/sync_state.h"

struct ledger_state {
    struct ledger ledger;
    struct ledger_versions versions;
    bool leading; /* this node is the master, and has made a version since it became one */
    bool look;    /* the rules must be applied at the end of this step */

    /* On a master */
    uint64_t changed[SLOTS];       /* the version that gave each slot its state */
    uint8_t owned[SLOT_BYTES];     /* this node's slots when the rules were last applied */
    uint8_t uncounted[SLOT_BYTES]; /* stale slots that may have keys of which the core does not know */
    uint8_t ordered[SLOT_BYTES];   /* stale slots whose keys the driver is deleting */
    uint8_t contested[SLOT_BYTES]; /* taken slots that the map has lost to a claim of another shard */
    msec_t contested_ms;           /* when that last happened */
};

/* A new master repeats the whole ledger in its own log. Nothing is firm until that is committed. Does nothing if it leads already. */
void ledger_lead(struct cluster *c, struct ledger_state *st);

/* Both make a new version, unless the last one is still unsaved. */
void ledger_set_slot(struct ledger_state *st, unsigned slot, enum ledger_slot state);
void ledger_clear(struct cluster *c, struct ledger_state *st);

/* The shard's master with the greatest epoch; NULL if none is known. */
struct node *ledger_newest_master(const struct cluster *c, const char *shard);

#endif
