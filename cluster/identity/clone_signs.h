/*
 * clone_signs.h - whether a message may come from a clone of all machines of this cluster or group (rules 11 to 13).
 */
#ifndef CAIRN_CLUSTER_IDENTITY_CLONE_SIGNS_H
#define CAIRN_CLUSTER_IDENTITY_CLONE_SIGNS_H

#include "cluster/identity/identity_state.h"

/* For a process that claims to be n at an address where this node has not found n. The message has a note. */
bool clone_signs_in_group(const struct cluster *c, const struct node *n, const struct codec_header *h, const struct identity_note *note);
bool clone_signs_in_cluster(const struct cluster *c, const struct node *n, const struct codec_header *h, const struct identity_note *note);

/* For an unknown node that answers a handshake. */
bool clone_signs_in_stranger(const struct cluster *c, const struct codec_header *h, const struct identity_note *note, struct slice message);

/* Whether the sender remembers a start of this node that this node never made. */
bool clone_signs_knows_my_clone(const struct cluster *c, const struct identity_note *note);

#endif
