/*
 * seed_poll.h - resolves cluster-seeds, and asks the nodes at those addresses which cluster they belong to.
 */
#ifndef CAIRN_SERVER_REPAIR_SEED_POLL_H
#define CAIRN_SERVER_REPAIR_SEED_POLL_H

#include "cluster/admin/node_table.h"
#include "server/conf/seed_list.h"
#include "server/repair/task.h"

enum { SEED_POLL_MAX = 16 };

struct seed {
    struct net_endpoint address; /* numeric */
    uint16_t bus_port;
    char id[NODE_TABLE_ID_SIZE];
    bool has_joined; /* its cluster has slots, and has not forgotten it */
    bool repairs;    /* a master is in charge of self-repair, which is not paused */
    bool is_standby;
    uint64_t generation; /* of its regions */
    struct node_table members;
};

/* Zeroed is empty. */
struct seed_poll {
    struct seed seeds[SEED_POLL_MAX]; /* that have answered */
    size_t count;
    char problem[TASK_REASON_SIZE]; /* why one of the others has not; it may be empty */

    struct lookup *lookups[SEED_LIST_MAX]; /* a slow one is kept for the next poll */
};

/* Replaces the result of the last poll. If there are more than SEED_POLL_MAX addresses, it asks a random sample. */
void seed_poll_run(struct seed_poll *p, struct task *t);
void seed_poll_fini(struct seed_poll *p); /* leaves it empty */

#endif
