/*
 * ownership_state.h - the state of slots that are changing hands, c->ownership. The slot map itself is in model/core.h.
 */
#ifndef CAIRN_CLUSTER_OWNERSHIP_OWNERSHIP_STATE_H
#define CAIRN_CLUSTER_OWNERSHIP_OWNERSHIP_STATE_H

#include "cluster/model/node.h"

enum {
    FREE_SLOT_MS = 500, /* redis-cli asks again at once, also on a busy machine */
};

struct ownership_state {
    uint8_t free[SLOT_BYTES]; /* DELSLOTS was refused, for nobody owns it: no claim takes it before free_until (update.c, rule 6) */
    msec_t free_until;
    uint8_t forgone[SLOT_BYTES];  /* this node has left it unassigned when it took over, and may still have keys of it */
    uint8_t left[SLOT_BYTES];     /* this shard has lost it, and keys of it may still be on their way here: departure.h */
    msec_t left_at;               /* when the last of these was lost; 0: there are none */
    uint8_t arriving[SLOT_BYTES]; /* keys come by an atomic migration: arrival.h */
    unsigned arriving_count;
    uint64_t claim_number; /* of this node's last open claim */
    msec_t offered_at;     /* when this node last offered slots */
    bool awaits_heir;      /* the last slot of this shard has gone to an open claim, and this node follows who settles it */
    bool suspects_heir;    /* all its slots have gone to one empty node during an import, and this node has not followed that one */
    slot_t last_slot;
    struct { /* replica: the marks of its master: inherit.h */
        struct node *migrating[SLOTS], *importing[SLOTS];
        unsigned migrating_count, importing_count;
        uint8_t taken[SLOT_BYTES];
        uint64_t taken_epoch;
        struct logged_claim { /* see logged_claim.h */
            uint8_t gained[SLOT_BYTES], lost[SLOT_BYTES];
            uint64_t epoch;
            bool is_known;
        } logged;
    } inherit;
};

#endif
