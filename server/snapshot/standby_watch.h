/*
 * standby_watch.h - remembers when each node of the standby region last answered this node in its generation.
 *
 * Threads: the cluster service reports; any thread asks.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_STANDBY_WATCH_H
#define CAIRN_SERVER_SNAPSHOT_STANDBY_WATCH_H

#include "persistence/timeline/standby_nodes.h"

struct cluster;
struct node;
struct standby_watch;

struct standby_watch *standby_watch_new(void);
void standby_watch_free(struct standby_watch *w);

/* Call this at each tick. */
void standby_watch_look(struct standby_watch *w, const struct cluster *core);

/* It changes when a standby node is added, is removed, stops answering or answers again. */
uint64_t standby_watch_changes(struct standby_watch *w);

/*
 * Adds the standby nodes that may hold data. After the loss of this region, only their addresses lead to the masters that have gone on.
 * Returns false if this node is one of them, which the list may show before the node's role and generation do.
 */
bool standby_watch_list(struct node *n, struct standby_nodes *out);

#endif
