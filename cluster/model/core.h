/*
 * cluster_priv.h - the core's own struct and what the files of this room share. Not for other rooms.
 */
#ifndef CAIRN_CLUSTER_CLUSTER_PRIV_H
#define CAIRN_CLUSTER_CLUSTER_PRIV_H

#include "base/buf.h"
#include "base/check.h"
#include "base/log.h"
#include "base/rng.h"
#include "cluster/cluster.h"
#include "cluster/model/codec.h"
#include "cluster/sync/sync_state.h"

/* Epochs in a file or a message beyond these are damage: there must be room to go on counting. */
#define EPOCH_MAX (UINT64_MAX / 2)

enum {
    NODE_BUCKETS = 1024, /* power of two */
    LINK_BUCKETS = 2048,
    SLOT_BYTES = SLOTS / 8,
    BLACKLIST_TTL_MS = 60000,
    BLACKLIST_MAX = 1024,
    BALLOTS_MAX = 23,          /* as many as one vote can name */
    NODES_MAX = 16000,         /* routing indices are u16; gossip beyond this adds nobody */
    REPORT_LIFE_FACTOR = 2,    /* x node timeout: how long a failure report counts */
    FAIL_UNDO_FACTOR = 2,      /* x node timeout: a failed master with slots that nobody took comes back */
    VOTE_PAUSE_FACTOR = 2,     /* x node timeout: between two votes to replace the same master */
    STARTUP_DELAY_MS = 2000,   /* a master that was started again does not turn ok before */
    REJOIN_DELAY_MIN_MS = 500, /* clamp of the node timeout after a minority */
    REJOIN_DELAY_MAX_MS = 5000,
    HANDSHAKE_MIN_MS = 1000,
    MANUAL_FAILOVER_MS = 5000,
    MANUAL_PAUSE_MS = 10000,
    MANUAL_GRACE_MS = 500, /* the master waits longer than the replica: a late winner's news must find it paused */
    FREE_SLOT_MS = 500,   /* redis-cli asks again at once, also on a busy machine */
    NEWS_TICKS = 2,       /* an older message on the other link may come behind the first PONG */
    STRANGER_TICKS = 10,
    GOSSIP_FUTURE_MS = 500, /* a pong time from gossip may be this far ahead of our clock */
};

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
};

struct failure_report {
    struct node *reporter;
    msec_t at;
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
    unsigned replica_count;   /* nodes whose master is this one */
    unsigned live_replicas, ok_replicas; /* of these, as migration.c has last counted them */

    char ip[CLUSTER_IP_SIZE];
    uint16_t port;     /* plain text */
    uint16_t tls_port;
    uint16_t bus_port;

    msec_t created, fail_time, voted_time;
    msec_t master_since;   /* known to be one */
    msec_t joined;         /* 0: it was known at the start */
    msec_t meet_sent;      /* the last MEET to it, until it shows that it knows this node; otherwise 0 */
    msec_t orphaned_since; /* a master whose replicas are all gone; 0: it is not orphaned */
    uint64_t repl_offset;
    uint64_t vote_epoch;   /* of my election for which it voted */
    msec_t vote_time;      /* when that vote came */
    uint64_t denied_epoch; /* of my election in which it answered AUTH_DENIED */
    uint64_t voted_epoch;   /* of this node's last vote to replace it; the time is voted_time */
    uint64_t granted_epoch; /* of this node's last vote for it */
    uint64_t turn_epoch;    /* a master: the last epoch in which one of its replicas asked for votes */
    msec_t turn_end;        /* a failed master: when its replicas' turn is over (turn.h); 0: it has not begun */
    uint64_t refused_epoch; /* of my election in which its vote does not count: it may have been replaced */
    unsigned open_count;    /* of its slots, those of its open claim */
    uint64_t claim_basis;   /* of that */
    uint64_t seen_epoch;    /* the greatest current epoch that it has spoken of */
    uint64_t agreed;        /* to which open claim of this node: claim_number */
    bool master_failed;    /* a replica that says it holds its master as FAIL */
    msec_t dial_at;    /* of a silent node in a large cluster: it is not dialled again before, unless it is heard */
    msec_t tell_fail_at; /* its FAIL is broadcast then, unless another node does that first; 0: nothing is due */
    msec_t name_at;    /* its host name is not tried again before: dial.c */
    bool dialled_name; /* the last outbound link went to its host name instead of its address */
    bool extensions; /* the peer showed that it understands ping extensions */
    bool takes_ipv4; /* it reads CODEC_EXT_CLIENT_IPV4 as an address */
    uint8_t features; /* enum codec_feature, as of its last message */
    uint64_t stamp;  /* of the last message whose gossip names it: no entry twice */
    struct sync_contact sync;

    struct failure_report *reports;
    size_t report_count, report_capacity;

    size_t index; /* in cluster.nodes */

    char hostname[CLUSTER_NAME_SIZE];
    char nodename[CLUSTER_NAME_SIZE];
    struct cluster_announce *announce; /* owned; NULL: nothing */
};

struct link {
    link_t id;
    struct node *node; /* outbound: always; inbound: once the sender is known */
    bool connected;
    bool extensions, takes_ipv4; /* as in struct node */
    bool seeks_witnesses;        /* inbound: its last PING had CODEC_MFLAG_WITNESS, so the PONG has it too */
    bool from_cairn; /* its last PING or MEET has shown features; the sender may be unknown */
    msec_t created, data_received; /* on this link */
    uint64_t messages;     /* inbound: how many have come */
    uint64_t pings, pongs; /* outbound: PINGs and MEETs sent, PONGs that came */
    uint64_t claim_mark;   /* of them, PINGs from before this node's open claim: claim.h */
    msec_t asked; /* the first PING since the last PONG on it; 0: all are answered */
    unsigned unanswered; /* outbound: PINGs and MEETs without their PONG, which come in order */
    struct buf published; /* while it connects: whole messages, sent when it is up */
    char peer_ip[CLUSTER_IP_SIZE];  /* inbound only */
    char local_ip[CLUSTER_IP_SIZE]; /* inbound only */
    struct link *next; /* in its bucket */
};

static inline bool link_is_inbound(const struct link *l)
{
    return (l->id & CLUSTER_LINK_INBOUND) != 0;
}

struct blacklist_entry {
    char id[CLUSTER_ID_SIZE + 1];
    msec_t until;
};

/* A block of bytes that actions point into; blocks never move and live until the next step. */
struct arena_block {
    struct arena_block *next;
    size_t size, used;
    uint8_t bytes[];
};

/* A vote to replace a master, given here or heard of. See ballot.h. */
struct ballot {
    struct node *master;
    char candidate[CLUSTER_ID_SIZE + 1];
    uint64_t epoch; /* of the election */
    msec_t at;
    bool failed;   /* the master was held as FAIL: it is not a failover by command */
    uint64_t quit; /* the master said in this epoch that it is none any more; 0: it has not. Not kept by nodes.conf */
};

/* This node's own election; a restart forgets it, and with it the votes. See election.c. */
struct own_election {
    msec_t at; /* when the request leaves or left; 0: none is planned */
    msec_t delay_ms; /* of the plan: it starts again while other shards have their turn */
    bool sent;
    uint64_t epoch;
    unsigned rank, votes;
    msec_t asked;                      /* first */
    msec_t ask_again, ask_interval_ms; /* those who have not voted */
    msec_t answered;                   /* the last vote or denial of this round, or its start */
    bool contested;                    /* another shard's candidate has asked in this epoch, or a voter has denied its vote */
    unsigned retries;                  /* rounds of this plan that were given up early */
    msec_t retry_at;                   /* the next round does not start before */
    bool won;                          /* in a synchronous shard: it has the votes or needs none, and waits for the term */
    uint8_t reported_slots[SLOT_BYTES]; /* the slots that voters know as the master's (missed_claim.h) */
};

/* A manual failover, on either side. See manual.c. */
struct manual {
    msec_t end; /* 0: none */
    /* On the master. */
    struct node *replica;
    bool paused; /* no write is under way any more */
    /* On the replica. */
    link_t link;   /* on which the master was asked */
    unsigned skip; /* PONGs on it that answer what was said before that */
    msec_t hinted;
    bool target_known;
    uint64_t target; /* the master's offset at the pause */
    bool may_start;
    bool takeover; /* in a synchronous shard: it needs the term, but no votes */
};

/* This node's reasons not to be a master. See stepdown.h. */
struct stepdown {
    uint64_t copy_id;       /* as nodes.conf has it; 0: none */
    uint64_t found_copy_id; /* of the data in place */
    bool found_other_copy;
    bool lost, damaged, leaving;
    msec_t ask_at;     /* the next request to a replica */
    unsigned asked;    /* requests so far */
    msec_t all_up_at;  /* lost: since when every replica answers; 0: not all do */
};

/* handshake.c: whether a replica and its master know each other. */
struct master_contact {
    uint64_t probe; /* as last reported */
    msec_t probe_at;
    msec_t one_way_since; /* the master answers, but has no link of its own to this node; 0: it has one, or does not answer */
    bool is_unknown;      /* that has lasted so long that the master evidently does not know this node */
};

struct cluster {
    /* Set once, or by CONFIG. */
    struct cluster_config config;
    struct cluster_keys keys;
    bool replication;
    unsigned planted_bugs;

    struct rng rng;
    msec_t now; /* of the present step; never falls */

    /* The table of nodes; myself is nodes[0] for good. */
    struct node *myself;
    struct node **nodes;
    size_t node_count, node_capacity;
    struct node *node_buckets[NODE_BUCKETS];
    unsigned pfail_count; /* nodes with that flag */
    msec_t last_joined; /* the greatest node.joined */
    struct link *link_buckets[LINK_BUCKETS];
    link_t next_link;

    /* Slots. */
    struct node *owner[SLOTS];
    struct node *migrating[SLOTS]; /* to */
    struct node *importing[SLOTS]; /* from */
    struct node *imported[SLOTS];  /* taken from it by SETSLOT or CLAIM, and it has not been heard without the slot since */
    uint8_t handed[SLOT_BYTES];    /* of imported: by an atomic migration */
    unsigned voter_count;          /* nodes that own a slot */
    unsigned assigned_count, migrating_count, importing_count, imported_count;
    uint8_t unclaimed[SLOT_BYTES]; /* the owner stopped claiming it: any claimer may take it */
    uint8_t free[SLOT_BYTES];      /* DELSLOTS was refused, for nobody owns it: no claim takes it before free_until (update.c, rule 6) */
    msec_t free_until;
    uint8_t lost[SLOT_BYTES];      /* SLOT_LOST to be said at the end of this step */
    bool any_lost;
    uint8_t dropping[SLOT_BYTES];  /* lost, and the driver has not yet said that the keys are gone */
    unsigned dropping_count;
    uint8_t arriving[SLOT_BYTES];  /* keys come by an atomic migration: arrival.h */
    unsigned arriving_count;
    uint8_t departing[SLOT_BYTES]; /* offered to the target of an atomic migration: update.c, rule 4 */
    unsigned departing_count;
    struct {                       /* replica: the marks of its master: inherit.h */
        struct node *migrating[SLOTS], *importing[SLOTS];
        unsigned migrating_count, importing_count;
        uint8_t taken[SLOT_BYTES];
        uint64_t taken_epoch;
    } inherit;
    uint8_t claimed[SLOT_BYTES];   /* their owner has them by an open claim: claim.h */
    uint64_t claim_number; /* of this node's last one */
    struct ledger_state *ledger; /* owned; NULL until the shard has been synchronous: ledger_rules.h */

    /* Epochs and votes: durable before they are spoken of. */
    uint64_t current_epoch;
    uint64_t last_vote_epoch;
    uint64_t lost_since; /* this node has won no election that it began in this epoch or a later one; 0: it has begun none since it won */
    struct ballot ballots[BALLOTS_MAX];
    unsigned ballot_count;

    /* cluster_state. */
    bool ok;
    bool state_due;          /* recompute at the end of the step */
    msec_t ok_from;          /* a master that was started again is not ok before; 0: not computed yet */
    msec_t minority_time;    /* when this node last saw itself in a minority */
    msec_t new_until;        /* nobody can have replaced this node before: state.c */

    struct blacklist_entry *blacklist;
    size_t blacklist_count;

    struct own_election election;
    struct manual manual;
    bool changed_shard; /* this replica has come from another shard, and has no copy of its new one yet */
    struct master_contact contact;
    struct stepdown stepdown;
    struct sync_core sync;

    msec_t elsewhere_since; /* its peers reach this node at another address than its own; 0: they do not */
    uint64_t ticks;
    msec_t tick_time;
    bool stood_still; /* at this tick: there was none for half a node timeout */
    msec_t suspected_ping; /* the master's ping_sent for which SUSPECT was last sent */
    bool tell_masters; /* a PFAIL is new: PING all masters at the end of this step */
    bool tell_replicas; /* this master has a new config epoch: PONG to its replicas, ahead of the other news */
    bool tell_siblings; /* my master is FAIL, or an election is planned: PONG to the shard's other replicas */
    bool unpause_due;   /* PAUSE 0, behind everything else */
    bool pong_all;     /* broadcast a PONG at the end of this step */
    unsigned pong_ticks; /* and at the end of so many ticks: cluster_tell_all */
    unsigned strangers; /* ticks for which one more node is asked who has joined */

    uint64_t sent[CODEC_COUNTERS], received[CODEC_COUNTERS]; /* by codec_counter */
    uint64_t links_overflowed;
    uint64_t failovers; /* that this node has won */
    uint64_t map_version;
    uint64_t gossip_stamp;

    /* This node's data, as the driver last said it (CLUSTER_EVENT_REPLICATION). */
    uint64_t repl_offset;
    bool repl_whole, repl_restarted, repl_link_up;
    msec_t repl_heard; /* when the master was last heard, or when the link to it went down */

    /* This step's result. */
    struct cluster_action *actions;
    size_t action_count, action_capacity;
    struct arena_block *arena;
    struct cluster_reply reply;
    bool persist_sync; /* something durable changed since the last PERSIST */
    bool persist_lazy; /* something changed that may be lost in a crash; written at the next tick */
    bool persist_owed; /* a claim of this node, or an epoch that it has heard, must be durable before the next SEND */
    bool map_due;
    bool replicate_due; /* REPLICATE of myself->master, at the end of the step */
    bool promote_due;
    bool flush_due, left_due;
};

/* ---- cluster.c: marks that the end of the step (or the next send) acts on ---- */
void cluster_changed_durable(struct cluster *c); /* epoch, vote, claim: PERSIST before the next SEND */
void cluster_changed(struct cluster *c);         /* the table: PERSIST at the next tick */
void cluster_changed_heard(struct cluster *c);   /* a peer's epoch: as durable, but a large cluster may wait for a SEND or a tick */
void cluster_changed_claim(struct cluster *c);   /* lazy_setslot: noted now, durable before the next SEND */
void cluster_tell_all(struct cluster *c, unsigned ticks); /* a PONG to all at the end of each of the next ticks, for all news until then */
void cluster_map_changed(struct cluster *c);     /* owners, addresses, roles */
uint64_t cluster_slot_keys(const struct cluster *c, slot_t slot);
bool cluster_has_keys(const struct cluster *c);

/* The enum codec_feature bits of this node. */
static inline uint8_t cluster_features(const struct cluster *c)
{
    return (c->planted_bugs & CLUSTER_REDIS_SCHEDULE) != 0 ? 0 : CODEC_FEATURES;
}

/* The offset that peers are told: a replica whose data is not whole, or is damaged, has none. */
static inline uint64_t cluster_my_offset(const struct cluster *c)
{
    return c->myself->master == NULL || (c->repl_whole && !c->stepdown.damaged) ? c->repl_offset : 0;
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
