/*
 * stepdown.h - a master asks one of its replicas to take over (docs/internals/cluster.md, H).
 *
 * It does so when it is about to stop, when its files are damaged, and when it has lost data. The request is an MFSTART message from the
 * master to the replica, which Redis ignores.
 *
 * A loss shows at the start: nodes.conf remembers the id of the copy of the data that it belongs to, and the data has another one.
 * nodes.conf keeps the old id until the matter is settled, so a restart does not make the master forget it.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_STEPDOWN_H
#define CAIRN_CLUSTER_FAILOVER_STEPDOWN_H

#include "cluster/failover/failover_state.h"

/* After nodes.conf was loaded: compares the copy ids. */
void stepdown_open(struct cluster *c, const struct cluster_options *options);

/* The driver's report, which precedes every tick. Requests leave from here. */
void stepdown_on_replication(struct cluster *c, const struct cluster_replication *r);

/* Whether n is a healthy, reachable and electable replica of this master, with a complete copy. */
bool stepdown_is_successor(const struct cluster *c, const struct node *n);

/*
 * Asks that replica, or the best one if it is NULL, for one planned failover. `reason` completes "because this master ..." in the log.
 * Returns NULL if the request has left, or else why it has not. The failover is under way while c->failover->manual.end is set.
 */
const char *stepdown_hand_over(struct cluster *c, struct node *replica, const char *reason);

/* MFSTART from this replica's master. */
void stepdown_on_request(struct cluster *c, const struct codec_header *h);

/* This node has become a master, but its data is no longer the copy for which it was chosen. */
void stepdown_note_loss(struct cluster *c);

/* The operator lets a master that has lost data serve what it has. False: it has not lost any. */
bool stepdown_accept_loss(struct cluster *c);

#endif
