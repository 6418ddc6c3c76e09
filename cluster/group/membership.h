/*
 * membership.h - derives the table of nodes, the roles and the slot map from the record, and steers the record to the list (rules 9 to 13).
 */
#ifndef CAIRN_CLUSTER_GROUP_MEMBERSHIP_H
#define CAIRN_CLUSTER_GROUP_MEMBERSHIP_H

#include "cluster/group/group_state.h"

/* Brings the table and this node's role up to date with the contacts and the record. */
void membership_review(struct cluster *c);

/* A node of this group has sent this hello unasked. It may be the only source of its address. */
void membership_on_hello(struct cluster *c, const struct codec_header *header, const struct hello *h);

/* The master of the newest record, or NULL if this node has not joined. */
struct node *membership_master(const struct cluster *c);

/* Whether n is in the in-sync set with the copy of the data that it has now, as far as this node knows. */
bool membership_is_in_sync(const struct cluster *c, const struct node *n);

/* For the master: whether n has been removed from the group, and so must leave the in-sync set. */
bool membership_has_ended(const struct cluster *c, const struct node *n);

/* For the master: adds one witness to the record, or removes one. Returns false if no change is due or could be stored. */
bool membership_steer(struct cluster *c, struct sync_record *record);

#endif
