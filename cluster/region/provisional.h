/*
 * provisional.h - whether a standby node may lead clients to the region whose activation it has adopted (rules R6 and R8).
 */
#ifndef CAIRN_CLUSTER_REGION_PROVISIONAL_H
#define CAIRN_CLUSTER_REGION_PROVISIONAL_H

#include "cluster/region/region_state.h"

/* This node has entered a generation. is_vouched: it has taken part in the switchover, or has just been met by a cluster. */
void provisional_on_generation(struct cluster *c, bool is_vouched);

/* Runs after every event. */
void provisional_review(struct cluster *c);

/* This node has refused the activation that this sender has passed on. */
void provisional_send_refusal(struct cluster *c, const char *sender);

/* A REGION_MESSAGE_REFUSAL from a member. */
void provisional_on_refusal(struct cluster *c, const struct node *sender, const struct codec_header *h);

#endif
