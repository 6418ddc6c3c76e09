/*
 * core.h - the state that all parts of the core share: the table of nodes, the slot map, the epoch and the result of the step.
 *
 * Each protocol keeps the rest behind its own header, which the model does not see. The driver uses cluster/cluster.h instead.
 */
#ifndef CAIRN_CLUSTER_MODEL_CORE_H
#define CAIRN_CLUSTER_MODEL_CORE_H

#include "base/buf.h"
#include "base/check.h"
#include "base/log.h"
#include "base/rng.h"
#include "cluster/model/codec.h"

/* Epochs in a file or a message beyond these are damage: there must be room to go on counting. */
#define EPOCH_MAX (UINT64_MAX / 2)

enum {
    NODE_BUCKETS = 1024, /* power of two */
    SMALL_NODES = 32,    /* a cluster with more nodes is large */
    SLOT_BYTES = SLOTS / 8,
    NODES_MAX = 16000, /* routing indices are u16; gossip beyond this adds nobody */
    NEWS_TICKS = 2,    /* an older message on the other link may come behind the first PONG */
};

/* A block of bytes that actions point into; blocks never move and live until the next step. */
struct arena_block {
    struct arena_block *next;
    size_t size, used;
    uint8_t bytes[];
};

struct cluster {
    /* Set once, or by CONFIG. */
    struct cluster_config config;
    struct cluster_keys keys;
    bool replication;
    unsigned planted_bugs;
    void (*print_conf)(const struct cluster *c, struct buf *out); /* prints nodes.conf, to which every protocol contributes */

    /* Owned, and never NULL. */
    struct bus_state *bus;
    struct failover_state *failover;
    struct identity_state *identity;
    struct ownership_state *ownership;
    struct sync_core *sync;
    struct region_state *region;

    struct group_core *group; /* owned; NULL in a cluster */

    struct rng rng;
    msec_t now; /* of the present step; never falls */

    /* The table of nodes; myself is nodes[0] for good. */
    struct node *myself;
    struct node **nodes;
    size_t node_count, node_capacity;
    struct node *node_buckets[NODE_BUCKETS];
    unsigned pfail_count; /* nodes with that flag */

    /* Slots. */
    struct node *owner[SLOTS];
    struct node *migrating[SLOTS]; /* to */
    struct node *importing[SLOTS]; /* from */
    struct node *imported[SLOTS];  /* taken from it by SETSLOT or CLAIM, and it has not been heard without the slot since */
    uint8_t handed[SLOT_BYTES];    /* of imported: by an atomic migration */
    unsigned voter_count;          /* nodes that own a slot */
    unsigned assigned_count, migrating_count, importing_count, imported_count;
    uint8_t unclaimed[SLOT_BYTES]; /* the owner stopped claiming it: any claimer may take it */
    uint8_t dropping[SLOT_BYTES];  /* lost, and the driver has not yet said that the keys are gone */
    unsigned dropping_count;
    uint8_t departing[SLOT_BYTES]; /* offered to the target of an atomic migration: update.c, rule 4 */
    unsigned departing_count;
    uint8_t offered[SLOT_BYTES]; /* of departing: still this node's, and a running job awaits the answer. A restart forgets that */
    unsigned offered_count;
    uint8_t claimed[SLOT_BYTES]; /* their owner has them by an open claim: claim.h */

    uint64_t current_epoch; /* durable before any message tells of it */
    bool ok;                /* cluster_state */

    /* Identity (docs/internals/identity.md). */
    uint64_t conf_version; /* in nodes.conf; it grows with every synced PERSIST of a confirmed node */
    bool is_confirmed;

    /* Regions (docs/internals/regions.md). */
    uint64_t generation;    /* 0: no region is active. Durable before any message carries it */
    unsigned standby_count; /* nodes with NODE_STANDBY, this one included */
    bool yielded;           /* in a switchover: this node does not serve, stand or vote */

    /* While the disk is stalled, what was only heard from peers is not saved. Messages then carry the epoch that is on disk. */
    bool disk_stalled, persist_deferred;
    uint64_t saved_epoch;

    uint64_t ticks;
    msec_t tick_time;
    bool stood_still; /* at this tick: there was none for half a node timeout */

    uint64_t map_version;

    /* This node's data, as the driver last said it (CLUSTER_EVENT_REPLICATION). */
    uint64_t repl_offset;
    bool repl_whole, repl_unconfirmed, repl_link_up;
    msec_t repl_heard; /* when the master was last heard, or when the link to it went down */

    /* This step's result. */
    struct cluster_action *actions;
    size_t action_count, action_capacity;
    struct arena_block *arena;
    struct cluster_reply reply;

    /* What the end of the step, or the next SEND, must do. */
    bool state_due;           /* recompute cluster_state */
    uint8_t lost[SLOT_BYTES]; /* SLOT_LOST to be said at the end of this step */
    bool any_lost;
    bool tell_masters;   /* a PFAIL is new: PING all masters at the end of this step */
    bool tell_replicas;  /* this master has a new config epoch: PONG to its replicas, ahead of the other news */
    bool tell_siblings;  /* my master is FAIL, or an election is planned: PONG to the shard's other replicas */
    bool unpause_due;    /* PAUSE 0, behind everything else */
    bool unfence_due;    /* likewise the end of a FENCE */
    bool pong_all;       /* broadcast a PONG at the end of this step */
    unsigned pong_ticks; /* and at the end of so many ticks: cluster_tell_all */
    bool persist_sync;   /* something durable changed since the last PERSIST */
    bool persist_lazy;   /* something changed that may be lost in a crash; written at the next tick */
    bool persist_owed;   /* a claim of this node, or an epoch that it has heard, must be durable before the next SEND */
    bool map_due;
    bool replicate_due; /* REPLICATE of myself->master, at the end of the step */
    bool promote_due;
    bool flush_due, left_due;
};

/* Marks that the end of the step, or the next SEND, acts on. */
void cluster_changed_durable(struct cluster *c); /* epoch, vote, claim: PERSIST before the next SEND */
void cluster_changed(struct cluster *c);         /* the table: PERSIST at the next tick */
void cluster_changed_heard(struct cluster *c);   /* a peer's epoch: as durable, but a large cluster may wait for a SEND or a tick */
void cluster_changed_claim(struct cluster *c);   /* lazy_setslot: noted now, durable before the next SEND */
void cluster_tell_all(struct cluster *c, unsigned ticks); /* a PONG to all at the end of each of the next ticks, for all news until then */
void cluster_map_changed(struct cluster *c);              /* owners, addresses, roles */

void cluster_set_disk_stalled(struct cluster *c, bool stalled);

/* The current epoch for the header of a message. It is durable by the time the message leaves. */
static inline uint64_t cluster_epoch_to_send(const struct cluster *c)
{
    return c->persist_deferred && !c->persist_sync ? c->saved_epoch : c->current_epoch;
}

/* 0 if nodes are not judged by their health. */
static inline msec_t cluster_patience(const struct cluster *c)
{
    return health_patience_of(c->config.health_timeout_ms, c->config.node_timeout_ms);
}

static inline bool cluster_is_group(const struct cluster *c)
{
    return c->group != NULL;
}

/* Whether the cluster has so many nodes that messages to all of them have to be rationed. */
bool cluster_is_large(const struct cluster *c);

uint64_t cluster_slot_keys(const struct cluster *c, slot_t slot);
bool cluster_has_keys(const struct cluster *c);

/* The enum codec_feature bits of this node. */
static inline uint8_t cluster_features(const struct cluster *c)
{
    return (c->planted_bugs & CLUSTER_REDIS_SCHEDULE) != 0 ? 0 : CODEC_FEATURES | (cluster_patience(c) != 0 ? CODEC_FEATURE_HEALTH : 0);
}

static inline bool bit_get(const uint8_t *bits, unsigned at)
{
    return (bits[at >> 3] >> (at & 7)) & 1;
}

static inline void bit_set(uint8_t *bits, unsigned at)
{
    bits[at >> 3] = (uint8_t)(bits[at >> 3] | 1u << (at & 7));
}

static inline void bit_clear(uint8_t *bits, unsigned at)
{
    bits[at >> 3] = (uint8_t)(bits[at >> 3] & ~(1u << (at & 7)));
}

#endif
