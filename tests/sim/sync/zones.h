/*
 * zones.h - histories in which zones and nodes are lost one after another (docs/internals/cluster.md, Z).
 *
 * The seed chooses one of the stories in zones.c, and whether the shards are synchronous. There are no random faults, and no operator helps
 * unless the story says so. The invariants of oracle.h hold throughout.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_ZONES_H
#define CAIRN_TESTS_SIM_SYNC_ZONES_H

#include "../world.h"
#include "wire.h"

struct scene;

struct zones {
    const struct story *story; /* NULL in other kinds of histories */
    bool synchronous;
    unsigned count, of[SCENE_NODES_MAX];
};

/* These replace what history.c has drawn: the shape before the servers exist, and the rest before the world does. */
void zones_draw_shape(struct scene *scene);
void zones_draw_world(struct scene *scene, struct world_options *world);

void zones_configure(const struct scene *scene, unsigned node, struct cluster_config *config);
void zones_play(struct scene *scene);

#endif
