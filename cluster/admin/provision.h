/*
 * provision.h - gives a new node what neither replication nor a slot migration brings. Repeating a call changes nothing.
 */
#ifndef CAIRN_CLUSTER_ADMIN_PROVISION_H
#define CAIRN_CLUSTER_ADMIN_PROVISION_H

#include "cluster/admin/admin.h"

struct provision {
    const struct net_endpoint *from, *to;
    const struct net_endpoint *archive_from; /* the model for the archive-* settings; with NULL the node keeps its own */
    bool is_group;                           /* a group replicates its users, and derives its sync-* settings */
};

/* Copies and saves the users, the login between nodes, and the archive-* and sync-* settings. It deletes users that `from` lacks. */
enum err provision_settings(const struct admin *a, const struct provision *p) WARN_UNUSED;

/* Fails if the nodes could not connect on the bus: `to` has another cluster-secret, cannot have any, or differs in tls-cluster. */
enum err provision_check_bus(const struct admin *a, const struct provision *p) WARN_UNUSED;

/* Makes the same check, and then copies and saves the secret. */
enum err provision_bus(const struct admin *a, const struct provision *p) WARN_UNUSED;

/* Loads the function libraries of one master into another. */
enum err provision_functions(const struct admin *a, const struct provision *p) WARN_UNUSED;

/* Sends CONFIG SET with these names and values, and saves the result. */
enum err provision_set(const struct admin *a, const struct net_endpoint *to, const char *const *pairs, size_t count) WARN_UNUSED;

#endif
