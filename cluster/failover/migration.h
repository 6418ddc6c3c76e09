/*
 * migration.h - a replica of a master that has many moves to a master that lost all of its own (docs/internals/cluster.md, O).
 */
#ifndef CAIRN_CLUSTER_FAILOVER_MIGRATION_H
#define CAIRN_CLUSTER_FAILOVER_MIGRATION_H

#include "cluster/failover/failover_state.h"

/* Cron. */
void migration_tick(struct cluster *c);

#endif
