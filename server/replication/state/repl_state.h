/*
 * repl_state.h - struct repl: the state that all layers of replication share, divided by its locks.
 *
 * Each layer above keeps the rest of its state behind a private header. ../README.md has the order of the locks.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_STATE_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_STATE_H

#include "persistence/control.h"
#include "persistence/history.h"
#include "persistence/wal.h"
#include "server/node/node.h"
#include "server/replication/state/repl_dialect.h"
#include "server/replication/state/replica_list.h"

enum { REPL_HOST_MAX = 256 };

/* The settings, read again when they change. */
struct repl_settings {
    _Atomic int64_t timeout_ms, ping_ms, min_replicas, max_lag_ms, priority, copies_max, copy_hold_ms, apply_threads;
    atomic_bool serve_stale, announced, copy_files, skips_unapplied, follows_empty_master, archives;
    _Atomic int64_t node_timeout_ms;
    atomic_bool no_failover; /* cluster-replica-no-failover, where it applies */
};

enum repl_failover_state { FAILOVER_NONE, FAILOVER_WAITS, FAILOVER_RUNS };

struct repl_role {
    pthread_mutex_t lock;          /* held to change the role, and to append PING or GETACK */
    pthread_mutex_t publish_lock;  /* held instead by those who append while slots may be locked */
    _Atomic int failover_state;    /* enum repl_failover_state; changed under `lock` */
    atomic_bool failover_refused;  /* set by the link, which then rests until the tick has taken the role back */
    atomic_bool failover_has_term; /* set by the link: a synchronous target has saved its new term, and then failed */
    atomic_bool is_reset;          /* SYNCSET RESET is promoting this replica, which may have missed committed writes */
    atomic_bool is_moved;          /* new_home has not been recorded yet (repl_moved.h) */
    char new_home[CONTROL_TEXT_MAX];
};

enum repl_link_state { /* as ROLE tells them */
                       REPL_LINK_NONE,
                       REPL_LINK_CONNECT,
                       REPL_LINK_CONNECTING,
                       REPL_LINK_HANDSHAKE,
                       REPL_LINK_SYNC,
                       REPL_LINK_CONNECTED,
};

/* The master that this node follows. */
struct repl_link {
    pthread_mutex_t lock;     /* held only briefly */
    char host[REPL_HOST_MAX]; /* empty if there is no master */
    int port;
    char primary_id[HISTORY_ID_BYTES + 1]; /* its node id; empty outside a cluster */
    unsigned generation;                   /* counts the changes of the address; a connection of an older generation ends */
    _Atomic int state;                     /* enum repl_link_state; needs no lock */
};

/* What this replica has not applied of its master's stream (repl_unapplied.h). */
struct repl_unapplied {
    _Atomic uint64_t commands; /* that this node does not know or refuses */
    atomic_bool lacks_change;  /* as in the control file, for commands to read without a lock */
    bool needs_full_sync;      /* the link thread's: the next PSYNC must not continue the stream */
};

struct repl {
    /* Set once */
    struct node *node;
    struct wal *wal;
    struct control *control; /* an update begins before link.lock is taken */

    struct repl_settings settings;
    bool started; /* the main thread's */
    atomic_bool stopping;
    atomic_bool synchronous; /* the state of synchronous replication is not off; sync/ sets it */

    struct repl_role role;
    struct repl_link link;
    struct replica_list list;
    struct repl_unapplied unapplied;
    struct repl_dialect dialect;

    /* Each of these is private to one file of this folder. */
    struct repl_copy *copy;
    struct repl_holdings *holdings;
    struct repl_ledger *ledger;
    struct repl_backup_times *backup_times;
    struct repl_archived *archived;
    struct repl_marks *marks;
    struct repl_region *region;
    struct repl_verify *verify;

    /* Each of these is private to one layer above. */
    struct repl_sync *sync;
    struct repl_master *master;
    struct repl_replica *replica;
    struct repl_failover *failover;
};

bool repl_is_stopping(struct repl *r);
enum repl_link_state repl_link_state(struct repl *r);
int repl_master_address(struct repl *r, char host[REPL_HOST_MAX]); /* returns the port; the host is "" if there is no master */
/* True while generation is the one that is wanted. */
bool repl_link_wanted(struct repl *r, unsigned generation);

/* Whether this node is a master whose writes are not paused. Under role.lock or publish_lock, which keep it from following another. */
bool repl_may_mark(struct repl *r);

/* Appends a command that changes no data to the stream, and returns the position of its first byte. Under one of the same locks. */
lsn_t repl_append_mark(struct repl *r, struct slice text);

uint64_t repl_random(void);
void repl_random_hex(char *out, size_t digits); /* writes a terminator after them */

/* ---- For INFO ---- */

#define REPL_LINE(out, ...) (buf_append_format((out), __VA_ARGS__), buf_append_str((out), "\r\n"))

static inline long long repl_seconds(msec_t from_ms, msec_t now_ms)
{
    return now_ms > from_ms ? (long long)(now_ms - from_ms) / 1000 : 0;
}

uint64_t repl_read_counter(void *counter); /* for watch_gauge_add, with the address of an _Atomic uint64_t */

#endif
