/*
 * replica_priv.h - the state and the functions that the files of this folder share.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPLICA_REPLICA_PRIV_H
#define CAIRN_SERVER_REPLICATION_REPLICA_REPLICA_PRIV_H

#include "base/background.h"
#include "cluster/region/region.h"
#include "persistence/lost_writes.h"
#include "server/replication/replica/last_writes.h"
#include "server/replication/replica/repl_replica.h"
#include "server/replication/replica/replica_lag.h"
#include "server/replication/state/repl_copy_state.h"
#include "server/replication/state/repl_state.h"
#include "server/replication/state/repl_unapplied.h"
#include "server/replication/state/slot_imports.h"
#include "server/replication/sync/repl_sync_hooks.h"
#include "server/replication/wire/repl_wire.h"

enum { REPL_ERROR_MAX = 200 };

struct repl_replica {
    /* Set once */
    struct background link_thread;
    struct receive *receive;
    struct rewinder *rewinder;
    size_t cores_lanes; /* repl-apply-threads 0 */

    /* The main thread's */
    msec_t ask_copy_ms; /* repl_damage_tick */
    int tail_hold;      /* repl_lost_tick; -1: none */

    /* Under link.lock */
    bool link_busy;           /* the link thread is between connecting and its end */
    bool link_frozen;         /* it must not connect: repl_link_freeze */
    pthread_cond_t link_idle; /* link_busy has become false */
    int link_fd;              /* -1; to shut it down */
    struct last_writes last_writes;
    msec_t down_since_ms, last_io_ms;
    bool failover_psync;             /* the next PSYNC says FAILOVER */
    char link_error[REPL_ERROR_MAX]; /* why the last link ended; one line */
    struct lost_writes_sum lost;
    struct replica_lag lag;
    bool has_heard_log_end; /* in the present stream */
    bool master_is_replica;
    lsn_t complete_at; /* the master's position when the last full sync was asked for. A reused checkpoint is older than that */
    struct region_status link_region; /* when link_fd was opened; only the link thread writes it */

    /* The link thread's */
    struct copy_peer peer; /* after repl_peer_check */
    uint64_t peer_directory_id;
    bool master_is_cairn;
    bool wants_to_continue;                    /* its last PSYNC did not ask for a full sync */
    char refused_replid[HISTORY_ID_BYTES + 1]; /* as in the control file, even if that could not be written */
    uint64_t probes;                           /* the number of its last probe */
    unsigned copies_unfit;                     /* copies in a row that hold what is not taken here */
    struct slot_imports imports;               /* while a link lasts: what a Redis or Valkey master is importing */

    /* Any thread */
    _Atomic uint64_t probe;                /* the link thread waits for the master to answer it on the cluster bus; 0: none */
    _Atomic uint64_t copy_bytes;           /* received of the copy under way */
    _Atomic int64_t copy_total;            /* -1 unknown */
    _Atomic uint64_t waves, wave_commands; /* applied by lanes */
    _Atomic uint64_t input_bytes;
    _Atomic uint64_t transaction_commands; /* executed inside MULTI */
};

/* How many threads execute commands of the stream; 1: the link thread alone. */
static inline size_t repl_apply_threads(struct repl *r)
{
    int64_t wanted = atomic_load_explicit(&r->settings.apply_threads, memory_order_relaxed);

    return wanted > 0 ? (size_t)wanted : r->replica->cores_lanes;
}

/* ---- repl_generation.c ---- */
/* Under link.lock, before the socket connects. */
void repl_generation_on_socket(struct repl *r, int fd);
/* The first step after logging in. An error: the master belongs to another generation. */
enum err repl_generation_announce(struct repl_wire *w, struct buf *request) WARN_UNUSED;
/* Takes REPL_LOG_NEEDED from the stream. ERR_NOT_FOUND: the words are something else. */
enum err repl_generation_message(struct repl *r, const struct slice *argv, size_t argc) WARN_UNUSED;

/* ---- repl_peer.c ---- */
/* Before anything is taken from the server or promised to it. An error: it must not be followed. */
enum err repl_peer_check(struct repl_wire *w, const struct repl_peer_history *master) WARN_UNUSED;
/* The master has answered PSYNC with REPL_DATA_LOST. */
void repl_peer_lost_data(struct repl *r);

/* ---- repl_lost_writes.c ---- */
void repl_lost_open(struct repl *r);
/* A section of the primary's INFO, borrowed until the next fill. ERR_NOT_FOUND: it refuses. */
enum err repl_ask_info(struct repl_wire *w, const char *section, struct slice *out) WARN_UNUSED;
/* On a fresh connection, before PSYNC. A primary that does not tell is no error. */
enum err repl_lost_ask(struct repl_wire *w, struct repl_peer_history *out) WARN_UNUSED;
/* Before a whole copy. An error: nothing may be thrown away. */
enum err repl_lost_save(struct repl *r, const struct repl_peer_history *primary) WARN_UNUSED;

/* ---- repl_damage.c ---- */
/* In the handshake, after repl_peer_check. */
bool repl_damage_wants_copy(struct repl *r);
/* After a full sync has replaced the data. */
enum err repl_damage_replaced(struct repl *r) WARN_UNUSED;
/* A command of the stream has failed with e. True: a damaged file is the reason, and the data is durably marked as incomplete. */
bool repl_damage_skips(struct repl *r, enum err e) WARN_UNUSED;
/* Whether a change has been skipped. Commands that depend on it may fail, which must not keep the replica from taking a full sync. */
bool repl_damage_has_skipped(struct repl *r);

/* ---- full_sync_load.c ---- */
/* Receives a whole copy that is replid's at lsn and puts it into the place of the data. */
enum err repl_load_run(struct repl_wire *w, const char *replid, lsn_t lsn) WARN_UNUSED;
/* Before a link connects: waits until a prepared copy (repl_release.h) is in place or discarded, if there is one. */
enum err repl_load_prepared(struct repl_wire *w) WARN_UNUSED;
void repl_load_discard(struct repl *r); /* whatever is on the stage, even a prepared copy */

/* ---- repl_stream.c ---- */
/* Applies the stream until the link ends; returns why, with text. */
enum err repl_stream_run(struct repl_wire *w, const struct repl_peer_history *master) WARN_UNUSED;

/* ---- repl_ready.c; for the link thread ---- */
/* The stream of this master begins. */
void repl_ready_begin(struct repl *r, const struct repl_peer_history *master);
/* Takes REPL_LOG_END from the stream. ERR_NOT_FOUND: the request is something else. */
enum err repl_ready_message(struct repl *r, const struct slice *argv, size_t argc) WARN_UNUSED;

/* ---- repl_imports.c; for the link thread ---- */
/* Before PSYNC: reads r->replica->imports from its file. */
enum err repl_imports_recall(struct repl *r, bool master_is_cairn) WARN_UNUSED;
/* Saves r->replica->imports and reports its slots to the cluster service. Ends the process if the disk fails. */
void repl_imports_changed(struct repl *r);
/* Forgets failed imports whose keys the master has deleted. */
void repl_imports_tidy(struct repl *r);

#endif
