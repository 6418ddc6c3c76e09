/*
 * history.h - one history of a cluster with synchronous shards, from a seed (docs/internals/sync-replication.md).
 *
 * The mode is turned on, faults strike for some seconds, and then they end. oracle.h lists what must hold throughout. After the faults
 * every shard must serve again, with all its replicas in the set. In some histories one more node then dies for good, and the shards must
 * serve once more.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_HISTORY_H
#define CAIRN_TESTS_SIM_SYNC_HISTORY_H

#include "plants.h"

#include <stdint.h>

struct sync_options {
    uint64_t seed;
    unsigned seconds;          /* of faults; 0: drawn from the seed */
    const struct plant *plant; /* NULL: none */
    bool group;                /* the nodes form a replica group (grouping.h) */
    bool moving;               /* slots move between the shards (mover.h) */
    bool zones;                /* zones are lost one after another, without random faults (zones.h) */
    bool clones;               /* machines are cloned, rolled back and moved (clones.h) */
    bool new_masters;          /* the faults aim at masters that have just been promoted (faults.h) */
    bool sick;                 /* nodes fall sick (outbreak.h) */
    bool regions;              /* a second region stands by (../regions/regions.h) */
    bool asynchronous;         /* with regions: no shard is synchronous */
    bool cloned_standby;       /* with regions: all standby machines are cloned (../regions/standby_clones.h) */
    bool verbose;
};

struct sync_counts {
    unsigned long long faults, replies, terms, promotions, joins, drops, rewinds, moves;
    unsigned long long copies, joint_copies, refetches, region_promotions, switchovers;
    long long promotion_ms, switchover_ms; /* the longest ones without faults */
};

struct sync_result {
    bool ok;
    char text[512]; /* what was violated */
    unsigned nodes;
    bool doomed; /* the faults destroyed more than a shard can survive, so it did not have to serve again */
    struct sync_counts counts;
    int64_t simulated_ms, settled_ms;
    double hang_patiences; /* from the hang of a master until its shard was served again; 0: none hung */
    uint64_t steps;
};

struct sync_result sync_history(const struct sync_options *options);

struct scene;

void history_run_for(struct scene *scene, int64_t duration_ms);

/* Runs until every shard serves with all its replicas. `after` names the last event, for the message if that never happens. */
void history_settle(struct scene *scene, const char *after);

#endif
