/*
 * node.h - the table of nodes: identity, address, role, links to each other.
 *
 * Every change that the routing map or nodes.conf shows marks the core accordingly.
 */
#ifndef CAIRN_CLUSTER_MODEL_NODE_H
#define CAIRN_CLUSTER_MODEL_NODE_H

#include "cluster/model/core.h"
#include "cluster/model/identity_note.h"

/* As in the header's and gossip's u16; never renumber. */
enum node_flag {
    NODE_MASTER = 1,
    NODE_REPLICA = 2,
    NODE_PFAIL = 4,
    NODE_FAIL = 8,
    NODE_MYSELF = 16,
    NODE_HANDSHAKE = 32,
    NODE_NOADDR = 64,
    NODE_MEET = 128, /* the next message on a new link is a MEET */
    NODE_MIGRATE_TO = 256,
    NODE_NOFAILOVER = 512,
    NODE_STANDBY = 0x4000, /* Cairn's own, in gossip only. See node_is_standby */
};

struct failure_report {
    struct node *reporter;
    msec_t at;
};

/* Two requests can be under way at once. See round.h. */
enum round_kind {
    ROUND_TERM,  /* SYNC_ASK for a term, or SYNC_STORE of this master's newest record */
    ROUND_PROBE, /* SYNC_ASK with term 0: it changes nothing, and fetches the peer's record */
    ROUND_KINDS,
};

/* What sync/ knows about one node. */
struct sync_contact {
    bool capable;            /* it has shown CODEC_MFLAG_WITNESS */
    bool heard;              /* a message from it has arrived since the start */
    msec_t pinged_at;        /* when the last PING that it has answered was sent */
    bool keeps;              /* it has saved this master's record as that of its own shard */
    bool follows;            /* in that answer it named this node as its master, */
    uint64_t followed_epoch; /* with this config epoch */
    struct {
        uint64_t sent, answered, granted; /* ids of rounds */
        link_t link;                      /* on which `sent` left */
        msec_t sent_at;
    } rounds[ROUND_KINDS];
    msec_t heard_us;       /* when the newest round that it has answered began */
    msec_t master_gone_at; /* when the last probe that it has answered began, if it held this replica's master as gone; otherwise 0 */
};

struct node {
    /* What every tick and every look-up reads of all nodes comes first, to touch few cache lines. */
    struct node *next; /* in its bucket */
    char id[CLUSTER_ID_SIZE + 1];
    uint16_t flags;
    unsigned slot_count;
    struct node *master; /* of a replica; NULL if unknown or a master */
    struct link *out, *in;
    msec_t ping_sent, pong_received, data_received;
    msec_t answered; /* the last PONG on our own link; pong_received may also come from gossip */
    msec_t heard_us; /* it is known to have heard this node at that time: the lease of state.c */

    char shard_id[CLUSTER_ID_SIZE + 1];
    uint64_t config_epoch;
    const uint8_t *slots; /* SLOT_BYTES: own_slots, or zeros that all nodes share until they get a slot */
    uint8_t *own_slots;
    unsigned unclaimed_count; /* of its slots, those marked "owner stopped claiming" */
    msec_t unclaimed_since;   /* when the first of them was marked */
    unsigned replica_count;   /* nodes whose master is this one, without standby nodes */

    char ip[CLUSTER_IP_SIZE];
    uint16_t port; /* plain text */
    uint16_t tls_port;
    uint16_t bus_port;

    msec_t created, fail_time, voted_time;
    msec_t master_since; /* known to be one */
    uint64_t repl_offset;
    unsigned open_count; /* of its slots, those of its open claim */
    uint8_t features;    /* enum codec_feature, as of its last message */

    /* Kept by bus/. */
    msec_t joined;     /* 0: it was known at the start */
    bool was_banned;   /* at that time: a MEET has brought it back soon after a CLUSTER FORGET */
    bool was_met;      /* it has joined by a handshake with this node, or with one that keeps no list of removed nodes */
    bool was_asked;    /* in a handshake: it has answered the PING that precedes the MEET */
    msec_t meet_sent;  /* the last MEET to it, until it shows that it knows this node; otherwise 0 */
    msec_t dial_at;    /* of a silent node in a large cluster: it is not dialled again before, unless it is heard */
    msec_t name_at;    /* its host name is not tried again before: dial.c */
    bool dialled_name; /* the last outbound link went to its host name instead of its address */
    bool extensions;   /* the peer showed that it understands ping extensions */
    bool takes_ipv4;   /* it reads CODEC_EXT_CLIENT_IPV4 as an address */
    uint64_t stamp;    /* of the last message whose gossip names it: no entry twice */

    /* Kept by failover/. */
    struct failure_report *reports;
    size_t report_count, report_capacity;
    msec_t tell_fail_at;                 /* its FAIL is broadcast then, unless another node does that first; 0: nothing is due */
    bool master_failed;                  /* a replica that says it holds its master as FAIL */
    unsigned live_replicas, ok_replicas; /* of its replicas, as migration.c has last counted them */
    msec_t orphaned_since;               /* a master whose replicas are all gone; 0: it is not orphaned */
    uint64_t vote_epoch;                 /* of my election for which it voted */
    msec_t vote_time;                    /* when that vote came */
    uint64_t denied_epoch;               /* of my election in which it answered AUTH_DENIED */
    uint64_t refused_epoch;              /* of my election in which its vote does not count: it may have been replaced */
    uint64_t voted_epoch;                /* of this node's last vote to replace it; the time is voted_time */
    uint64_t granted_epoch;              /* of this node's last vote for it */
    uint64_t turn_epoch;                 /* a master: the last epoch in which one of its replicas asked for votes */
    msec_t turn_end;                     /* a failed master: when its replicas' turn is over (turn.h); 0: it has not begun */

    /* Kept by ownership/. */
    uint64_t claim_basis;  /* of its open claim */
    uint64_t claim_offset; /* its offset in the open claim that brought its latest slot; 0: that slot came in another way */
    uint64_t claim_epoch;  /* the greatest config epoch of which a message has said whether its claim is open */
    uint64_t seen_epoch;   /* the greatest current epoch that it has spoken of */
    uint64_t agreed;       /* to which open claim of this node: claim_number */

    /* Kept by placement/. */
    uint32_t placement;      /* enum codec_placement_flag */
    msec_t spread_pause_end; /* it asks that no master be moved until then */

    /* Kept by region/. */
    char region[CLUSTER_REGION_SIZE]; /* "": it has none, or has not been heard yet */
    uint64_t generation;              /* of its last message; 0 for myself */
    struct node_holdings *holdings;   /* what it has announced; one allocation, freed with the node. NULL: nothing */

    /* Kept by group/. */
    bool is_unlisted_witness; /* this node's list lacked it when the record last named it */

    struct health_contact health;
    struct identity_contact identity;
    struct sync_contact sync;

    size_t index; /* in cluster.nodes */

    char hostname[CLUSTER_NAME_SIZE];
    char nodename[CLUSTER_NAME_SIZE];
    struct cluster_announce *announce; /* owned; NULL: nothing */
};

/* Adds a node. id NULL: a random one (handshakes, and myself at the first start). The shard id is random. */
struct node *node_add(struct cluster *c, const char *id, unsigned flags);

/* Frees it and releases its slots. The protocols must have forgotten it, so they call handshake_remove_node instead. */
void node_remove(struct cluster *c, struct node *n);

/* Only its memory: for the end of the core. */
void node_free(struct node *n);

/* NULL if there is none. id has 40 characters; more are not read. */
struct node *node_find(const struct cluster *c, const char *id);
struct node *node_find_slice(const struct cluster *c, struct slice id);

void node_rename(struct cluster *c, struct node *n, const char *id);

static inline bool node_is_master(const struct node *n)
{
    return (n->flags & NODE_MASTER) != 0;
}

static inline bool node_is(const struct node *n, unsigned flags)
{
    return (n->flags & flags) != 0;
}

/* A node outside the active region. It is an asynchronous replica or a spare, and owns no slots. */
static inline bool node_is_standby(const struct node *n)
{
    return node_is(n, NODE_STANDBY);
}

/* Whether this node leaves n out of everything that its clients discover. */
static inline bool node_is_hidden(const struct cluster *c, const struct node *n)
{
    return node_is_standby(n) && !node_is_standby(c->myself);
}

static inline bool node_same_region(const struct node *a, const struct node *b)
{
    return strcmp(a->region, b->region) == 0;
}

/* Whether n is a replica of `master` in the active region. Only these count as copies and can take over. */
static inline bool node_is_active_replica(const struct node *n, const struct node *master)
{
    return n->master == master && !node_is_standby(n);
}

static inline bool node_has(const struct node *n, enum codec_feature feature)
{
    return (n->features & feature) != 0;
}

/* Both this node and n have the feature. */
static inline bool node_share(const struct cluster *c, const struct node *n, enum codec_feature feature)
{
    return (cluster_features(c) & n->features & feature) != 0;
}

/* Bits of enum health_cause, as the node last reported them. Redis and older versions report none. */
static inline unsigned node_sickness(const struct node *n)
{
    return n->health.note.causes;
}

/* A master with at least one slot: it counts in `size`, and it votes. */
static inline bool node_is_voter(const struct node *n)
{
    return node_is_master(n) && n->slot_count > 0;
}

/* A PING has been unanswered for half of the time that makes the node PFAIL. */
static inline bool node_is_silent(const struct cluster *c, const struct node *n)
{
    return n->ping_sent != 0 && c->now - n->ping_sent > c->config.node_timeout_ms / 2;
}

/* A master and its replicas have one shard id, also when one of them takes over from another. */
static inline bool node_same_shard(const struct node *a, const struct node *b)
{
    return strcmp(a->shard_id, b->shard_id) == 0;
}

void node_set_flags(struct cluster *c, struct node *n, unsigned set, unsigned clear);

/* Roles. A node made replica loses its slots; master may be NULL (not known yet). */
void node_make_master(struct cluster *c, struct node *n);
void node_make_replica(struct cluster *c, struct node *n, struct node *master);

/* Where to connect to n; "" if that is not known. A group keeps a listed host that is too long for `ip` in `hostname`. */
static inline const char *node_host(const struct cluster *c, const struct node *n)
{
    return n->ip[0] == '\0' && cluster_is_group(c) ? n->hostname : n->ip;
}

/* The port of n to which its replicas connect. */
uint16_t node_replication_port(const struct cluster *c, const struct node *n);

/* True if anything changed. base and second are as in the bus header; which is TLS depends on tls-cluster. */
bool node_set_address(struct cluster *c, struct node *n, const char *ip, uint16_t base, uint16_t second, uint16_t bus);
bool node_address_is(const struct cluster *c, const struct node *n, const char *ip, uint16_t base, uint16_t bus);
uint16_t node_base_port(const struct cluster *c, const struct node *n);
uint16_t node_second_port(const struct cluster *c, const struct node *n);

void node_set_names(struct cluster *c, struct node *n, const char *hostname, const char *nodename);
void node_set_shard_id(struct cluster *c, struct node *n, const char *shard_id);

/* The config epoch it counts with: its own, or its master's. */
uint64_t node_effective_epoch(const struct node *n);
void node_set_config_epoch(struct cluster *c, struct node *n, uint64_t epoch);

/* Masters with slots, failing ones included (docs/internals/cluster.md: voters). */
static inline unsigned node_voters(const struct cluster *c)
{
    return c->voter_count;
}

static inline unsigned node_quorum(const struct cluster *c)
{
    return node_voters(c) / 2 + 1;
}

#endif
