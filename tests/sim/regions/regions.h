/*
 * regions.h - a cluster or a group in two regions: its shape, its configuration and its operator. README.md has an overview.
 *
 * Region 0 has the first nodes and begins with the data. The nodes of region 1 start empty and join.
 */
#ifndef CAIRN_TESTS_SIM_REGIONS_REGIONS_H
#define CAIRN_TESTS_SIM_REGIONS_REGIONS_H

#include "../sync/history.h"
#include "async_mover.h"
#include "audit.h"
#include "cluster/region/promotion.h"
#include "traffic.h"
#include "turmoil.h"

enum { REGIONS_DELAY_MS = 40, REGIONS_JITTER_MS = 5 };

struct regions {
    bool on;
    bool is_synchronous;
    bool has_clones;    /* the world has a spare machine for each node of region 1 */
    bool adds_shard;    /* region 0 has a master without slots, which may be given some */
    unsigned copies;    /* of each shard in each region, at the beginning */
    unsigned first_far; /* the first node of region 1 */
    struct audit audit;
    struct turmoil turmoil;
    struct async_move moves[CARGO_SLOTS_MAX];
};

/* These three amend what history.c has drawn. */
void regions_draw_shape(struct scene *scene, const struct sync_options *options);
void regions_draw_data(struct scene *scene);
void regions_draw_world(struct scene *scene, struct world_options *w);

void regions_first_conf(const struct scene *scene, unsigned node, struct buf *out);
void regions_configure(const struct server *s, struct cluster_options *options);

/* Every SERVER_TURN_MS. */
void regions_turn(struct scene *scene);

unsigned regions_of(const struct scene *scene, unsigned node);
const char *regions_name_of(const struct scene *scene, unsigned node);
unsigned regions_size(const struct scene *scene, unsigned region);
unsigned regions_any_node(struct scene *scene, unsigned region);

/* The active region of the newest generation that any node has saved. */
unsigned regions_active(const struct scene *scene);

/* Sends CLUSTER REGION to the node. A switchover names the other region. False if the node does not accept it. */
bool regions_command(struct scene *scene, unsigned node, struct promotion_event command);

#endif
