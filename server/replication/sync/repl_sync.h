/*
 * repl_sync.h - synchronous replication, as the rest of the server sees it (docs/internals/sync-replication.md).
 *
 * The keeper of the record decides who is a member and who holds the term. It is the cluster core, or repl_sync_pair.c outside a cluster.
 * Replication carries out its view: it sends beats, grants leases, counts acknowledgements and drives the commit gate.
 *
 * Threads: any, unless noted.
 */
#ifndef CAIRN_SERVER_REPLICATION_SYNC_REPL_SYNC_H
#define CAIRN_SERVER_REPLICATION_SYNC_REPL_SYNC_H

#include "base/err.h"
#include "cluster/sync/sync.h"

struct repl;

enum sync_peer_kind {
    SYNC_PEER_OUTSIDER,
    SYNC_PEER_NODE,        /* any other node of the cluster */
    SYNC_PEER_OLD_REPLICA, /* a replica of this node that cannot keep a record */
};

struct sync_keeper {
    void *context;
    /* Takes one event and applies the resulting views. A refusal is ERR_INVALID with a text. It may wait for locks and for the disk. */
    enum err (*step)(void *context, const struct sync_event *event);
    /* Who serves clients at this address, according to the slot map. Quick. NULL outside a cluster. */
    enum sync_peer_kind (*peer_kind)(void *context, const char *ip, int port);
};

/* Called once. The keeper is copied, and its context outlives the workers. */
void repl_sync_set_keeper(struct repl *r, const struct sync_keeper *keeper);

/* The keeper's view has changed. The keeper keeps these calls in order. When it returns, no lease is granted below view->promise. */
void repl_sync_apply(struct repl *r, const struct sync_view *view);

/* False on a synchronous master whose log has an uncommitted end. A planned failover waits for that, so that no reply is lost. */
bool repl_sync_is_settled(struct repl *r);

/* Whether this node's shard is synchronous. The commit gate cannot tell, because it is off on a standby node. r may be NULL. */
bool repl_sync_is_on(const struct repl *r);

/* The newest term that this node knows of. */
uint64_t repl_sync_known_term(struct repl *r);

/* For commands on a thread that may wait, with no slot locked. ERR_INVALID with a text: refused. */
enum err repl_sync_turn_off(struct repl *r) WARN_UNUSED; /* CONFIG SET sync-replication no. In a cluster, OK: the change has begun */

#endif
