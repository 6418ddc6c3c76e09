/*
 * turmoil.h - the faults that concern regions, and an operator who sends promotions and switchovers at any moment to any node.
 */
#ifndef CAIRN_TESTS_SIM_REGIONS_TURMOIL_H
#define CAIRN_TESTS_SIM_REGIONS_TURMOIL_H

#include "base/types.h"

struct scene;

enum turmoil_kind {
    TURMOIL_LOCAL = 1,    /* the faults of sync/faults.h in both regions, and lossy networks */
    TURMOIL_MOVES = 2,    /* slots move */
    TURMOIL_LINK = 4,     /* the link between the regions is slow or cut, and single copies lag */
    TURMOIL_COPIES = 8,   /* standby nodes need full syncs, change shards and lose their disks */
    TURMOIL_COMMANDS = 16 /* promotions and switchovers, with faults aimed at their participants */
};

struct turmoil {
    unsigned crash_rate, local_one_in; /* drawn from the seed */
    unsigned kinds;
    unsigned lost;   /* one bit for each node that stays down */
    unsigned bound;  /* one bit for each node that was prepared or had yielded at the last turn */
    bool is_severed; /* the link stays cut */
};

/* Runs with these kinds of turmoil. What they have broken stays broken for a while. */
void turmoil_run(struct scene *scene, unsigned kinds, msec_t duration_ms);

/* Repairs everything except `lost` and `is_severed`. */
void turmoil_end(struct scene *scene);

/* Stops the node, and adds it to `lost`. */
void turmoil_lose(struct scene *scene, unsigned node);

/* Every SERVER_TURN_MS. */
void turmoil_turn(struct scene *scene);

#endif
