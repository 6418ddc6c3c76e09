/*
 * repl.h - replication: this node's role, its replicas, its primary. PSYNC2 with Cairn and Redis on both sides.
 *
 * The log on disk is the backlog: offsets of the protocol are positions of the log, byte for byte, on a primary and on
 * its replicas (docs/internals/replication.md). A feed thread sends the log to replicas; a link thread receives the primary's
 * stream, applies it and writes it to the own log; snapshots go out from a thread of their own.
 *
 * The headers that this one includes declare the rest of the interface.
 * Threads: every function for the rest of the server may be called from any thread that holds no slot lock, unless it says otherwise.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPL_H
#define CAIRN_SERVER_REPLICATION_REPL_H

#include "server/replication/master/repl_master.h"
#include "server/replication/replica/repl_replica.h"
#include "server/replication/state/repl_copy_state.h"
#include "server/replication/state/repl_slot_marks.h"
#include "server/replication/state/repl_unapplied.h"

struct node;

/*
 * After recovery, before commands run: decides which history the log goes on with (a start after a loss, and a former
 * replica that starts as a primary, begin a new one), adds gates, INFO fields and hooks. lossless: as wal_open found it.
 */
enum err repl_open(struct node *n, bool lossless, struct repl **out) WARN_UNUSED;

/* Workers run: the threads start; with `replicaof` in the configuration the link too. */
void repl_start(struct repl *r);
/* No more threads, no more links; NULL is fine. repl_close: workers are gone. */
void repl_stop(struct repl *r);
void repl_close(struct repl *r);

/* ---- Role ---- */

/* REPLICAOF host port. May wait for running commands. *already: it follows this address. */
enum err repl_become_replica(struct repl *r, const char *host, int port, bool *already) WARN_UNUSED;
/* REPLICAOF NO ONE: stops applying behind a whole command, begins a new history, serves writes when it returns. */
enum err repl_become_primary(struct repl *r) WARN_UNUSED;
/* SYNCSET RESET [FORCE]. OK: this node leads, and the new record is on disk. ERR_INVALID with a text: refused. It may wait. */
enum err repl_sync_reset(struct repl *r, bool force) WARN_UNUSED;

/* The same for the cluster core: quick, and done when it returns. node_id: 40 hex digits of the primary. */
void repl_follow(struct repl *r, const char *node_id, const char *ip, uint16_t port);
void repl_promote(struct repl *r);
void repl_note_reset(struct repl *r);         /* the core has accepted SYNCSET RESET */
void repl_note_regained_term(struct repl *r); /* CLUSTER_TERM_REGAINED */

/* ---- What the commands need ---- */

struct failover_words {
    bool abort, force, has_target, has_timeout;
    char host[256];
    int64_t port, timeout_ms;
};

/* Reads the arguments of FAILOVER into a zeroed struct. */
enum err repl_failover_parse(struct call *c, struct failover_words *f) WARN_UNUSED;

enum err repl_psync(struct repl *r, struct call *c);    /* PSYNC id offset [FAILOVER], SYNC */
enum err repl_failover(struct repl *r, struct call *c); /* FAILOVER ... */
bool repl_is_failing_over(const struct repl *r);        /* that command is in progress; any thread */

/* Appends a line of `prefix` and host:port for this node's master, and for each connected replica while `out` is below bytes_max. */
void repl_append_neighbours(struct repl *r, const char *prefix, size_t bytes_max, struct buf *out);

#endif
