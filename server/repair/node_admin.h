/*
 * node_admin.h - the interface of cluster/admin for a thread of the server that may block.
 *
 * It connects as replication does: from bind-source-addr, and with the node's certificates if tls-replication is on.
 */
#ifndef CAIRN_SERVER_REPAIR_NODE_ADMIN_H
#define CAIRN_SERVER_REPAIR_NODE_ADMIN_H

#include "cluster/admin/admin.h"

#include <stdatomic.h>

struct node;
struct workers;

enum { NODE_ADMIN_TIMEOUT_MS = 10000 };

struct node_admin_options {
    struct workers *workers;
    const char *user, *password;  /* copied; a password of NULL stands for masteruser and masterauth */
    msec_t timeout_ms;            /* 0 stands for NODE_ADMIN_TIMEOUT_MS */
    const atomic_bool *cancelled; /* optional; it ends calls, lookups and waits within a tenth of a second */
};

struct node_admin {
    struct admin admin;
    struct net_endpoint self; /* calls to this endpoint reach this node without a port or TLS */
};

/* It does not connect yet. One thread uses it at a time, and closes it before the workers stop. */
struct node_admin *node_admin_open(struct node *n, const struct node_admin_options *options);
void node_admin_close(struct node_admin *a); /* accepts NULL */

#endif
