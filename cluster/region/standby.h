/*
 * standby.h - decides which region each node belongs to, and which nodes are standby nodes.
 */
#ifndef CAIRN_CLUSTER_REGION_STANDBY_H
#define CAIRN_CLUSTER_REGION_STANDBY_H

#include "cluster/region/region_state.h"

/* Sets the region of a node, and with it NODE_STANDBY. */
void standby_set_region(struct cluster *c, struct node *n, const char *name);

/* Sets NODE_STANDBY of all nodes whose region is known. */
void standby_classify(struct cluster *c);

/* Follows the `region` directive as far as that is safe, and begins or ends generation 1. With `warn`, it logs an ignored directive. */
void standby_review(struct cluster *c, bool warn);

/* The region of the other standby nodes, or "" if none is known. */
const char *standby_name(const struct cluster *c);

/* The standby nodes that replicate this node's shard, whether they are up or not. */
unsigned standby_copies(const struct cluster *c);
bool standby_is_copy(const struct cluster *c, const struct node *n);

/*
 * A node that joins while the standby is down learns its name from the active nodes. The first function appends that extension and
 * returns how many it has written. The second takes the name from a message, after its gossip.
 */
unsigned standby_write_name(const struct cluster *c, struct buf *message);
void standby_learn_name(struct cluster *c, const char *name);

#endif
