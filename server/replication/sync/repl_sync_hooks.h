/*
 * repl_sync_hooks.h - where the other layers of replication call synchronous replication.
 */
#ifndef CAIRN_SERVER_REPLICATION_SYNC_REPL_SYNC_HOOKS_H
#define CAIRN_SERVER_REPLICATION_SYNC_REPL_SYNC_HOOKS_H

#include "server/replication/sync/repl_sync.h"
#include "server/replication/wire/repl_text.h"

struct call;
struct cluster_replication;
struct repl_wire;
struct replica;

enum { SYNC_BEAT_MS = 100 };

enum err repl_sync_open(struct repl *r) WARN_UNUSED; /* when the role at the start is known */
void repl_sync_start(struct repl *r);
void repl_sync_stop(struct repl *r);
void repl_sync_close(struct repl *r);
void repl_sync_info(struct repl *r, struct buf *out);

/* Under role.lock: before the first write of a new master, and after the last write of a former one. */
void repl_sync_set_role(struct repl *r, bool is_replica);

/* SYNCSET RESET. In a cluster it waits until this node leads. Outside one the caller halts the link first, and changes the role. */
enum err repl_sync_reset_record(struct repl *r, bool force) WARN_UNUSED;

/* PSYNC FAILOVER outside a cluster: saves a new term for this node. */
enum err repl_pair_take_over(struct repl *r) WARN_UNUSED;

/* ---- On a master ---- */

enum err repl_sync_announced(struct repl *r, struct call *c, struct replica *p); /* REPLCONF SYNC */
bool repl_sync_refuses(struct repl *r, struct replica *p);                       /* PSYNC of a cluster node that has not announced itself */
void repl_sync_acknowledged(struct repl *r, const struct replica *p, const struct repl_ack *ack);
void repl_sync_disconnected(struct repl *r, uint64_t link);
bool repl_sync_may_take_over(struct repl *r, const struct replica *p); /* the target of FAILOVER */

/* The replica must not be sent a frame that begins at or after this position. */
lsn_t repl_sync_feed_limit(struct repl *r, const struct replica *p);

/* Waits until the replica may be sent a full sync or a rewind to this position. The only error is ERR_CLOSED. */
enum err repl_sync_await_snapshot(struct repl *r, const struct replica *p, lsn_t position) WARN_UNUSED;

/* The feed thread, between two frames: appends what the replica should hear now. Returns the milliseconds until it should look again. */
int repl_sync_feed(struct repl *r, struct replica *p, struct buf *chunk);

/* ---- On a replica; for the link thread ---- */

/* Before the link is aimed at another address of the same master: held output survives that reconnection. For any thread. */
void repl_sync_keep_era(struct repl *r);
/* Before a full sync, which such output must not survive. */
void repl_sync_end_kept_era(struct repl *r);

/* A new connection is asynchronous until it has announced itself. */
void repl_sync_link_begin(struct repl *r);

/* Before PSYNC: announces this replica if the master or this node is synchronous, and has the keeper accept the answer. */
enum err repl_sync_announce(struct repl_wire *w, const struct repl_peer_history *master) WARN_UNUSED;
bool repl_sync_stream_begin(struct repl *r); /* returns whether the stream is synchronous */
void repl_sync_stream_end(struct repl *r);

/* A request in the stream. ERR_NOT_FOUND: it is ordinary, and belongs into the log. */
enum err repl_sync_message(struct repl_wire *w, const struct slice *argv, size_t argc) WARN_UNUSED;

/* Everything received has been applied: syncs the log if the master may be waiting for that. *news: an acknowledgement is due. */
enum err repl_sync_settle(struct repl_wire *w, bool *news) WARN_UNUSED;

struct sync_grant {
    int64_t beat;
    msec_t lease_ms;
};

/*
 * Before the acknowledgement of `durable`: grants the lease, and names the beat that it answers. An error: this stream may no longer be
 * acknowledged, and the link ends. is_busy: the replica is in the middle of a large change.
 */
enum err repl_sync_grant(struct repl_wire *w, lsn_t durable, bool is_busy, struct sync_grant *out) WARN_UNUSED;

/* The same for another thread, while the link thread is busy with the stream. False: nothing may be sent. */
bool repl_sync_renew(struct repl *r, struct sync_grant *out);

/* Any thread. */
bool repl_sync_awaits_membership(struct repl *r); /* this node is outside an in-sync set that has room for it */
void repl_sync_report(struct repl *r, struct cluster_replication *out);
void repl_sync_outwait_leases(struct repl *r); /* the link has been halted */

#endif
