/*
 * unlisted_standby.h - a node whose list at the start has none of the standby nodes that it knows (rule 21).
 */
#ifndef CAIRN_CLUSTER_GROUP_UNLISTED_STANDBY_H
#define CAIRN_CLUSTER_GROUP_UNLISTED_STANDBY_H

#include "cluster/group/group_state.h"

/* Decides whether the standby remains a member although it is unlisted. Call this before former nodes are forgotten. */
void unlisted_standby_review(struct cluster *c);

/* HELLO_LISTS_STANDBY and HELLO_KEEPS_STANDBY, by which one node's old file does not overrule the rest of its region. */
unsigned unlisted_standby_flags(const struct cluster *c);

/* This node has a trusted record from the sender. If it must not adopt it before the operator has decided, it stops serving instead. */
bool unlisted_standby_defers(struct cluster *c, const char *sender, const struct sync_record *record);

#endif
