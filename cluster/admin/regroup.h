/*
 * regroup.h - changes the nodes of a replica group. The group does that safely by itself, once its master has a new group-nodes.
 */
#ifndef CAIRN_CLUSTER_ADMIN_REGROUP_H
#define CAIRN_CLUSTER_ADMIN_REGROUP_H

#include "cluster/admin/admin.h"

struct regroup {
    struct net_endpoint seed;
    const struct net_endpoint *joining; /* as group-nodes is to list them; a node is a witness if its own group-witnesses says so */
    size_t joining_count;
    const struct net_endpoint *leaving; /* those that are not listed have left already */
    size_t leaving_count;
    bool removes_standby; /* the operator has asked for that by the region's name */
    bool simulate;        /* only announce the steps */

    void (*announce)(void *context, const char *step);
    void *context;
};

/*
 * Returns when the new nodes are in sync and the old ones no longer count. All nodes then have saved the list, and group-bootstrap no.
 * It may be interrupted and called again. ERR_CLOSED: cancelled. Other errors have a text.
 */
enum err regroup_run(const struct admin *a, const struct regroup *r) WARN_UNUSED;

#endif
