/*
 * repl_priv.h - replication from inside: the state that its files share.
 *
 *   repl.c         opening, settings, gates, reports     repl_link.c    the connection to the primary
 *   repl_role.c    becoming replica and primary          repl_stream.c  the primary's stream, applied
 *   repl_serve.c   PSYNC, REPLCONF, the list             full_sync_load.c    a whole copy, received
 *   repl_feed.c    the log to the replicas               full_sync_rdb.c    a whole copy, sent as an RDB file
 *   repl_wait.c    WAIT, WAITAOF                         repl_lost_writes.c    writes that a copy would lose, saved
 *   repl_info.c    INFO                          repl_apply_threads.c   ... by several threads; repl_apply.c: one command
 *   full_sync_files.c    a whole copy, sent as files           full_sync_receive.c ... and received
 *   full_sync_checkpoint.c    the checkpoints that these files are  full_sync_resume.c  ... what a restart still has
 */
#ifndef CAIRN_SERVER_REPLICATION_REPL_PRIV_H
#define CAIRN_SERVER_REPLICATION_REPL_PRIV_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/background.h"
#include "persistence/control.h"
#include "persistence/history.h"
#include "persistence/lost_writes.h"
#include "persistence/wal.h"
#include "server/node/node.h"
#include "server/replication/repl.h"
#include "server/replication/state/copy_rules.h"
#include "server/replication/state/repl_dialect.h"
#include "server/replication/state/slot_imports.h"
#include "server/replication/sync/repl_sync_priv.h"
#include "server/replication/wire/full_sync_frame.h"
#include "server/replication/wire/repl_text.h"
#include "server/replication/wire/repl_wire.h"

struct client;
struct wal_reader;
struct ack_wait;
struct repl_verify;
struct repl_ledger;
struct ship;
struct receive;
struct rewinder;
struct rewind_jobs;
struct rewind_request;

enum {
    REPL_HOST_MAX = 256,
    REPL_SOURCE_MAX = REPL_HOST_MAX + 8, /* host:port, or a node id */
    REPL_IP_MAX = 64,
    REPL_ERROR_MAX = 200,
    REPL_FEED_PENDING_MAX = 1 << 20,  /* a replica that has this much unsent gets no more: the rest waits on disk */
    REPL_FEED_CHUNK = 256 << 10,
    REPL_COPY_PENDING_MAX = 4 << 20,
    REPL_COPY_GROUP_MAX = 32,         /* replicas that share one snapshot */
};

#define REPL_DATA_LOST "NOMASTERLINK This master has lost data and waits for a replica to take over"

/* What a replica is at, as INFO names it. */
enum replica_state { REPLICA_WAITS, REPLICA_COPIES, REPLICA_ONLINE };

/* A connection that said REPLCONF, PSYNC or SYNC: session->replica. Owned by the list; the session lets it go. */
struct replica {
    struct replica *next;
    struct client *client; /* a reference */
    bool has_acked;        /* the session's own */
    /* Under the list's lock */
    int port;              /* REPLCONF listening-port */
    char ip[REPL_IP_MAX];  /* REPLCONF ip-address; "" */
    bool capa_eof, capa_psync2, rdb_only, no_acks;
    bool no_keys;          /* REPLCONF rdb-filter-only: of a copy it wants functions at most, and there are none */
    bool reads_valkey;     /* REPLCONF version: it is Valkey 9 or later, or Cairn */
    bool listed;           /* PSYNC was accepted */
    bool gone;             /* the connection has ended: the feed thread frees it */
    bool in_copy;          /* full_sync_rdb.c, full_sync_files.c or repl_rewind_serve.c works for it */
    struct rewind_request *rewind; /* owned; until PSYNC, and only for the connection's worker */
    bool capa_files;       /* it takes files: full_sync_frame.h */
    bool capa_format;      /* of format 5, too */
    bool capa_format_7;
    bool capa_libraries;   /* and the function libraries with them */
    bool no_files;         /* but cannot have them now */
    struct copy_place place; /* of an unfinished copy that it has */
    bool wants_ack;        /* a copy was sent, the stream begins with its first ACK */
    enum replica_state state;
    lsn_t acked, fsynced;
    msec_t acked_ms;
    struct sync_feed sync;
    struct {               /* full_sync_hold.c */
        bool held;
        lsn_t from;
        uint64_t first_lag;
    } backlog;
    /* Feed thread only, once ONLINE */
    lsn_t from;            /* set before it becomes ONLINE: what it has */
    struct wal_reader *reader;
    lsn_t sent;
    struct slice unsent;   /* the rest of the frame that ends at `sent`; borrowed from the reader */
};

/* The settings, read again when they change. */
struct repl_settings {
    _Atomic int64_t timeout_ms, ping_ms, min_replicas, max_lag_ms, priority, copies_max, copy_hold_ms, apply_threads;
    atomic_bool serve_stale, announced, copy_files, skips_unapplied, follows_empty_master;
};

struct repl {
    struct node *node; /* Set once */
    struct wal *wal;
    struct control *control; /* an update begins before link_lock is taken */
    struct repl_settings settings;
    bool started;
    struct repl_verify *verify;
    struct repl_ledger *ledger;
    struct repl_sync *sync;
    void (*repeat_marks)(void *context); /* NULL outside a cluster */
    void *repeat_marks_context;
    msec_t ask_copy_ms; /* the main thread's: repl_damage_tick */
    int tail_hold;      /* the main thread's: repl_lost_tick; -1: none */
    size_t cores_lanes; /* repl-apply-threads 0 */

    /* The role: who changes it, and who appends PING or GETACK, holds role_lock */
    pthread_mutex_t role_lock;
    pthread_mutex_t publish_lock; /* around the append of a message, which holds nothing else: a leaf */
    char primary_id[HISTORY_ID_BYTES + 1]; /* of the cluster node; "" */

    /* Under link_lock; short */
    pthread_mutex_t link_lock;
    pthread_cond_t link_idle; /* link_busy has become false */
    char host[REPL_HOST_MAX]; /* "" : primary */
    int port;
    unsigned generation;      /* of host and port: a link of another one ends */
    bool link_busy;           /* the link thread is between connecting and its end */
    int link_fd;              /* -1; to shut it down */
    msec_t down_since_ms, last_io_ms;
    struct {                  /* repl_copy_state.c */
        bool is_confirmed;
        bool has_peer;        /* a server has answered at the master's address, and neither a stream nor a full sync has begun since */
        struct copy_peer peer;
        bool had_keys;        /* this node, when that server answered */
        struct repl_cluster_view cluster;
    } copy;
    char refused_replid[HISTORY_ID_BYTES + 1]; /* the link thread's: as in the control file, even if that could not be written */
    uint64_t probes;          /* the link thread's: the number of its last probe */
    bool failover_psync;      /* the next PSYNC says FAILOVER */
    char link_error[REPL_ERROR_MAX]; /* why the last link ended; one line */
    unsigned copies_unfit;    /* the link thread's: copies in a row that hold what is not taken here */
    bool master_is_cairn;     /* the link thread's */
    bool needs_full_sync;     /* the link thread's: the next command of the stream is too large to apply */
    struct slot_imports imports; /* the link thread's, while a link lasts: what a Redis or Valkey master is importing */
    struct lost_writes_sum lost;
    struct background link_thread;

    struct {
        bool told;            /* it is news */
        struct buf text;
    } marks[REPL_MARKS];      /* what the primary said last */

    struct repl_dialect dialect;

    /* Any thread */
    atomic_bool stopping;
    _Atomic int link_state;   /* enum repl_link_state */
    atomic_bool started_empty; /* for INFO: as the control file had it at the start, or this process began as a master without data */
    atomic_bool data_lost;    /* as in copy.cluster, for commands to read without a lock */
    atomic_bool lacks_change; /* as in the control file, likewise */
    _Atomic uint64_t probe;   /* the link thread waits for the master to answer it on the cluster bus; 0: none */
    _Atomic uint64_t copy_bytes;   /* received of the copy under way */
    _Atomic int64_t copy_total;    /* -1 unknown */
    _Atomic uint64_t input_bytes, output_bytes;
    _Atomic uint64_t sync_full, sync_partial_ok, sync_partial_err;
    _Atomic uint64_t waves, wave_commands; /* applied by lanes */
    _Atomic uint64_t not_applied; /* commands of the stream that this node does not know or refuses */

    /* Replicas, under list_lock */
    pthread_mutex_t list_lock;
    struct replica *replicas; /* listed ones */
    struct replica *strays;   /* REPLCONF was said, PSYNC not yet */
    struct ack_wait *waits;   /* repl_wait.c: clients in WAIT and WAITAOF */
    int backlog_hold;         /* full_sync_hold.c; -1: none */
    struct {                  /* replicas whose link broke while they were catching up */
        lsn_t from;
        uint64_t first_lag;
        msec_t until_ms;
    } departed;
    msec_t pinged_ms;
    msec_t kept_alive_ms;

    /* The feed thread */
    struct background feed_thread;
    atomic_bool getack_wanted; /* somebody waits for ACKs: the next round asks for them */
    atomic_size_t listed;     /* how many in replicas */
    atomic_size_t good;       /* online, and acknowledged lately */

    /* The copy thread */
    struct background copy_thread;
    struct ship *ship;
    struct receive *receive;    /* the link thread's */
    struct rewinder *rewinder;
    struct rewind_jobs *rewind_jobs;

    /* FAILOVER; under role_lock */
    _Atomic int failover_state; /* enum repl_failover_state */
    atomic_bool failover_refused; /* set by the link, which then rests until the tick has taken the role back */
    atomic_bool failover_has_term; /* set by the link: a synchronous target has saved its new term, and then failed */
    msec_t failover_retry_ms;     /* when to try that again after a failure */
    char failover_host[REPL_HOST_MAX];
    int failover_port;          /* 0: any replica */
    bool failover_force;
    msec_t failover_deadline_ms; /* 0: none */
};

enum repl_failover_state { FAILOVER_NONE, FAILOVER_WAITS, FAILOVER_RUNS };

/* ---- repl_feed.c ---- */
void repl_feed_start(struct repl *r);
void repl_feed_stop(struct repl *r);
void repl_feed_close(struct repl *r);
void repl_feed_wake(struct repl *r);
/* Whether this node is a master whose writes are not paused. Under role_lock or publish_lock, which keep it from following another. */
bool repl_may_mark(struct repl *r);
/* Appends a command that changes no data to the stream, and returns the position of its first byte. Under one of the same locks. */
lsn_t repl_append_mark(struct repl *r, struct slice text);
#define REPL_GETACK SLICE_LITERAL("*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n")
/* Appends a PING or REPLCONF GETACK to the stream, unless this node follows another one or writes are paused. */
void repl_mark(struct repl *r, struct slice text);
/* About ten times a second: pings, timeouts, figures. */
void repl_feed_tick(struct repl *r, msec_t now_ms);
void repl_count_good(struct repl *r, msec_t now_ms); /* under list_lock: updates the count for min-replicas-to-write */

/* ---- repl_serve.c ---- */
void repl_session_end(void *repl, struct session *s);
/* Whether a replica waits for a full sync. Under list_lock. If none does, the threads that copy rest for REPL_REST_MS. */
bool repl_replica_waits(const struct repl *r);
enum { REPL_REST_MS = 1000 };
/* Ip and port under which clients reach a replica. Under list_lock. */
void replica_address(const struct replica *p, char ip[REPL_IP_MAX], int *port);

/* ---- repl_wait.c ---- */
/* After an acknowledgement. Under list_lock. */
void repl_wait_look(struct repl *r);

/* ---- repl_lost_writes.c ---- */
void repl_lost_open(struct repl *r);
/* In a synchronous shard: keeps the uncommitted end of the log, which a rewind would have to read. */
void repl_lost_tick(struct repl *r);
/* A section of the primary's INFO, borrowed until the next fill. ERR_NOT_FOUND: it refuses. */
enum err repl_ask_info(struct repl_wire *w, const char *section, struct slice *out) WARN_UNUSED;
/* On a fresh connection, before PSYNC. A primary that does not tell is no error. */
enum err repl_lost_ask(struct repl_wire *w, struct repl_peer_history *out) WARN_UNUSED;
/* Before a whole copy. An error: nothing may be thrown away. */
enum err repl_lost_save(struct repl *r, const struct repl_peer_history *primary) WARN_UNUSED;
void repl_lost_info(struct repl *r, struct buf *out);

/* ---- full_sync_hold.c; under list_lock ---- */
/* The replica is going to need the log from p->from on. */
void repl_hold_begin(struct repl *r, struct replica *p);
void repl_hold_update(struct repl *r);

/* ---- full_sync_rdb.c ---- */
void repl_copy_start(struct repl *r);
void repl_copy_stop(struct repl *r);
/* Makes both threads that begin full syncs look at the list again. */
void repl_copy_wake(struct repl *r);
bool repl_is_stopping(struct repl *r);
/* Waits until the replica has taken enough of what it was sent; one that takes nothing for repl-timeout is closed. */
void repl_wait_for_room(struct repl *r, struct client *client);
/* The database that is selected in the stream at a position; -1: none yet. */
int repl_selected_at(struct repl *r, lsn_t lsn);

/* ---- repl_link.c ---- */
void repl_link_start(struct repl *r);
void repl_link_stop(struct repl *r);
/* Forgets the address, ends the link and waits until its thread applies nothing any more. */
void repl_link_halt(struct repl *r);
/* True while generation is the one that is wanted. */
bool repl_link_wanted(struct repl *r, unsigned generation);

/* ---- repl_stream.c ---- */
/* Applies the stream until the link ends; returns why, with text. */
enum err repl_stream_run(struct repl_wire *w) WARN_UNUSED;

/* ---- repl.c ---- */
uint64_t repl_read_counter(void *counter); /* for watch_gauge_add, with the address of an _Atomic uint64_t */
uint64_t repl_random(void);
void repl_random_hex(char *out, size_t digits); /* writes a terminator after them */
/* How many threads execute commands of the stream; 1: the link thread alone. */
size_t repl_apply_threads(struct repl *r);

/* ---- full_sync_load.c ---- */
/* Receives a whole copy that is replid's at lsn and puts it into the place of the data. *db: selected in the stream. */
enum err repl_load_run(struct repl_wire *w, const char *replid, lsn_t lsn) WARN_UNUSED;

/* ---- repl_slot_marks.c ---- */
/* A full sync or a rewind has got its position, and skips the marks before it. No lock may be held. */
void repl_repeat_marks(struct repl *r);

/* ---- repl_slot_marks.c; for the link thread ---- */
/* Before PSYNC: reads r->imports from its file. */
enum err repl_imports_recall(struct repl *r, bool master_is_cairn) WARN_UNUSED;
/* Saves r->imports and reports its slots to the cluster service. Ends the process if the disk fails. */
void repl_imports_changed(struct repl *r);
/* Forgets failed imports whose keys the master has deleted. */
void repl_imports_tidy(struct repl *r);

/* ---- repl_copy_state.c ---- */
struct copy_verdict repl_verdict(struct repl *r);
struct copy_verdict repl_verdict_locked(struct repl *r); /* under link_lock */
/* The link thread: this server answers at the master's address. Later verdicts take it into account too. */
struct copy_verdict repl_verdict_on_peer(struct repl *r, const struct copy_peer *peer);
/* ERR_INVALID, with a text for operators: this replica must not become a master. */
enum err repl_check_promotion(struct repl *r) WARN_UNUSED;
uint64_t repl_key_count(struct repl *r); /* in all databases */
/* At the start, when the configured master is known. */
enum err repl_copy_load(struct repl *r) WARN_UNUSED;
/* Durably: the log follows another node, or is this node's own again. */
enum err repl_copy_follow(struct repl *r) WARN_UNUSED;
enum err repl_copy_lead(struct repl *r) WARN_UNUSED;
/* True when the stream begins. False when the node becomes a replica, and when a full sync begins. */
void repl_copy_set_confirmed(struct repl *r, bool is_confirmed);
/* Another node has this node's history now, so a later start no longer counts as that of a master that came back empty. */
void repl_copy_shared(struct repl *r);
/* The link thread, when the stream begins: the data is a copy of the present master's. */
enum err repl_source_note(struct repl_wire *w) WARN_UNUSED;
/* Under role_lock: the operator has named a master, whose data may replace this node's. */
enum err repl_source_forget(struct repl *r) WARN_UNUSED;
/* Whether the data came from the present master, and the operator has not named that master anew since. */
bool repl_source_is_master(struct repl *r);

/* ---- repl_peer.c ---- */
/* Before anything is taken from the server or promised to it. An error: it must not be followed. */
enum err repl_peer_check(struct repl_wire *w, const struct repl_peer_history *master) WARN_UNUSED;
/* The master has answered PSYNC with REPL_DATA_LOST. */
void repl_peer_lost_data(struct repl_wire *w);

/* ---- repl_role.c ---- */
/* Under role_lock: the parts of a change of role without the link. */
enum err repl_role_follow(struct repl *r) WARN_UNUSED;
enum err repl_role_lead(struct repl *r) WARN_UNUSED;
/* Outside a cluster: makes this server the master and the only member of its in-sync set. Takes role_lock. */
enum err repl_role_reset(struct repl *r) WARN_UNUSED;
int repl_master_address(struct repl *r, char host[REPL_HOST_MAX]); /* returns the port; the host is "" if there is no master */
void repl_failover_tick(struct repl *r, msec_t now_ms);
const char *repl_failover_name(const struct repl *r);
/* PSYNC ... FAILOVER of the primary: it hands over. ERR_REPLIED. */
enum err repl_take_over(struct repl *r, struct call *c, struct slice replid) WARN_UNUSED;

/* ---- repl_info.c ---- */
void repl_info(void *repl, struct buf *out);

#endif
