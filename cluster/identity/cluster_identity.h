/*
 * cluster_identity.h - the random number that tells one cluster from another (rules 15 and 16). A group has its list instead.
 */
#ifndef CAIRN_CLUSTER_IDENTITY_CLUSTER_IDENTITY_H
#define CAIRN_CLUSTER_IDENTITY_CLUSTER_IDENTITY_H

#include "cluster/identity/identity_state.h"

/* 0 if this node has none. */
uint64_t cluster_identity_get(const struct cluster *c);

/* Whether the sender of this note belongs to another cluster. */
bool cluster_identity_conflicts(const struct cluster *c, const struct identity_note *note);

/*
 * Looks at every message that has a known node's ID. If it returns true, that node belongs to another cluster now, and nothing else may
 * use the message.
 */
bool cluster_identity_takes_message(struct cluster *c, struct link *l, struct node *sender, const struct codec_header *h,
                                    const struct identity_note *note);

/* How much of a message may be used. Every PING is answered. */
enum trust { TRUST_NOTHING, TRUST_NO_GOSSIP, TRUST_ALL };

/*
 * Learns from a message of an admitted process, or from one that completes a handshake with `sender`. With TRUST_NO_GOSSIP, the message
 * must not introduce any node.
 */
enum trust cluster_identity_trust(struct cluster *c, const struct link *l, struct node *sender, const struct codec_header *h,
                                  const struct identity_note *note);

/* Takes the identity of the note, provided that it has one and that its sender knows this node. */
void cluster_identity_follow(struct cluster *c, const struct identity_note *note);

/* Draws the identity of a new cluster, and gives it up when only this node is left and lacks slots. */
void cluster_identity_tick(struct cluster *c);

/* For CLUSTER RESET, and for a node whose region gives way to a later generation. */
void cluster_identity_forget(struct cluster *c);

/* An operator has freed slots, perhaps to merge two clusters. This node has no identity until all slots have owners again. */
void cluster_identity_suspend(struct cluster *c);

#endif
