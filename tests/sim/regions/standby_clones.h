/*
 * standby_clones.h - all machines of the standby are cloned, and an operator tries to promote the clones at their new addresses.
 *
 * (1) Production never leaves its generation, and goes on serving. The audit finds any acknowledged write that it loses.
 * (2) No clone takes the place of a standby node that is running.
 *
 * The operator never uses FORCE, which would declare the clones the real standby.
 */
#ifndef CAIRN_TESTS_SIM_REGIONS_STANDBY_CLONES_H
#define CAIRN_TESTS_SIM_REGIONS_STANDBY_CLONES_H

struct scene;
struct world_options;

/* Adds a spare machine for each node of region 1. They come after the nodes of the layout, and must be stopped at once. */
void standby_clones_draw_world(struct scene *scene, struct world_options *w);

/* Region 0 is active, and all is settled. The clones are still running afterwards. */
void standby_clones_play(struct scene *scene);

#endif
