/*
 * two_clusters.h - histories in which an operator's mistakes connect two clusters that have no cluster-secret (identity.md, rule 15).
 *
 * (1) A node that has stayed in its cluster never lists one that has stayed in the other.
 * (2) Afterwards both clusters serve, and each slot has an owner that belongs to that cluster.
 * (3) The nodes of a cluster that begins with two identities agree on one.
 */
#ifndef CAIRN_TESTS_SIM_TWO_CLUSTERS_H
#define CAIRN_TESTS_SIM_TWO_CLUSTERS_H

#include "failover.h"

/* planted_bugs has IDENTITY_BUG_* bits. */
struct failover_result two_clusters_history(const struct failover_options *options);

#endif
