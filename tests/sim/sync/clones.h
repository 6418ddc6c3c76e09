/*
 * clones.h - histories in which machines are cloned, rolled back to snapshots, and moved (docs/internals/identity.md).
 *
 * The world has one more machine than the layout, which is off except while it runs a clone. Beyond oracle.h:
 *
 * (1) A clone gives up its node ID, and its original neither does so nor loses its role.
 * (2) A node that is rolled back or moved keeps its ID, and becomes a full member again without an operator.
 * (3) So does a replica whose clone has run while it was paused.
 * (4) A master that starts with nothing but its ID is replaced by a replica.
 * (5) Two nodes of a group that doubt each other's past both become members again.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_CLONES_H
#define CAIRN_TESTS_SIM_SYNC_CLONES_H

struct scene;
struct world_options;

/* Amends what history.c has drawn. */
void clones_draw_world(struct scene *scene, struct world_options *w);

void clones_play(struct scene *scene);

#endif
