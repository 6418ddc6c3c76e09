/*
 * region_step.h - connects the parts of this folder to the step of the core.
 */
#ifndef CAIRN_CLUSTER_REGION_REGION_STEP_H
#define CAIRN_CLUSTER_REGION_REGION_STEP_H

#include "cluster/region/region_state.h"

struct region_state *region_state_new(const struct cluster_options *options);
void region_state_free(struct region_state *r);

/* Appends this folder's variables to the last line of nodes.conf. */
void region_print(const struct cluster *c, struct buf *out);

/* False if the variable is not one of this folder. Otherwise *good tells whether its text is valid. */
bool region_parse(struct cluster *c, struct slice name, struct slice text, bool *good);

void region_on_event(struct cluster *c, const struct region_event *event);

/* Whether a message with this header may change the epochs, the slot map, a vote, a record or a failure report. */
bool region_accepts(const struct cluster *c, const struct codec_header *h);

/* These two take messages of any generation. The header comes first. Only the sender of the body may be unknown, and is then NULL. */
void region_on_header(struct cluster *c, struct node *sender, const struct codec_header *h);
void region_on_message(struct cluster *c, struct node *sender, const struct link *l, const struct codec_header *h,
                       const struct codec_region *message);

/* This node has adopted an activation after the first and has its new role, or CLUSTER RESET has returned it to generation 0. */
void region_on_generation(struct cluster *c);

/* Runs after every event, before elections. */
void region_run(struct cluster *c, enum cluster_event_type type);

/* Reports the status to the driver if it has changed. */
void region_report(struct cluster *c);

/* Sends what is due at the end of a step, after PROMOTE and SYNC. */
void region_send(struct cluster *c);

/* Adds a CLUSTER_REGION action, after a PERSIST if one is due. What it points to must come from action_take. */
void region_add_action(struct cluster *c, struct region_action action);

/* The slots of which this node may serve reads while it is a standby node. */
void region_held_slots(const struct cluster *c, uint8_t out[SLOT_BYTES]);

#endif
