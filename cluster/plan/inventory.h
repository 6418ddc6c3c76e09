/*
 * inventory.h - what the planner knows about a cluster or group, as plain data.
 *
 * Nodes are named by their indices. An inventory may be stale, and may contradict itself, because its nodes answered at different times.
 */
#ifndef CAIRN_CLUSTER_PLAN_INVENTORY_H
#define CAIRN_CLUSTER_PLAN_INVENTORY_H

#include "base/types.h"
#include "cluster/placement/risk.h"

#define INVENTORY_NONE TOPOLOGY_NONE
#define INVENTORY_DISK_UNKNOWN UINT64_MAX

enum { INVENTORY_ID_SIZE = 41, INVENTORY_TEXT_SIZE = 256, INVENTORY_MEMBERS_MAX = 1000 };
enum { INVENTORY_VOTERS_MIN = 3 }; /* the smallest number whose majority survives a failure */

struct inventory_node {
    char id[INVENTORY_ID_SIZE];        /* empty for a node that has never answered */
    char host[INVENTORY_TEXT_SIZE];    /* with the port, it names the node in texts; empty if the node has no address */
    char machine[INVENTORY_TEXT_SIZE]; /* if it is empty, the host stands for the machine */
    char zone[INVENTORY_TEXT_SIZE];
    char region[INVENTORY_TEXT_SIZE];
    uint16_t port;

    bool is_member;
    bool is_foreign;      /* it is no member, and has slots or belongs to another cluster */
    bool is_witness_only; /* a witness of a group, which holds no data */
    bool is_standby;      /* it belongs to the standby region, or will after joining */

    bool up;        /* it has answered under this ID */
    bool sick;      /* it answers, but is loading or unable to serve */
    bool failed;    /* the cluster has marked it as failed, or another node answers at its address */
    bool wiped;     /* another node answers at its address, so it need not be waited for */
    msec_t down_ms; /* it has been unreachable for at least this long */

    size_t master;         /* its own index for a master; INVENTORY_NONE for a replica whose master is not known */
    bool complete;         /* a replica whose full sync has ended and whose link is up */
    bool never_fails_over; /* cluster-replica-no-failover, or priority 0 */
    bool keeps_role;       /* cluster-spread-masters is off */
    bool has_keys;
    bool migrating;      /* it takes part in a running slot migration, or has open slots */
    bool cannot_migrate; /* it has no atomic slot migration */

    uint64_t data_bytes;      /* on disk */
    uint64_t disk_free_bytes; /* that it may still fill, or INVENTORY_DISK_UNKNOWN */

    /* Of a synchronous master. The master is one of the members. The witnesses may be left out if they are not known. */
    struct risk_list members, witnesses;
    unsigned min_copies;
};

struct inventory {
    struct inventory_node *nodes;
    size_t count;
    bool is_group;        /* its master owns all slots */
    size_t *owners;       /* the master of each slot, or INVENTORY_NONE */
    uint64_t *slot_bytes; /* the size of each slot; where all of a master's are 0, its data_bytes are spread evenly */
};

static inline bool inventory_is_healthy(const struct inventory_node *n)
{
    return n->up && !n->sick && !n->failed;
}

/* Each node starts as a master that is down, is no member, and has no slots and an unknown disk. */
void inventory_init(struct inventory *inventory, size_t count);
void inventory_copy(const struct inventory *from, struct inventory *to);
void inventory_fini(struct inventory *inventory);

/* Returns INVENTORY_NONE if no node has this ID. */
size_t inventory_find(const struct inventory *inventory, const char *id);

unsigned inventory_slot_count(const struct inventory *inventory, size_t node);

/* Appends HOST:PORT, or the beginning of the ID if the node has lost its address. */
void inventory_print_node(const struct inventory *inventory, size_t node, struct buf *out);

/* Whether the node is healthy and has all data of its shard: it is the master, or a complete replica that is in sync if it can be. */
bool inventory_has_copy(const struct inventory *inventory, size_t node);

/* The same cluster for cluster/placement, with the same indices. The texts are borrowed, and the caller frees `nodes`. */
struct topology inventory_topology(const struct inventory *inventory);

#endif
