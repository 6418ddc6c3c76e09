/*
 * successor.h - a node that starts as a master hands over to a replica that has more of its log (rule 8).
 */
#ifndef CAIRN_CLUSTER_IDENTITY_SUCCESSOR_H
#define CAIRN_CLUSTER_IDENTITY_SUCCESSOR_H

#include "cluster/identity/identity_state.h"

/* Whether this is a master that is still being checked, and may yet turn out to lack the end of its log. */
bool successor_is_possible(const struct cluster *c);

/* Updates the saved gap. Returns whether this master must wait for a replica to take over. */
bool successor_review(struct cluster *c);

/* The replica that this master should ask to take over now, or NULL. */
struct node *successor_to_ask(const struct cluster *c);

#endif
