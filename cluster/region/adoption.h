/*
 * adoption.h - entering a new generation, and passing it on to nodes that are still in an older one.
 */
#ifndef CAIRN_CLUSTER_REGION_ADOPTION_H
#define CAIRN_CLUSTER_REGION_ADOPTION_H

#include "cluster/region/region_state.h"

/*
 * Commits an activation of a newer generation: this node adopts it, and sends it to all others once that is durable. Takes the shards
 * and zeroes *a.
 */
void adoption_commit(struct cluster *c, struct activation *a);

/* Sends this node's activation on a link whose peer has an older generation. */
void adoption_offer(struct cluster *c, const struct link *l);

/* The body of a REGION_MESSAGE_ACTIVATION from any sender. */
void adoption_on_message(struct cluster *c, const struct codec_header *h, struct slice bytes);

/* In a group: whether the record in this sender's hello or message may replace this node's. */
bool adoption_trusts_record(struct cluster *c, const char *sender, const struct sync_record *record);

/* In a group: whether a promotion that this sender announces must wait, because this node's list lacks the standby. */
bool adoption_needs_list(const struct cluster *c, const char *sender);

/* Whether the unknown sender of this PING has evidently replaced the active nodes that this standby node knows. */
bool adoption_welcomes(const struct cluster *c, const struct codec_header *h, const struct codec_extensions *extensions);

/* Runs after every event, and takes up an activation that was deferred. */
void adoption_run(struct cluster *c);

/* Sends what an adoption has made due. */
void adoption_send(struct cluster *c);

/* CLUSTER RESET returns the node to generation 0. */
void adoption_reset(struct cluster *c);

#endif
