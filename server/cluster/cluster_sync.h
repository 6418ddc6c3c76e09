/*
 * cluster_sync.h - makes the cluster core the keeper of the in-sync set's record for replication (server/replication/sync/repl_sync.h).
 */
#ifndef CAIRN_SERVER_CLUSTER_CLUSTER_SYNC_H
#define CAIRN_SERVER_CLUSTER_CLUSTER_SYNC_H

struct cluster_service;
struct repl;

/* Call it once, after the core's first step. */
void cluster_sync_attach(struct cluster_service *s, struct repl *r);

#endif
