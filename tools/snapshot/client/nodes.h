/*
 * nodes.h - the masters of a cluster, as one of its nodes describes them.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_CLIENT_NODES_H
#define CAIRN_TOOLS_SNAPSHOT_CLIENT_NODES_H

#include "persistence/timeline/manifest.h"
#include "tools/snapshot/client/link.h"

struct cluster_master {
    char host[MANIFEST_ADDRESS_MAX], port[8];
    char id[MANIFEST_NODE_ID_BYTES + 1];
    bool has_slots;
    unsigned first_slot;
};

struct cluster_masters {
    struct cluster_master *masters; /* those that have slots */
    size_t count;
};

/* A line of CLUSTER NODES. The texts are borrowed. */
struct nodes_row {
    const char *id, *address, *slots;
    const char *master; /* its id; "-" for a master */
    uint64_t epoch;
    bool myself;
    bool silent; /* it has failed, is suspected to, or has lost its address */
};

/* Calls `visit` for each node that this one knows, until that returns an error. */
enum err nodes_each(struct link *l, void *context, enum err (*visit)(void *context, const struct nodes_row *row)) WARN_UNUSED;

/* "host:port@bus,name". A node that does not know its own address is where it was asked. */
bool nodes_address_parse(const char *text, const struct link_options *asked, struct cluster_master *out);

/* Is the node one of a cluster? */
enum err nodes_in_cluster(struct link *l, bool *out) WARN_UNUSED;

/* Fails if the node knows that it is a clone, whose list of nodes is not the cluster's. */
enum err nodes_refuse_copy(struct link *l) WARN_UNUSED;

/* In the order of their slots, whichever node is asked. ERR_INVALID: no cluster; or slots belong to a node that has failed. */
enum err nodes_masters(struct link *l, const struct link_options *asked, struct cluster_masters *out) WARN_UNUSED;
/* Also those without slots, unless they have failed. */
enum err nodes_all_masters(struct link *l, const struct link_options *asked, struct cluster_masters *out) WARN_UNUSED;
/* The replicas of a master that have not failed; there may be none. */
enum err nodes_replicas(struct link *l, const struct link_options *asked, const char *master, struct cluster_masters *out) WARN_UNUSED;
void nodes_free(struct cluster_masters *m);

/*
 * What the node says of itself, or a replica of its master: the id, and the slots as CLUSTER NODES writes them, appended with a zero byte.
 * ERR_BUSY: slots are open for migration, so their keys are on two nodes.
 */
enum err nodes_self(struct link *l, char id[MANIFEST_NODE_ID_BYTES + 1], struct buf *slots) WARN_UNUSED;

/* Which slots have an owner, as this node sees it. */
enum err nodes_assigned(struct link *l, bool assigned[SLOTS]) WARN_UNUSED;

#endif
