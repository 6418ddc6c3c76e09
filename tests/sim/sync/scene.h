/*
 * scene.h - everything that one history of synchronous replication consists of. The files of this folder share it.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_SCENE_H
#define CAIRN_TESTS_SIM_SYNC_SCENE_H

#include "../checker.h"
#include "../layout.h"
#include "../regions/regions.h"
#include "faults.h"
#include "grouping.h"
#include "history.h"
#include "ledger.h"
#include "oracle.h"
#include "outbreak.h"
#include "server.h"
#include "zones.h"

enum { SCENE_TEXT_MAX = 160 };

struct scene {
    struct world *world;
    struct checker checker; /* keeps the first violation */
    struct layout layout;   /* shard k has the slots that node k has at the beginning */
    struct rng rng;
    struct plant plant;
    bool moving, verbose;

    /* Drawn from the seed. */
    msec_t node_timeout_ms, lease_ms, replica_timeout_ms;
    msec_t sync_max_ms, load_max_ms; /* how long a sync of the log and a rewind or full sync take */
    msec_t patience_ms;              /* 0: nodes do not fall sick */
    unsigned min_copies;
    bool full_coverage, reads_when_down;
    unsigned write_one_in, read_one_in; /* turns of a server */
    bool wary_writers;                  /* clients do not write to a master that cannot commit */
    bool ignores_state;                 /* synchronous shards serve in cluster_state:fail too, on which their safety must not depend */

    struct server servers[SCENE_NODES_MAX];
    struct wire wire;
    struct grouping grouping;
    struct oracle oracle;
    struct record_ledger ledger;
    struct faults faults;
    struct outbreak outbreak;
    struct cargo cargo;
    struct mover mover;
    struct zones zones;
    struct regions regions;
    bool blackout; /* the crashes that happen now are power cuts */

    uint32_t writes, histories; /* the last ids that were given out */
    unsigned links;
    msec_t hang_ms; /* how long a shard was not served after its master hung */
    struct sync_counts counts;
};

static inline uint64_t scene_below(struct scene *scene, uint64_t bound)
{
    return rng_below(&scene->rng, bound);
}

static inline bool scene_one_in(struct scene *scene, uint64_t n)
{
    return rng_below(&scene->rng, n) == 0;
}

static inline bool scene_has_bug(const struct scene *scene, enum server_bug bug)
{
    return scene->plant.server_bug == bug;
}

uint64_t scene_copy_id(struct scene *scene);

/* The node that has this id now; NOBODY if there is none. */
int scene_node_named(const struct scene *scene, const char *id);

/* The shard whose slots the node or its master has, according to the node itself; NOBODY if it is down or there is none. */
int scene_shard_of(const struct scene *scene, unsigned node);

/* A node that holds itself to be the shard's master, preferably the one with the greatest epoch; NOBODY if there is none. */
int scene_master_of(const struct scene *scene, unsigned shard);

/* Writes a record with the nodes' numbers in place of their ids. */
void scene_describe(const struct scene *scene, const struct sync_record *record, char out[SCENE_TEXT_MAX]);

/* Prints a line about the node, with --verbose. */
void scene_log(const struct scene *scene, unsigned node, const char *format, ...) __attribute__((format(printf, 3, 4)));

#endif
