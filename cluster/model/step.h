/*
 * step.h - what the core and its driver exchange: configuration, events and actions. cluster/cluster.h has the rules of a step.
 */
#ifndef CAIRN_CLUSTER_MODEL_STEP_H
#define CAIRN_CLUSTER_MODEL_STEP_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"
#include "cluster/model/group_config.h"
#include "cluster/model/health.h"
#include "cluster/model/syncset.h"

enum {
    CLUSTER_ID_SIZE = 40,     /* a node id: lower-case hex, on the wire without terminator */
    CLUSTER_IP_SIZE = 46,     /* an address or a short host name with its terminator, as on the wire */
    CLUSTER_NAME_SIZE = 256,  /* host name, node name, with terminator */
    CLUSTER_REGION_SIZE = 27, /* the name of a region, with terminator */
    CLUSTER_TICK_MS = 100,    /* the driver's timer */
    CLUSTER_PORT_INCREMENT = 10000,
    CLUSTER_MESSAGE_MAX = 512 * 1024 * 1024 + 4096, /* the longest bus message that is accepted, bytes */
};

typedef uint64_t link_t;
#define CLUSTER_LINK_NONE ((link_t)0)
#define CLUSTER_LINK_INBOUND ((link_t)1 << 63)

struct buf;
struct group_failover; /* group.h */
struct ledger_event;
struct region_action; /* region/region.h */
struct region_event;
struct sync_event; /* sync.h */
struct sync_view;
struct cluster; /* opaque; one per process, hundreds in the simulator */

/* ---- Configuration -------------------------------------------------------------------------------------------- */

enum cluster_endpoint { CLUSTER_ENDPOINT_IP, CLUSTER_ENDPOINT_HOSTNAME, CLUSTER_ENDPOINT_UNKNOWN };

/* cluster-announce-client-*: where clients reach a node, if that is not where its peers do. Empty or 0: the same. */
struct cluster_client_address {
    char ipv4[sizeof "255.255.255.255"], ipv6[CLUSTER_IP_SIZE];
    uint16_t port, tls_port;
};

struct cluster_announce { /* announce.h */
    struct cluster_client_address address;
    char zone[CLUSTER_NAME_SIZE];
};

/* The cluster-* directives, named as in redis.conf. cluster_config_default fills in Redis' defaults. */
struct cluster_config {
    uint16_t port;                                                /* what clients connect to in plain text; 0: none */
    uint16_t tls_port;                                            /* 0: none */
    uint16_t bus_port;                                            /* where the bus listens; 0: base port + 10000 */
    bool tls_cluster;                                             /* the base port of the bus and of gossip is the TLS port */
    bool tls_replication;                                         /* replicas connect to their master's TLS port */
    char announce_ip[CLUSTER_IP_SIZE];                            /* "": learnt from peers */
    uint16_t announce_port, announce_tls_port, announce_bus_port; /* 0: the listening one */
    char announce_hostname[CLUSTER_NAME_SIZE];
    char announce_human_nodename[CLUSTER_NAME_SIZE];
    struct cluster_announce announce_client;
    enum cluster_endpoint preferred_endpoint;
    msec_t node_timeout_ms;           /* 15000 */
    msec_t health_timeout_ms;         /* HEALTH_TIMEOUT_OFF; see health_patience_of */
    int replica_validity_factor;      /* 10 */
    int migration_barrier;            /* 1 */
    bool allow_replica_migration;     /* yes */
    bool require_full_coverage;       /* yes */
    bool replica_no_failover;         /* no */
    bool spread_masters;              /* yes */
    msec_t spread_pause_ms;           /* an hour */
    bool repair;                      /* no */
    bool lazy_setslot;                /* no: SETSLOT is durable before its reply; yes: before anything is sent (command_slots.c) */
    bool allow_reads_when_down;       /* no */
    bool allow_pubsubshard_when_down; /* yes */
    msec_t repl_ping_period_ms;       /* repl-ping-replica-period: 10000; counts in the validity of a replica's data */
    bool sync_replication;            /* no. A master without a record creates one; only SYNC_EVENT_TURN_OFF ends the mode */
    int sync_min_copies;              /* 1; at most SYNC_MEMBERS_MAX */
    struct group_config group;
    char region[CLUSTER_REGION_SIZE]; /* "": none. The region in force can differ: see region_status */
};

/* Of a node's two ports (0: none, or not known), the one to tell a client that speaks TLS or does not. */
static inline uint16_t cluster_client_port(bool tls, uint16_t port, uint16_t tls_port)
{
    return (tls && tls_port != 0) || port == 0 ? tls_port : port;
}

/* How the core asks about data. The answers may be a moment old; they are used for refusals and for SLOT_LOST only. */
struct cluster_keys {
    uint64_t (*count)(void *context, slot_t slot); /* keys in the slot; NULL: no keys anywhere */
    void *context;
};

enum { CLUSTER_HISTORIES_MAX = 17 };

/* The log as a start finds it. All zero if the driver does not track it. */
struct cluster_found_log {
    uint32_t generation; /* grows whenever the log is replaced, as by a full sync */
    uint64_t end;
    uint64_t histories[CLUSTER_HISTORIES_MAX]; /* the numbers of its replication IDs, the newest first; 0: unused */
    uint64_t ends[CLUSTER_HISTORIES_MAX];      /* where each of them ends; not used for the first */
};

/* The log of a running node. The pair (generation, synced) never falls, and no crash takes it back. */
struct cluster_log {
    uint32_t generation;
    uint64_t synced;
    uint64_t history; /* the number of its replication ID */
};

struct cluster_options {
    uint64_t seed;           /* of all chance inside: ids, gossip draws; must differ between nodes */
    struct slice nodes_conf; /* what was last persisted; empty at the first start; read during cluster_new only */
    struct cluster_config config;
    struct cluster_keys keys;
    struct cluster_found_log log;
    bool replication;       /* the driver obeys REPLICATE, PROMOTE, PAUSE, OFFSET_WANTED; false: this node stays a master */
    uint64_t copy_id;       /* of the data in place, below 2^63; it changes when data may have been lost (stepdown.h). 0: not tracked */
    bool no_history;        /* nothing was ever written to the data in place */
    bool has_data;          /* in a group: it has keys or functions, which joining would erase */
    unsigned planted_bugs;  /* CLUSTER_BUG_*: only for the simulator's own test */
    unsigned sync_bugs;     /* SYNC_BUG_* (sync.h): likewise */
    unsigned group_bugs;    /* GROUP_BUG_* (group.h): likewise */
    unsigned region_bugs;   /* REGION_BUG_* (region.h): likewise */
    unsigned identity_bugs; /* IDENTITY_BUG_* (identity.h): likewise */
};

/* Faults that the simulator must find (tests/sim). Never set elsewhere. */
enum {
    CLUSTER_BUG_VOTE_NOT_PERSISTED = 1,      /* nodes.conf does not tell of the vote */
    CLUSTER_BUG_OLD_CLAIM_WINS = 2,          /* a claim with an older epoch takes a slot */
    CLUSTER_BUG_NO_COLLISION_RULE = 4,       /* two masters keep one epoch */
    CLUSTER_BUG_EPOCH_NOT_PERSISTED = 8,     /* a new config epoch leaves before it is durable */
    CLUSTER_BUG_VOTE_TWICE = 16,             /* a voter votes as often as it is asked */
    CLUSTER_BUG_HALF_FULL_ELECTED = 32,      /* a replica whose data is not whole becomes a master */
    CLUSTER_BUG_NO_LEASE = 64,               /* a master that nobody hears goes on accepting writes */
    CLUSTER_BUG_EARLY_OFFSET = 128,          /* a master names its offset before its writes are held */
    CLUSTER_BUG_HISTORY_REUSED = 256,        /* the simulator's driver: a new master goes on in the old history */
    CLUSTER_BUG_MINORITY_WINS = 512,         /* one vote is enough */
    CLUSTER_BUG_CLAIM_OF_OTHERS = 1024,      /* the target of an atomic migration claims whatever the source has lost meanwhile */
    CLUSTER_BUG_CLAIM_CUT_OFF = 2048,        /* it claims although no majority hears it */
    CLUSTER_BUG_TAKE_BACK_CUT_OFF = 4096,    /* the source takes slots back although no majority hears it */
    CLUSTER_BUG_ARRIVAL_NOT_MARKED = 8192,   /* keys arrive without the mark in nodes.conf */
    CLUSTER_BUG_ARRIVAL_PROMOTED = 16384,    /* a promoted replica keeps what was arriving */
    CLUSTER_BUG_QUERY_DOES_NOT_BIND = 32768, /* the simulator's driver: a claim after the answer "not claimed" */
    CLUSTER_BUG_WRITES_GO_ON = 65536,        /* the simulator's driver: the source takes writes again before it knows who owns the slots */
    CLUSTER_BUG_DROP_EARLY = 131072,         /* the simulator's driver: the source drops the keys when FINISH has left */
    CLUSTER_BUG_BALLOTS_KEPT_BACK = 262144,  /* a vote does not name the masters whose votes must not count beside it */
    CLUSTER_BUG_CLAIM_NOT_HEARD = 524288,    /* the target serves what it claims before a majority has heard of it */
    CLUSTER_BUG_NO_PROOF = 1 << 20,          /* a replica offers to replace a sick master without proving its own health */
    CLUSTER_BUG_NO_HOLD_DOWN = 1 << 21,      /* a shard forgets that it has just replaced a sick master */
    CLUSTER_BUG_NO_FENCE = 1 << 22,          /* a master that has resigned goes on serving */
    CLUSTER_BUG_NEEDS_DISK = 1 << 23,        /* a node with a stalled disk saves nodes.conf as usual */
    CLUSTER_BUG_ONE_OBSERVER = 1 << 24,      /* one peer's failure to connect makes a port count as blocked */
    CLUSTER_BUG_SICK_DROPS = 1 << 25,        /* a master drops members although the fault may be its own */
    CLUSTER_BUG_RESTARTS_IGNORED = 1 << 26,  /* nobody counts a node's restarts */
    CLUSTER_REDIS_SCHEDULE = 1 << 30,        /* no fault: pings, reports and elections at the times of Redis 7, to compare */
};

/* ---- Events --------------------------------------------------------------------------------------------------- */

enum cluster_event_type {
    CLUSTER_EVENT_START,         /* once, first: checks the data against the slots, persists a new node's id */
    CLUSTER_EVENT_TICK,          /* every CLUSTER_TICK_MS */
    CLUSTER_EVENT_LINK_UP,       /* link: a CLUSTER_CONNECT succeeded */
    CLUSTER_EVENT_LINK_FAILED,   /* link, was_refused: a CLUSTER_CONNECT failed */
    CLUSTER_EVENT_LINK_ACCEPTED, /* link, local_ip, peer_ip: a peer connected to the bus port */
    CLUSTER_EVENT_LINK_DOWN,     /* link, overflow, was_refused: closed by the peer, by an I/O error or by the send buffer's limit */
    CLUSTER_EVENT_MESSAGE,       /* link, bytes: one whole message as cut by cluster_frame */
    CLUSTER_EVENT_COMMAND,       /* command: the reply is in struct cluster_actions */
    CLUSTER_EVENT_PUBLISH,       /* channel, bytes, sharded: tell the other nodes (local delivery is the caller's) */
    CLUSTER_EVENT_CONFIG,        /* config: CONFIG SET of a cluster-* directive */
    CLUSTER_EVENT_REPLICATION,   /* replication: where this node's data stands; see struct cluster_replication */
    CLUSTER_EVENT_DROPPED,       /* slots: the keys of a CLUSTER_SLOT_LOST are gone, durably */
    CLUSTER_EVENT_CLAIM,         /* slots taken over by an atomic migration: bump epoch, claim, persist, broadcast */
    CLUSTER_EVENT_TAKE_BACK,     /* the same at the source, for those of the offered slots that it still owns */
    CLUSTER_EVENT_RESERVE,       /* epoch_above: a CLAIM above it will be made (handover_reserved) */
    CLUSTER_EVENT_ARRIVING,      /* slots whose keys begin to arrive here by an atomic migration, or at this replica's master;
                                  * durable when the step ends. Until CLAIM they are another node's */
    CLUSTER_EVENT_ABANDONED,     /* slots that do not arrive after all: what came is dropped (SLOT_LOST) */
    CLUSTER_EVENT_MASTER_DROPS,  /* slots that this replica's master has given up, or whose keys it is about to delete */
    CLUSTER_EVENT_MASTER_CLAIMS, /* slots, epoch_above: the slots that it has gained, and its config epoch */
    CLUSTER_EVENT_DEPARTING,     /* slots of this node that FINISH of an atomic migration is about to offer: durable when the step ends. Who
                                  * claims them from now on has the keys, and those here are dropped */
    CLUSTER_EVENT_STAYING,       /* slots that were not claimed and will not be */
    CLUSTER_EVENT_LEDGER,        /* ledger: a step of a move between synchronous shards (ledger_rules.h) */
    CLUSTER_EVENT_INHERIT,       /* bytes: what a replica's master said of the slots that SETSLOT opened there (cluster_print_open) */
    CLUSTER_EVENT_SYNC,          /* sync: see sync.h; the reply is in struct cluster_actions */
    CLUSTER_EVENT_GROUP_FAILOVER, /* failover: see group.h; likewise */
    CLUSTER_EVENT_REGION,         /* region: see region.h; likewise */
};

enum cluster_command_type {
    CLUSTER_CMD_MEET,
    CLUSTER_CMD_ADDSLOTS,
    CLUSTER_CMD_ADDSLOTSRANGE,
    CLUSTER_CMD_DELSLOTS,
    CLUSTER_CMD_DELSLOTSRANGE,
    CLUSTER_CMD_FLUSHSLOTS,
    CLUSTER_CMD_SETSLOT,
    CLUSTER_CMD_FORGET,
    CLUSTER_CMD_RESET,
    CLUSTER_CMD_SET_CONFIG_EPOCH,
    CLUSTER_CMD_BUMPEPOCH,
    CLUSTER_CMD_SAVECONFIG,
    CLUSTER_CMD_COUNT_FAILURE_REPORTS,
    CLUSTER_CMD_REPLICATE,
    CLUSTER_CMD_FAILOVER,
    CLUSTER_CMD_REPAIR,
    CLUSTER_CMD_LOCATE, /* id ip port bus-port: a seed has shown where a member is now. No client can send it. */
    CLUSTER_CMD_YIELD,  /* id: likewise, a seed has shown that this master is forgotten, and that that node has slots */
};

/* The words behind `CLUSTER <subcommand>`, parsed and checked by the core so that the error texts stand once. */
struct cluster_command {
    enum cluster_command_type type;
    size_t argc;              /* words behind the subcommand */
    const struct slice *argv; /* borrowed during the step */
};

/*
 * Where this node's data stands: CLUSTER_EVENT_REPLICATION. Said before every TICK, at once when `whole` or `link_up`
 * changes, when a pause has come into force (`paused`), and when an offset that was wanted (CLUSTER_OFFSET_WANTED) is
 * reached. It may be said at any time; what is said about another master than the present one is ignored, so a late
 * report does no harm. After START and after every REPLICATE this node counts as not whole until it is told otherwise.
 *
 * Offsets are those of PSYNC and REPLCONF ACK, because peers compare them.
 */
struct cluster_replication {
    const char *master; /* id of the node that is replicated; NULL: this node is a master */
    uint64_t offset;    /* a master's end of the stream; a replica's applied offset (what it would serve as a master) */
    bool whole;         /* replica: the data in place is a complete copy of this master's history up to `offset`. False
                         * is said before a full synchronisation changes the first byte of the data in place, and as long
                         * as that data is another history's; true when the new set is in place, durably.
                         * A node that is not whole is never elected, not even by FAILOVER TAKEOVER, unless it is a member of an
                         * in-sync set (sync.h), or is: */
    bool unconfirmed;   /* replica: it has a copy of its shard's data that this master has not accepted; an operator may promote it */
    bool link_up;       /* replica: streaming from the master (not connecting, not receiving a snapshot) */
    msec_t age_ms;      /* replica: link up: since the last byte from the master; down: since it went down */
    bool paused;        /* master: the pause of CLUSTER_PAUSE is in force, no command that began before it still runs,
                         * and `offset` is the end: nothing is written before the pause ends */
    bool has_replicas;  /* master: some replica is connected. It is read in every report */
    bool leaving;       /* master: it is about to stop, and hands over first */
    uint64_t probe;     /* replica: a new number asks whether the master is at its address now (cluster_probe_answered); 0: none */

    struct cluster_log log; /* read in every report */

    /*
     * Health. These are read in every report. A proof is a test of the log, the store and the workers that took at most a quarter of
     * the patience, and found room on the disk. It is needed only while cluster_health says `proof_wanted`.
     */
    unsigned health;     /* bits of enum health_cause; a stall is reported once it has lasted for the patience */
    bool proven;         /* there has been a proof, */
    msec_t proof_age_ms; /* and the newest one began so long ago */

    /* Synchronous replication (sync.h). These are read in every report, also in one about another master. */
    uint64_t promise;     /* of the last view that the driver has obeyed: it grants no more leases in a term below this */
    msec_t lease_ms;      /* the time until every lease that this process has granted is over; 0: they are */
    const char *lease_to; /* the id of the node that holds them; NULL if there are none, or if several nodes do */

    struct sync_commit commit; /* the last that a master has announced to this process; it outlasts the link */
};

struct cluster_event {
    enum cluster_event_type type;
    link_t link;
    struct slice bytes; /* MESSAGE, PUBLISH, INHERIT */
    struct slice channel;
    bool sharded;
    bool overflow;        /* LINK_DOWN because of cluster-link-sendbuf-limit */
    bool was_refused;     /* LINK_FAILED or LINK_DOWN because of TLS or the secret */
    const char *local_ip; /* LINK_ACCEPTED: the address the peer connected to, numeric; borrowed during the step */
    const char *peer_ip;  /* LINK_ACCEPTED: where the peer comes from, numeric */
    const struct cluster_command *command;
    const struct cluster_config *config;
    const struct ledger_event *ledger;
    const slot_t *slots; /* CLAIM, DROPPED, ARRIVING, ABANDONED, DEPARTING, STAYING */
    size_t slot_count;
    uint64_t epoch_above; /* CLAIM, RESERVE: the source's config epoch; the claim gets a greater one */
    const struct cluster_replication *replication;
    const struct sync_event *sync;
    const struct group_failover *failover;
    const struct region_event *region;
};

/* ---- Actions -------------------------------------------------------------------------------------------------- */

enum cluster_action_type {
    CLUSTER_CONNECT,       /* link, text (an ip or a host name), port: connect; answer with LINK_UP or LINK_FAILED. ok: skip TLS */
    CLUSTER_CLOSE,         /* link: flush nothing, close; no LINK_DOWN follows */
    CLUSTER_SEND,          /* link, bytes: one whole message; a connecting link is never written to */
    CLUSTER_PERSIST,       /* bytes: the new nodes.conf. sync: durable before anything behind it, and before the reply */
    CLUSTER_STATE,         /* ok: cluster_state changed; publish a new map; if !ok, blocked clients get CLUSTERDOWN */
    CLUSTER_MAP,           /* slot owners, addresses, roles or migration marks changed: publish a new cluster_map */
    CLUSTER_SLOT_LOST,     /* slot: another node owns it now, and it had keys here: drop them, then say DROPPED. Until then
                        * nodes.conf remembers it, START says it again, and the slot may not come back here */
    CLUSTER_FLUSH_DATA,    /* RESET of a replica: drop all keys */
    CLUSTER_LEFT,          /* RESET is complete: the node is an empty master that knows no other node */
    CLUSTER_LOSS_ACCEPTED, /* an operator has given up the data that this master lost: let its replicas know, durably. Before PERSIST */
    CLUSTER_SET_RESET,     /* SYNCSET RESET was accepted. It comes before the CLUSTER_SYNC that ends the term */
    CLUSTER_TERM_REGAINED, /* this master has won a term after another node had one: begin a history, as a promotion does */
    CLUSTER_MASTER_BACK,   /* a new process of this replica's master was admitted, and may serve before the link has found it */
    CLUSTER_DELIVER,       /* channel, bytes, sharded: a PUBLISH from another node for this node's subscribers. offset: if it is from this
                        * replica's master, where that one's stream stood; else 0 */
    /*
     * Roles; only with options.replication. START says one of the two, and so does every change.
     * REPLICATE: node, text (ip), port: be a replica of that node. Said again when its address changes: reconnect. A node
     *   that was a master stops writing first: MAP stands in front, and commands that were routed by the old map must be
     *   over before the data of the new master is touched. Its (history, offset) is what PSYNC offers; it may be refused.
     * PROMOTE: be a master: stop replicating, keep the data as applied. If the data's history was made by another node,
     *   go on in a new history that forks at the applied offset, durable before the next action (MAP lets writes in). At
     *   START of a node that was a master before, there is nothing to do.
     */
    CLUSTER_REPLICATE,
    CLUSTER_PROMOTE,
    CLUSTER_PAUSE,         /* until_ms: a manual failover: hold client writes, expiry too; say REPLICATION with `paused`
                            * as soon as it is in force. 0: go on */
    CLUSTER_OFFSET_WANTED, /* offset: say REPLICATION as soon as the applied offset is there (manual failover) */
    CLUSTER_LOG,           /* level (enum log_level), text: an event for the log */
    CLUSTER_SYNC,          /* view: the state of synchronous replication has changed (sync.h) */
    /*
     * FENCE with !ok: this sick master may be replaced from the next action on. Without touching the disk, the driver stops acknowledging
     * commands, including those under way, and closes its clients. Replication links stay. With ok: the node is a replica now, or nobody
     * has taken over in time.
     */
    CLUSTER_FENCE,
    CLUSTER_REGION, /* region: see region.h */
};

struct cluster_action {
    enum cluster_action_type type;
    link_t link;
    struct slice bytes;   /* borrowed until the next step; of DELIVER: from the event's bytes */
    struct slice channel; /* likewise */
    const char *text;     /* CONNECT, REPLICATE: ip; LOG: the line. Borrowed until the next step */
    char node[CLUSTER_ID_SIZE + 1];
    uint16_t port;
    slot_t slot;
    bool sync;
    bool ok;
    bool sharded;
    int level;
    msec_t until_ms;
    uint64_t offset;
    const struct sync_view *view;       /* borrowed until the next step */
    const struct region_action *region; /* likewise */
};

enum cluster_reply_type {
    CLUSTER_REPLY_NONE,
    CLUSTER_REPLY_OK,
    CLUSTER_REPLY_STATUS,
    CLUSTER_REPLY_INTEGER,
    CLUSTER_REPLY_ERROR,
};

/* The answer to a COMMAND or SYNC event. It leaves after all actions of the step are obeyed. */
struct cluster_reply {
    enum cluster_reply_type type;
    int64_t integer;
    const char *text; /* STATUS, and ERROR with its code: "ERR Unknown node ..."; borrowed until the next step */
    bool is_early;    /* of an ERROR: the command has changed nothing, and the driver may wait and repeat it */
};

struct cluster_actions {
    const struct cluster_action *list; /* borrowed until the next step */
    size_t count;
    struct cluster_reply reply;
};

/*
 * Looks at the bytes read from a link: OK and the size of the first whole message; ERR_AGAIN if more bytes are needed;
 * ERR_PROTOCOL if the link must be closed (bad signature or length).
 */
enum err cluster_frame(struct slice bytes, size_t *size) WARN_UNUSED;

#endif
