/*
 * outlook.h - what seeds, self-repair and the readiness probe learn from the core, without asking another node.
 */
#ifndef CAIRN_CLUSTER_OUTLOOK_H
#define CAIRN_CLUSTER_OUTLOOK_H

#include "base/buf.h"
#include "cluster/model/step.h"

enum { OUTLOOK_COPIES_MIN = 2 }; /* of each shard, unless a directive names the number */

struct outlook {
    char id[CLUSTER_ID_SIZE + 1];
    uint16_t bus_port; /* as it is announced */
    uint64_t identity; /* of the cluster; 0: it has none yet */
    uint64_t resets;   /* how often CLUSTER RESET has run since the start */
    uint64_t digest;   /* changes with the members, and with their roles, slots and health */

    bool is_alone;   /* it knows no other node, and is meeting none */
    bool is_meeting; /* a node that answers has not confirmed a MEET yet */
    bool knows_slots, is_standby;
    bool has_joined;  /* it belongs to a cluster with slots, which has not forgotten it */
    bool misses_node; /* a member does not answer */
    bool misses_active_node;
    unsigned copies; /* the median number of nodes in a shard */

    bool has_majority;
    char in_charge[CLUSTER_ID_SIZE + 1]; /* the master that should run the planner; empty if there is none */
    bool is_paused, is_held;
};

/* It takes time in proportion to the number of nodes. */
void outlook_get(const struct cluster *c, struct outlook *out);

/* Most masters with slots and, in a synchronous shard, most of its witnesses answer this node and know it. */
bool outlook_has_majority(const struct cluster *c);

bool outlook_knows(const struct cluster *c, const char *id);

/* Whether this ID belongs to this node or to one that answers it, at another address than this one. */
bool outlook_reaches_elsewhere(const struct cluster *c, const char *id, const char *ip, uint16_t bus_port);

bool outlook_has_keys(const struct cluster *c);

/* Whether this node is a replica, and no other replica of its master answers and has data. */
bool outlook_is_only_replica(const struct cluster *c);

/* Why this node does not fill its place in the cluster, or NULL. `copies` is the wanted number; 0 stands for what most shards have. */
const char *outlook_why_not_ready(const struct cluster *c, unsigned copies);

/* The lines of INFO standby. */
void outlook_print_standby(const struct cluster *c, struct buf *out);

#endif
