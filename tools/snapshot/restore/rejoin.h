/*
 * rejoin.h - restore --rejoin: asks a running cluster which of its masters a restored one is going to replace.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_REJOIN_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_REJOIN_H

#include "tools/snapshot/client/link.h"
#include "tools/snapshot/timeline/plan.h"

/* Zeroed is empty. */
struct rejoin {
    size_t source;                                         /* the index of the master to restore */
    struct buf lost_ids;                                   /* the nodes to forget: IDs of MANIFEST_NODE_ID_BYTES each, without separators */
    char host[MANIFEST_ADDRESS_MAX], port[8], bus_port[8]; /* of the node that was asked */
};

/* Fails unless the plan restores the cluster that runs there: that knows a node of the backup, or has the same owner. */
enum err rejoin_check_cluster(const struct link_options *cluster, const struct repository *r, struct plan *plan) WARN_UNUSED;

/*
 * node: the master to restore, from 1; 0: the only one with slots that the cluster does not serve. Slots that working masters own now are
 * taken from that source. It fails if the shard is not lost, or still has a running replica. Call rejoin_fini in any case.
 */
enum err rejoin_plan(const struct link_options *cluster, struct sources *sources, size_t node, struct rejoin *out) WARN_UNUSED;
void rejoin_fini(struct rejoin *r);

#endif
