/*
 * server.h - a simulated server around a real cluster core: its log, its clients and its side of cluster/sync/sync.h.
 *
 * server.c has the disk, the clients and the core's actions. master.c and replica.c have the two ends of a replication link. They follow
 * server/replication/sync, and the master decides with the real server's table of replicas (sync_peers.h).
 */
#ifndef CAIRN_TESTS_SIM_SYNC_SERVER_H
#define CAIRN_TESTS_SIM_SYNC_SERVER_H

#include "../regions/standby.h"
#include "cluster/sync/sync.h"
#include "mover.h"
#include "oracle.h"
#include "server/replication/sync/sync_peers.h"
#include "sickness.h"
#include "wire.h"

enum { SERVER_TURN_MS = 10, SERVER_HELD_MAX = 32, NOBODY = -1 };

struct scene;

/* A master's link to one replica. */
struct follower {
    unsigned link;     /* 0: closed */
    bool synchronous;  /* the replica has announced itself in the present term */
    bool standby;      /* it is in the other region */
    bool online;       /* it has acknowledged on this link, and gets the stream */
    size_t copy_least; /* a snapshot must reach this position */
    size_t sent, commit_sent;
    msec_t beat; /* the master's clock at the last one */
};

enum uplink_state { UPLINK_DOWN, UPLINK_ANNOUNCED, UPLINK_ASKED, UPLINK_LOADING, UPLINK_STREAMING };

/* A replica's link to its master. */
struct uplink {
    enum uplink_state state;
    unsigned link;
    struct sync_member announced;
    uint64_t term;   /* of the stream; 0: asynchronous */
    uint64_t origin; /* of the master's record */
    bool muted;      /* the node has promised a greater term since */
    struct journal *snapshot;
    slot_t slot; /* of the master's keys */
    msec_t loaded_at, heard, retry_at;
    msec_t beat;
};

/* What ends with the process. */
struct process {
    size_t found_size; /* of the log at the start, which syncs it */
    struct cluster_config config;
    struct sync_view view;
    bool has_role;
    int master; /* NOBODY: this node is a master; its own number: the master has no address */
    char master_id[CLUSTER_ID_SIZE + 1];
    bool report_due;
    bool fenced;
    struct watchdog watchdog;
    struct standby_process standby;
    bool dropped_due; /* CLUSTER_EVENT_DROPPED */

    size_t commit;
    size_t syncing; /* the position that the running sync covers; 0: none is running */
    msec_t synced_at;
    struct answer held[SERVER_HELD_MAX];
    unsigned held_count;

    /* On a master. */
    struct sync_peers peers;
    msec_t turned_at;                   /* the last turn, on the master's clock */
    size_t ever_acked[SCENE_NODES_MAX]; /* in any term; only for a planted bug */
    struct follower followers[SCENE_NODES_MAX];
    msec_t pause_end;
    bool pause_reported;
    bool leased; /* in this turn it may release what is committed */
    struct cargo_process cargo;
    struct mover_process mover;

    /* On a replica. */
    struct uplink uplink;
    bool was_refused;        /* so it announces itself even if it has no record */
    bool whole, unconfirmed; /* as in struct cluster_replication */
    size_t wanted;           /* CLUSTER_OFFSET_WANTED */
    msec_t lease_end;        /* of the leases that it has granted, on its own clock */
    char lease_to[CLUSTER_ID_SIZE + 1];
    struct sync_commit announced_commit;
};

struct server {
    struct scene *scene;
    unsigned index;

    /* On disk. */
    struct journal log;
    uint32_t log_generation;
    struct buf peer_watermarks;
    struct buf ledger_file; /* cargo.h; empty: there is none */
    struct standby_disk standby;
    uint64_t copy_id;
    uint32_t history;                   /* in which this node may go on writing; 0: it must begin a new one */
    slot_t slot;                        /* of all keys in the log: the first one of their shard */
    char source[CLUSTER_ID_SIZE + 1];   /* the master whose data this is a copy of */
    bool sync_replication, no_failover; /* directives */

    struct sync_member self; /* as of the last view; copy 0 from a loss of data until the next view */
    bool has_snapshot;       /* its disk has been replaced by a snapshot, of which its copy id says nothing (clones.h) */
    msec_t disk_stalled_until;
    struct sickness sickness;
    struct process p;
};

/* ---- server.c ---- */

void server_fini(struct server *s);

/* The world's calls; see struct world_options and struct world_observer. */
void server_configure(struct server *s, struct cluster_options *options);
void server_obey(struct server *s, const struct cluster_action *a);
void server_report(struct server *s);
void server_crashed(struct server *s);

/* Every SERVER_TURN_MS, also while the node is down. */
void server_turn(struct server *s);

/* The node is down, and comes back with only the first `size` writes and a new copy id. */
void server_lose_data(struct server *s, size_t size);

/* The running node deletes all its data. It keeps its copy id, so it must be no member of a shard's set. */
void server_empty(struct server *s);

/* Sends the core an event. False if it answers with an error, or if the node crashes before the answer. */
bool server_ask(struct server *s, struct sync_event event);

/* Makes the whole log durable at once. */
void server_sync(struct server *s);

struct cluster *server_core(const struct server *s); /* NULL: the node is down */
bool server_is_up(const struct server *s);
bool server_waits_for_disk(const struct server *s); /* in the middle of a step; its core takes no event meanwhile */
msec_t server_clock(const struct server *s);
void server_send(struct server *s, unsigned to, struct packet packet);

/* Answers the clients whose replies are committed. */
void server_release(struct server *s);

/* Closes the connections that have held replies. */
void server_drop_held(struct server *s);

/* ---- master.c ---- */

void master_receive(struct server *s, unsigned from, const struct packet *packet);
void master_turn(struct server *s);
bool master_holds_leases(const struct server *s);

/* Takes note of a new view, which is not in s->p yet. */
void master_take_view(struct server *s, const struct sync_view *view);

/* Closes all links. */
void master_reset(struct server *s);

/* ---- replica.c ---- */

void replica_receive(struct server *s, unsigned from, struct packet *packet);
void replica_turn(struct server *s);
void replica_acknowledge(struct server *s);
void replica_disconnect(struct server *s);

/* Replaces the log with a snapshot in one durable step. Frees the snapshot and clears the pointer. */
void replica_replace_log(struct server *s, struct journal **snapshot);

#endif
