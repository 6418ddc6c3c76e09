/*
 * topology.h - a cluster as plain data: where its nodes are, and what each of them can do.
 *
 * A failure domain is a set of nodes that can be lost together. Nodes and domains are named by indices into the array of nodes.
 */
#ifndef CAIRN_CLUSTER_PLACEMENT_TOPOLOGY_H
#define CAIRN_CLUSTER_PLACEMENT_TOPOLOGY_H

#include "base/buf.h"

#define TOPOLOGY_NONE SIZE_MAX

/* Each domain lies inside one domain of the next level. */
enum topology_level {
    TOPOLOGY_NODE,
    TOPOLOGY_MACHINE, /* the nodes with the same address and zone */
    TOPOLOGY_ZONE,    /* a machine without a zone is a zone of its own */
    TOPOLOGY_LEVELS,
};

struct topology_node {
    const char *id, *address, *zone; /* borrowed; the last two are empty if they are not known */
    uint16_t port;
    size_t master;    /* its own index for a master, and TOPOLOGY_NONE if its master is not known */
    bool votes;       /* it is a master with slots */
    bool up;          /* it answers, and is well enough to serve */
    bool doubted;     /* its vote does not count, because it may have been replaced */
    bool can_succeed; /* it is a healthy and complete replica, and would take over by itself */
    bool movable;     /* it may give up or take the master's role in order to spread the masters */
};

struct topology {
    struct topology_node *nodes;
    size_t count;
};

bool topology_same_domain(const struct topology_node *a, const struct topology_node *b, enum topology_level level);

/* Returns for each node the index of the first node in its domain, in linear time. The caller frees the array. */
size_t *topology_domains(const struct topology *t, enum topology_level level);

/* Appends the name of the node's domain, such as "zone a", "machine 10.0.0.1 in zone a" or "node 10.0.0.1:6379". */
void topology_print_domain(const struct topology_node *n, enum topology_level level, struct buf *out);

#endif
