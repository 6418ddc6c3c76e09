/*
 * node_table.h - one node's view of the members, from CLUSTER NODES, CLUSTER SHARDS, INFO standby or INFO group.
 */
#ifndef CAIRN_CLUSTER_ADMIN_NODE_TABLE_H
#define CAIRN_CLUSTER_ADMIN_NODE_TABLE_H

#include "base/net/net_call.h"

enum { NODE_TABLE_ROWS_MAX = 4096, NODE_TABLE_ID_SIZE = 41, NODE_TABLE_REGION_SIZE = 64 };

struct node_row {
    char id[NODE_TABLE_ID_SIZE];     /* empty for a listed node that has not joined its group */
    char master[NODE_TABLE_ID_SIZE]; /* of a replica, if it is known */
    struct net_endpoint endpoint;    /* the host is empty if it is not known */
    uint16_t bus_port, listed_port;  /* the second is the port in group-nodes */
    char hostname[NET_HOST_SIZE], zone[NET_HOST_SIZE], region[NODE_TABLE_REGION_SIZE];
    unsigned shard; /* its number in CLUSTER SHARDS, from 1; 0 if it is not known */
    unsigned slot_count;
    uint64_t silent_since_ms; /* the Unix time of its last PONG, or of an unanswered PING after that */
    bool has_lost_address;    /* another node has answered there */
    bool is_disconnected;     /* there is no bus link to it; known only from CLUSTER NODES */
    bool is_myself, is_master, is_witness, is_standby, is_failed, is_suspected, is_in_sync, never_fails_over, has_open_slots;
};

/* Zeroed is empty. Nodes in a handshake are only counted. */
struct node_table {
    struct node_row *rows;
    size_t count, handshakes;
    uint16_t owners[SLOTS]; /* the row's index plus 1, or 0 */
};

/* Each of these returns ERR_PROTOCOL for a malformed reply. The table must be finished in any case. */
enum err node_table_read_nodes(struct node_table *t, struct slice text) WARN_UNUSED;
enum err node_table_read_group(struct node_table *t, struct slice info, bool tls) WARN_UNUSED;

/* Fills an empty table. To the rows of CLUSTER NODES it only adds the zone, the shard and the port. */
enum err node_table_read_shards(struct node_table *t, const struct answer *shards, bool tls) WARN_UNUSED;

/* Adds the nodes of INFO standby, which the other lists of an active node leave out. Call it last. */
enum err node_table_read_standby(struct node_table *t, struct slice info, bool tls) WARN_UNUSED;

/* Returns false, and leaves `out` alone, if the text is no node ID. */
bool node_table_read_id(struct slice text, char out[NODE_TABLE_ID_SIZE]);

/* These return NULL if there is no such row. */
struct node_row *node_table_find(const struct node_table *t, const char *id);
struct node_row *node_table_myself(const struct node_table *t);

void node_table_fini(struct node_table *t);

#endif
