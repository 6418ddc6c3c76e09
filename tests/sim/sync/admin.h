/*
 * admin.h - the operator of a cluster with synchronous shards.
 *
 * The operator adds and forgets nodes, and deals with two known limits of elections by vote. Choosing the master of a synchronous shard is
 * left to the cluster.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_ADMIN_H
#define CAIRN_TESTS_SIM_SYNC_ADMIN_H

#include "cluster/cluster.h"

enum { ADMIN_TURN_MS = 500 };

struct scene;

/* Runs a CLUSTER command on the node, unless it is down or frozen. */
void admin_command(struct scene *scene, unsigned node, enum cluster_command_type type, const char *words);

/* CONFIG SET sync-replication, followed by CONFIG REWRITE. */
void admin_set_mode(struct scene *scene, unsigned node, bool on);

/*
 * Every ADMIN_TURN_MS: forgets the nodes that no longer exist, brings empty nodes back into the cluster, and gives replicas to shards that
 * have fewer nodes than sync-min-copies.
 */
void admin_turn(struct scene *scene);

#endif
