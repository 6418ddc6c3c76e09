/*
 * bus_change.h - changes the secret of running nodes, or turns TLS between them on or off, without an outage.
 *
 * Every node must answer. A change may be interrupted at any point, and then be repeated or be followed by another change.
 */
#ifndef CAIRN_CLUSTER_ADMIN_BUS_CHANGE_H
#define CAIRN_CLUSTER_ADMIN_BUS_CHANGE_H

#include "cluster/admin/admin.h"

struct bus_change {
    const struct admin *admin;
    const struct net_endpoint *nodes; /* all nodes, including witnesses and a standby region */
    size_t count;
    bool is_group;                      /* only listed nodes can have joined */
    bool simulate;                      /* only check the nodes, and announce the steps */
    void (*announce)(const char *step); /* called before each step */
    bool *is_undoing;                   /* optional: true while calls must work although the caller has cancelled the change */

    bool has_begun; /* set when a node may have changed */
};

/* An empty secret turns authentication off. No error text contains a secret. */
enum err bus_change_secret(struct bus_change *c, const char *secret) WARN_UNUSED;

/* Sets tls-cluster and tls-replication. */
enum err bus_change_tls(struct bus_change *c, bool on) WARN_UNUSED;

#endif
