/*
 * census.h - asks all nodes of a cluster or group about themselves, and makes the planner's inventory from their replies.
 */
#ifndef CAIRN_CLUSTER_ADMIN_CENSUS_H
#define CAIRN_CLUSTER_ADMIN_CENSUS_H

#include "cluster/admin/admin.h"
#include "cluster/admin/node_table.h"
#include "cluster/plan/inventory.h"

struct census_options {
    const struct net_endpoint *seeds; /* the first of them that knows of slots names the members, or else the first that answers */
    size_t seed_count;
    const struct net_endpoint *candidates; /* further nodes, which need not be members yet */
    size_t candidate_count;
    bool slot_bytes;         /* also ask the masters for the size of each slot */
    bool restricted;         /* send only commands that the user of the nodes' own links may run */
    bool only_members;       /* send only INFO and CLUSTER NODES, which a user for slot moves may run */
    bool active_only;        /* list the nodes of a standby region, but do not ask them */
    const char *region;      /* the same for a standby region with another name; NULL: ask it */
    bool crosses_rehearsal;  /* a node in a rehearsal counts although the seed is in none, and the reverse */
    bool takes_removed_seed; /* the caller only reads, or asks census_require_seed_is_member itself */
    msec_t timeout_ms;       /* for silent nodes, which all wait side by side; 0 stands for CENSUS_TIMEOUT_MS */
};

enum { CENSUS_TIMEOUT_MS = 5000, CENSUS_FAILED_TIMEOUT_MS = 500 };

enum census_kind { CENSUS_SINGLE, CENSUS_GROUP, CENSUS_CLUSTER };

struct census_node {
    struct net_endpoint endpoint; /* where to call it; the port is 0 if it has no address */
    struct node_row row;          /* as the seed lists it, or as a candidate lists itself */
    bool is_member;               /* the seed lists it */
    bool knows_only_strangers;    /* a candidate that knows other nodes, but no member */
    bool is_in_other_cluster;     /* it has joined one, or follows other processes with the members' IDs. It counts as silent */

    bool answered;
    char problem[NET_CALL_PROBLEM_SIZE]; /* why it has not answered */
    struct net_endpoint other_address;   /* of a candidate that answers with the ID of this silent member; else the port is 0 */
    char ip[NET_HOST_SIZE];              /* the numeric address that answered */
    struct buf info;                     /* its INFO, followed by its CLUSTER INFO; see info_text.h */
    struct answer migrations;            /* its reply to CLUSTER GETSLOTMIGRATIONS */
    int64_t latency_us;
};

struct census {
    enum census_kind kind;
    bool is_rehearsal;   /* the seed is in one */
    uint64_t identity;   /* the cluster identity of the seed; 0: it has none */
    uint64_t generation; /* of the seed's regions */
    struct inventory inventory;
    struct census_node *nodes; /* in the order of the inventory's nodes */
    size_t count;
    size_t seed;        /* the node whose list was used */
    size_t *candidates; /* the node of each candidate in the options */

    /* As the seed sees them, or empty. In a cluster without slots, the seed's own region counts as the active one. */
    char active_region[NODE_TABLE_REGION_SIZE], standby_region[NODE_TABLE_REGION_SIZE];
};

/* It fails only if no seed answers, the seed has been removed, a candidate is a copy of another node, or the caller cancels it. */
enum err census_take(const struct admin *a, const struct census_options *options, struct census **out) WARN_UNUSED;
void census_free(struct census *c);

static inline struct slice census_info(const struct census_node *n)
{
    return buf_slice(&n->info);
}

enum census_kind census_kind_of(struct slice info);

/* Whether this is the node's address, by IP address or by host name. */
bool census_node_is_at(const struct census_node *n, const struct net_endpoint *address);

/* Fails, with the reason, unless the node of a candidate has answered. */
enum err census_require_answer(const struct census_node *n) WARN_UNUSED;

/* Whether a member has been reset, and the others have yet to forget it. A master that is alone with its slots has not. */
bool census_node_has_left(const struct census *c, const struct census_node *n);

/* Whether the node says that its region is active, or leads a group without regions, although the seed takes it for the standby. */
bool census_node_is_rival(const struct census_node *n);

/* Whether a standby node answers the tool and not the active region. The second function allows for one that has only just started. */
bool census_node_is_cut_off(const struct census_node *n);
bool census_node_stays_cut_off(const struct census_node *n);

/* Whether a node, by its INFO, serves no clients because of a promotion that it cannot rely on. It may refuse CLUSTER NODES. */
bool census_doubts_promotion(struct slice info);

bool census_node_is_standby_of(const struct census_node *n, const struct census_node *master);

/* How many seconds the best standby copy of a master's shard is behind, or -1 if no node says so. */
double census_standby_lag(const struct census *c, const struct census_node *master);

/* Fails if the seed has missed a promotion, a switchover or its own removal that another member knows of. */
enum err census_require_current(const struct census *c) WARN_UNUSED;

/*
 * Fails if a node of this region has removed the seed. NULL stands for all regions. A removed node still lists its former cluster or group,
 * and may even hear of new members, so a command would change those. Without regions, it asks members for CLUSTER NODES.
 */
enum err census_require_seed_is_member(const struct admin *a, const struct census *c, const char *region) WARN_UNUSED;

/* Fails unless a member is in this region. NULL stands for all regions, here and in the next function. */
enum err census_require_region(const struct census *c, const char *region) WARN_UNUSED;
bool census_node_is_in(const struct census_node *n, const char *region);

/*
 * The standby that a group's active nodes expect, even if their lists lack it. Its data is NULL if there is none, and it is empty if no
 * node knows the name. A node may have missed a change, so this is the name that most nodes report, or `preferred` in a tie.
 */
struct slice census_expected_standby(const struct census *c, const char *preferred);

/* Whether an item of CLUSTER GETSLOTMIGRATIONS has not ended yet. */
bool census_migration_is_running(const struct answer *migration);

#endif
