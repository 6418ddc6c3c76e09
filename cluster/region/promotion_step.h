/*
 * promotion_step.h - connects promotions and switchovers to the step of the core.
 */
#ifndef CAIRN_CLUSTER_REGION_PROMOTION_STEP_H
#define CAIRN_CLUSTER_REGION_PROMOTION_STEP_H

#include "cluster/region/promotion.h"
#include "cluster/region/region_state.h"

struct promotion_state *promotion_state_new(void);
void promotion_state_free(struct promotion_state *s);

/* The variable `attempts` of nodes.conf. */
void promotion_print(const struct cluster *c, struct buf *out);
bool promotion_parse(struct cluster *c, struct slice text) WARN_UNUSED;

void promotion_on_event(struct cluster *c, const struct promotion_event *event);
void promotion_on_message(struct cluster *c, const struct node *sender, const struct link *l, struct slice bytes);
void promotion_on_replication(struct cluster *c, const struct cluster_replication *r);
void promotion_on_generation(struct cluster *c);

/* The sender offers its activation. False if this node must not adopt it yet, because it has promised its data to a later generation. */
bool promotion_admits(struct cluster *c, const struct codec_header *h);

void promotion_run(struct cluster *c, enum cluster_event_type type);
void promotion_send(struct cluster *c);

#endif
