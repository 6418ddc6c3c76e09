/*
 * repl_sync_priv.h - the state that the files of synchronous replication share, and what the rest of this folder asks of them.
 *
 *   repl_sync.c          the view, the mode of the commit gate, the thread, INFO
 *   repl_sync_master.c   announcements, beats, acknowledgements, joining and dropping
 *   repl_sync_replica.c  the handshake, leases, and the master's messages in the stream
 *   repl_sync_pair.c     the keeper of the record outside a cluster
 *
 * Locks: a keeper's lock comes before `lock`. Under `lock` only the commit gate is called.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPL_SYNC_PRIV_H
#define CAIRN_SERVER_REPLICATION_REPL_SYNC_PRIV_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/background.h"
#include "server/replication/sync/repl_sync.h"
#include "server/replication/sync/sync_peers.h"

struct call;
struct cluster_replication;
struct commit_gate;
struct repl_ack;
struct repl_pair;
struct repl_peer_history;
struct repl_wire;
struct replica;

enum { SYNC_BEAT_MS = 100, SYNC_OFFER_ERROR_MAX = 256 };

/* The link thread must not call the keeper, which may be waiting for the link to end. It leaves the master's record here instead. */
struct sync_offer {
    enum { OFFER_NONE, OFFER_WAITING, OFFER_TAKEN, OFFER_ANSWERED } state;
    struct sync_member master;
    struct sync_record record;        /* term 0: the master has none */
    char error[SYNC_OFFER_ERROR_MAX]; /* OFFER_ANSWERED: empty if it was accepted */
};

struct repl_sync {
    /* Set once */
    struct repl *repl;
    struct commit_gate *gate;
    struct repl_pair *pair; /* NULL in a cluster */
    struct background thread;

    /* Settings, and a summary of the view for the paths that take no lock */
    _Atomic int64_t timeout_ms, lease_ms;
    atomic_bool wanted; /* sync-replication */
    atomic_bool never_joins;
    atomic_bool on;

    pthread_mutex_t lock;
    pthread_cond_t changed; /* of the view, or of the offer */
    struct sync_keeper keeper; /* step is NULL until the keeper has started */
    struct sync_view view;
    uint64_t record_version; /* counts the changes of view.record */
    bool is_replica;

    /* On a master */
    struct sync_peers peers;
    bool stalled;
    int64_t ticked_us;

    /* On a replica */
    struct sync_offer offer;
    uint64_t stream_term; /* of the synchronous stream that is being applied; 0: none */
    int64_t lease_end_us;
    char lease_to[SYNC_ID_SIZE + 1];
    int64_t other_lease_end_us; /* of the leases that were granted to other nodes than lease_to, or before the start */
};

/* ---- repl_sync.c ---- */

enum err repl_sync_open(struct repl *r) WARN_UNUSED; /* when the role at the start is known */
void repl_sync_start(struct repl *r);
void repl_sync_stop(struct repl *r);
void repl_sync_close(struct repl *r);
void repl_sync_info(struct repl *r, struct buf *out);

/* Under role_lock: before the first write of a new master, and after the last write of a former one. */
void repl_sync_set_role(struct repl *r, bool is_replica);

/* Under `lock`: brings the commit gate in line with the role, the view and the stream. */
void repl_sync_set_mode(struct repl_sync *s);

/* Under no lock. ERR_INVALID with a text if the keeper refuses, or has not started. */
enum err repl_sync_ask(struct repl_sync *s, const struct sync_event *event) WARN_UNUSED;

/* ---- repl_sync_master.c ---- */

/* The synchronous side of a replica's connection. */
struct sync_feed {
    uint64_t term;    /* 0: the connection is asynchronous. Set under list_lock, before PSYNC */
    lsn_t copy_least; /* a full sync must not start from an older snapshot; likewise */
    /* The feed thread's */
    int64_t beat_us;
    lsn_t told_commit;
    uint64_t told_version;
};

enum err repl_sync_announced(struct repl *r, struct call *c, struct replica *p); /* REPLCONF SYNC */
bool repl_sync_refuses(struct repl *r, struct replica *p);                       /* PSYNC of a cluster node that has not announced itself */
void repl_sync_acknowledged(struct repl *r, const struct replica *p, const struct repl_ack *ack);
void repl_sync_disconnected(struct repl *r, uint64_t link);
bool repl_sync_may_take_over(struct repl *r, const struct replica *p); /* the target of FAILOVER */

/* The feed thread, between two frames: appends what the replica should hear now. Returns the milliseconds until it should look again. */
int repl_sync_feed(struct repl *r, struct replica *p, struct buf *chunk);

/* Under `lock`. */
void repl_sync_advance(struct repl_sync *s);
void repl_sync_master_tick(struct repl_sync *s); /* releases the lock while it asks the keeper */

/* ---- repl_sync_replica.c; for the link thread ---- */

/* The synchronous side of the link to the master. */
struct sync_link {
    uint64_t term; /* 0: the link is asynchronous */
    char master[SYNC_ID_SIZE + 1];
    lsn_t commit;
    int64_t beat, answered_beat;
    lsn_t answered_position;
};

/* Before PSYNC: announces this replica if the master or this node is synchronous, and has the keeper accept the answer. */
enum err repl_sync_announce(struct repl_wire *w, const struct repl_peer_history *master) WARN_UNUSED;
void repl_sync_stream_begin(struct repl_wire *w);
void repl_sync_stream_end(struct repl_wire *w);

/* A request in the stream. ERR_NOT_FOUND: it is ordinary, and belongs into the log. */
enum err repl_sync_message(struct repl_wire *w, const struct slice *argv, size_t argc) WARN_UNUSED;

/* Everything received has been applied: syncs the log if the master may be waiting for that. *news: an acknowledgement is due. */
enum err repl_sync_settle(struct repl_wire *w, bool *news) WARN_UNUSED;

/* Before each acknowledgement: grants the lease. An error: this stream may no longer be acknowledged, and the link ends. */
enum err repl_sync_grant(struct repl_wire *w, msec_t *lease_ms) WARN_UNUSED;

/* Any thread. */
void repl_sync_report(struct repl *r, struct cluster_replication *out);
void repl_sync_outwait_leases(struct repl *r);  /* the link has been halted */
void repl_sync_take_offer(struct repl_sync *s); /* under `lock`, which it releases while it asks the keeper */

/* ---- repl_sync_pair.c ---- */

enum err repl_pair_open(struct repl *r, struct repl_pair **out) WARN_UNUSED;
void repl_pair_close(struct repl_pair *p);
enum err repl_pair_identify(struct repl_pair *p) WARN_UNUSED; /* makes sure that the view has this node's ids */
enum err repl_pair_configure(struct repl_pair *p, unsigned min_copies) WARN_UNUSED;
void repl_pair_set_role(struct repl_pair *p, bool is_replica);
enum err repl_pair_take_over(struct repl_pair *p) WARN_UNUSED;

#endif
