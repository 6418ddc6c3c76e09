/*
 * sync_peers.h - what a synchronous master knows of its replicas during one term (docs/internals/sync-replication.md, rules 1, 3, 8, 9).
 *
 * It keeps their acknowledgements and leases, finds the replica that lags and the one that has caught up, and says how far the master
 * may commit. It does not change the in-sync set: it makes requests to the keeper of the record.
 *
 *   OUTSIDE --nearly caught up--> JOINING --has synced the log's end of that moment--> READY --in the view's waits--> AWAITED
 *      ^-------------------------------'---------------late, or refused---------------'-----------dropped-----------'
 *
 * The master waits for a replica in every stage but OUTSIDE. Pure: times are arguments, in microseconds of one clock.
 */
#ifndef CAIRN_SERVER_REPLICATION_SYNC_SYNC_PEERS_H
#define CAIRN_SERVER_REPLICATION_SYNC_SYNC_PEERS_H

#include "base/types.h"
#include "cluster/sync/sync.h"
#include "server/replication/sync/sync_backoff.h"

enum {
    SYNC_PEERS_MAX = 64,          /* beyond this, replicas get the stream but cannot join */
    SYNC_STALL_GRACE_US = 500000, /* a late member should have been dropped after this time; if not, the shard is stalled */
    SYNC_JOIN_RETRY_US = 500000,
    SYNC_RECONNECT_US = 500000, /* a member that has given up on a delayed master gets this long to connect again */
};

enum sync_stage { SYNC_OUTSIDE, SYNC_JOINING, SYNC_READY, SYNC_AWAITED };

struct sync_peer {
    struct sync_member member;
    enum sync_stage stage;
    uint64_t link; /* the id of its connection; 0: it has none */
    bool closed;   /* it had a connection in this term and lost it */
    bool willing;  /* its last acknowledgement granted a lease */
    bool drop_requested;
    int64_t blamed_until_us; /* a drop before this time is due to its lateness, even if it has answered meanwhile */
    lsn_t synced;
    int64_t lease_until_us;
    int64_t asked_us; /* it owes the answer to a beat that is newer than this */
    int64_t beat_us;  /* since when it owes that answer. Like target_us, this moves forward by the time that is excused */
    lsn_t target;     /* the end of the log at target_us; it moves on when the replica has synced it. UINT64_MAX: none */
    int64_t target_us;
    int64_t busy_us;       /* its work on the way to `target`, before any other member was there */
    int64_t outrun_us;     /* and after that */
    lsn_t join_position;   /* JOINING: it must sync this; UINT64_MAX until sync_peers_note_end */
    int64_t join_after_us; /* OUTSIDE: no attempt to join before this */
};

struct sync_moment {
    int64_t now_us;
    int64_t timeout_us; /* sync-replica-timeout */
    lsn_t log_end;      /* of what has been written, and so can be sent */
};

struct sync_peers {
    lsn_t term_start;           /* the end of the log when the term began */
    struct sync_moment ticked;  /* of the last tick */
    int64_t reconnect_until_us; /* until then a closed link is no reason for a drop */
    struct sync_backoff backoff;
    size_t count;
    struct sync_peer list[SYNC_PEERS_MAX];
};

/* Forgets everything, because acknowledgements and leases of another term do not count. */
void sync_peers_begin_term(struct sync_peers *all, lsn_t log_end);

/* The view has changed: these are the replicas that the master must wait for. */
void sync_peers_set_waits(struct sync_peers *all, const struct sync_member *waits, size_t count, int64_t now_us);

/* The connection on which this replica's acknowledgements count; 0: none. */
uint64_t sync_peers_link(struct sync_peers *all, const struct sync_member *member);

/*
 * A replica has announced itself on a new connection. Returns the least position that a full sync may give it: an older snapshot
 * would take writes away from a member that has acknowledged them.
 */
lsn_t sync_peers_connect(struct sync_peers *all, const struct sync_member *member, uint64_t link, int64_t now_us);
void sync_peers_disconnect(struct sync_peers *all, uint64_t link);

struct sync_ack {
    lsn_t synced;
    int64_t beat_us; /* when the beat that it answers was sent; 0: none yet */
    msec_t lease_ms; /* granted with that answer; 0: the replica does not want to be a member */
};
void sync_peers_acknowledge(struct sync_peers *all, uint64_t link, const struct sync_ack *ack);

/* The least synced position and the earliest end of a lease of all that the master waits for: UINT64_MAX and INT64_MAX without any. */
void sync_peers_bound(const struct sync_peers *all, lsn_t *position, int64_t *lease_until_us);

/* Starts and abandons joins. The caller then applies the new bound, and only after that calls sync_peers_note_end. */
void sync_peers_tick(struct sync_peers *all, const struct sync_moment *m);
void sync_peers_note_end(struct sync_peers *all, lsn_t log_tail);

/* The master itself has been delayed for this long, which says nothing about its replicas. */
void sync_peers_excuse(struct sync_peers *all, int64_t gap_us, int64_t now_us);

/*
 * Whether an awaited replica was on its way to being late at the last tick, so that the master should look for a delay of its own.
 * *position is then the least position that such a replica has been asked to sync.
 */
bool sync_peers_overdue(const struct sync_peers *all, lsn_t *position);

/*
 * A replica has spent this long on a large change. Returns false if that excuses nothing, because the master does not wait for it, or
 * because another member has done the same work much faster.
 */
bool sync_peers_note_busy(struct sync_peers *all, uint64_t link, int64_t busy_us, int64_t now_us);

/* The master needs another member, so replicas may join however often they have been dropped. */
void sync_peers_pardon(struct sync_peers *all, int64_t now_us);

/* The replicas that fail the test do not begin to join at the tick of this time, so no write waits for them. */
void sync_peers_keep_out(struct sync_peers *all, int64_t now_us, void *context, bool (*is_wanted)(void *context, const char *node));

/* The next SYNC_EVENT_READY or SYNC_EVENT_DROP, without its term; false if there is none. Call sync_peers_answered after it. */
bool sync_peers_request(struct sync_peers *all, const struct sync_moment *m, struct sync_event *out);
void sync_peers_answered(struct sync_peers *all, const struct sync_event *request, int64_t now_us);

/* Whether a member has been late for so long that it should have been dropped. */
bool sync_peers_stalled(const struct sync_peers *all, const struct sync_moment *m);

#endif
