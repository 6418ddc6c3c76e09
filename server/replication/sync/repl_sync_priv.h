/*
 * repl_sync_priv.h - the state that the files of synchronous replication share.
 *
 *   repl_sync.c          the view, the mode of the commit gate, the thread, INFO
 *   repl_sync_master.c   announcements, beats, acknowledgements, joining and dropping
 *   repl_sync_delay.c    the master's own delay, which does not count against replicas
 *   repl_sync_replica.c  the handshake, leases, and the master's messages in the stream
 *   repl_sync_pair.c     the keeper of the record outside a cluster
 *
 * Locks: a keeper's lock comes before `lock`. Under `lock` only the commit gate is called.
 */
#ifndef CAIRN_SERVER_REPLICATION_SYNC_REPL_SYNC_PRIV_H
#define CAIRN_SERVER_REPLICATION_SYNC_REPL_SYNC_PRIV_H

#include "base/background.h"
#include "server/replication/state/repl_state.h"
#include "server/replication/sync/repl_sync_hooks.h"
#include "server/replication/sync/sync_peers.h"

enum { SYNC_OFFER_ERROR_MAX = 256 };

/* The link thread must not call the keeper, which may be waiting for the link to end. It leaves the master's record here instead. */
struct sync_offer {
    enum { OFFER_NONE, OFFER_WAITING, OFFER_TAKEN, OFFER_ANSWERED } state;
    struct sync_member master;
    struct sync_record record;        /* term 0: the master has none */
    char error[SYNC_OFFER_ERROR_MAX]; /* OFFER_ANSWERED: empty if it was accepted */
};

/* The synchronous side of the link to the master. */
struct sync_link {
    uint64_t term;   /* 0: the link is asynchronous */
    uint64_t origin; /* of the master's record */
    char master[SYNC_ID_SIZE + 1];
    struct sync_member announced;
    lsn_t commit;
    int64_t beat, beat_read_us; /* the newest beat, and when it was read; changed under `lock` */
    int64_t answered_beat;
    lsn_t answered_position;
};

struct repl_sync {
    /* Set once */
    struct repl *repl;
    struct commit_gate *gate;
    struct repl_pair *pair; /* NULL in a cluster */
    struct background thread;

    /* Settings */
    _Atomic int64_t timeout_ms, lease_ms;
    atomic_bool wanted; /* sync-replication */

    pthread_mutex_t lock;
    pthread_cond_t changed;    /* of the view, or of the offer */
    struct sync_keeper keeper; /* step is NULL until the keeper has started */
    struct sync_view view;
    uint64_t record_version; /* counts the changes of view.record */
    bool is_replica;

    /* On a master */
    struct sync_peers peers;
    bool stalled;
    int64_t ticked_us;
    uint64_t feed_rounds_seen; /* the thread's own */

    /* On a replica */
    struct sync_offer offer;
    uint64_t stream_term; /* of the synchronous stream that is being applied; 0: none */
    uint64_t kept_term;   /* origin + term of a stream that this node ends only to reconnect; its era goes on meanwhile. 0: none */
    bool is_reconnecting; /* the one attempt for which kept_term holds has begun */
    bool was_active;      /* this standby node has had no stream since it became one, so it may have writes that are lost */
    int64_t lease_end_us;
    char lease_to[SYNC_ID_SIZE + 1];
    int64_t other_lease_end_us; /* of the leases that were granted to other nodes than lease_to, or before the start */
    struct sync_commit commit;  /* the last that was announced on any link */

    struct sync_link link; /* the link thread's, without the lock */
};

/* ---- repl_sync.c ---- */

/* Under `lock`: brings the commit gate in line with the role, the view and the stream. */
void repl_sync_set_mode(struct repl_sync *s);

/* Under no lock. ERR_INVALID with a text if the keeper refuses, or has not started. */
enum err repl_sync_ask(struct repl_sync *s, const struct sync_event *event) WARN_UNUSED;

/* ---- repl_sync_master.c ---- */

/* Under `lock`. */
void repl_sync_advance(struct repl_sync *s);
void repl_sync_master_tick(struct repl_sync *s); /* releases the lock while it asks the keeper */

/* ---- repl_sync_delay.c ---- */

/* Under `lock`, which it may release. It comes before each tick, and sets ticked_us. */
void repl_sync_excuse_own_delay(struct repl_sync *s);

/* ---- repl_sync_replica.c ---- */

void repl_sync_take_offer(struct repl_sync *s); /* under `lock`, which it releases while it asks the keeper */

/* ---- repl_sync_pair.c ---- */

enum err repl_pair_open(struct repl *r, struct repl_pair **out) WARN_UNUSED;
void repl_pair_close(struct repl_pair *p);
enum err repl_pair_identify(struct repl_pair *p) WARN_UNUSED; /* makes sure that the view has this node's ids */
enum err repl_pair_configure(struct repl_pair *p, unsigned min_copies) WARN_UNUSED;
void repl_pair_set_role(struct repl_pair *p, bool is_replica);

#endif
