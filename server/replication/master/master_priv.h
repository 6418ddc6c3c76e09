/*
 * master_priv.h - the state and the functions that the files of this folder share.
 */
#ifndef CAIRN_SERVER_REPLICATION_MASTER_MASTER_PRIV_H
#define CAIRN_SERVER_REPLICATION_MASTER_MASTER_PRIV_H

#include "base/background.h"
#include "server/replication/master/repl_master.h"
#include "server/replication/state/repl_state.h"

enum {
    REPL_FEED_PENDING_MAX = 1 << 20, /* a replica that has this much unsent gets no more: the rest waits on disk */
    REPL_FEED_CHUNK = 256 << 10,
    REPL_COPY_PENDING_MAX = 4 << 20,
    REPL_COPY_GROUP_MAX = 32, /* replicas that share one snapshot */
};

/* Standby nodes have threads and turns of their own, so that a slow link between the regions delays no other replica. */
enum { AUDIENCE_LOCAL, AUDIENCE_STANDBY, AUDIENCES };

struct audience {
    struct repl *repl;
    struct background feed_thread, copy_thread;
    size_t ships_running; /* under list.lock: full syncs by files */
};

/* Full syncs by files. */
struct ship {
    struct background thread;
    struct helds *helds;
    msec_t not_before_ms;                          /* under list.lock: after a refusal */
    atomic_uint_fast64_t copies, resumed, refused; /* begun; begun in the middle; checkpoints that could not be taken */
};

struct repl_master {
    struct audience audiences[AUDIENCES];
    struct ship ship;
    struct rewind_jobs *rewind_jobs;
    struct idle_notices *idle_notices;

    /* Under list.lock */
    struct ack_wait *waits; /* repl_wait.c: clients in WAIT and WAITAOF */
    int backlog_hold;       /* full_sync_hold.c; -1: none */
    struct {                /* replicas whose link broke while they were catching up */
        lsn_t from;
        uint64_t first_lag;
        msec_t until_ms;
    } departed;
    msec_t pinged_ms;
    msec_t kept_alive_ms;

    /* Any thread */
    atomic_bool getack_wanted; /* somebody waits for ACKs: the next round asks for them */
    _Atomic uint64_t output_bytes, sync_full, sync_partial_ok, sync_partial_err;
    _Atomic uint64_t resyncs; /* full syncs and rewinds that a replica has completed */
};

static inline struct audience *audience_of(const struct repl *r, const struct replica *p)
{
    return &r->master->audiences[p->standby ? AUDIENCE_STANDBY : AUDIENCE_LOCAL];
}

/* Whether only its stream shows the replica how complete it is. A standby node has its holdings, and an elected member has its term. */
static inline bool replica_relies_on_stream(const struct repl *r, const struct replica *p)
{
    return !p->standby && (p->sync.term == 0 || !node_has_bus(r->node));
}

/* ---- repl_master.c ---- */
/* Starts the threads of an audience unless they run. On the main thread. */
void repl_audience_start(struct repl *r, int audience);
/* Makes the threads that begin full syncs look at the list again. */
void repl_copy_wake(struct repl *r);

/* ---- repl_feed.c ---- */
void repl_feed_run(void *audience); /* the body of feed_thread */
void repl_feed_start(struct repl *r);
void repl_feed_stop(struct repl *r);
void repl_feed_close(struct repl *r);
#define REPL_GETACK SLICE_LITERAL("*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n")
/* Appends a PING or REPLCONF GETACK to the stream, unless this node follows another one or writes are paused. */
void repl_mark(struct repl *r, struct slice text);

/* ---- repl_serve.c ---- */
/* Whether a replica waits for a full sync. Under list.lock. If none does, the threads that copy rest for REPL_REST_MS. */
bool repl_replica_waits(const struct repl *r);
enum { REPL_REST_MS = 1000 };

/* ---- repl_standby.c ---- */
/* REPLCONF cairn-generation, with five words. */
enum err repl_region_announced(struct repl *r, struct call *c, struct replica *p) WARN_UNUSED;
bool repl_generation_matches(struct repl *r, const struct replica *p);
/* Whether p is a standby node for which the disk cannot afford the log after that position. */
bool repl_standby_costs_too_much(struct repl *r, const struct replica *p, lsn_t held_from);
void repl_standby_tick(struct repl *r, msec_t now_ms); /* under list.lock */

/* ---- repl_wait.c ---- */
/* After an acknowledgement. Under list.lock. */
void repl_wait_look(struct repl *r);

/* ---- full_sync_hold.c; under list.lock ---- */
/* The replica is going to need the log from p->from on. */
void repl_hold_begin(struct repl *r, struct replica *p);
void repl_hold_update(struct repl *r);

/* ---- full_sync_rdb.c ---- */
void repl_copy_run(void *audience); /* the body of copy_thread */
/* Waits until the replica has taken enough of what it was sent; one that takes nothing for repl-timeout is closed. */
void repl_wait_for_room(struct repl *r, struct client *client);
/* The database that is selected in the stream at a position; -1: none yet. */
int repl_selected_at(struct repl *r, lsn_t lsn);

/* ---- full_sync_files.c ---- */
void ship_run(void *repl); /* the body of ship.thread */
/* Under list.lock: whether the replica gets its full sync by files. */
bool ship_takes(const struct repl *r, const struct replica *p);

/* ---- repl_rewind_serve.c ---- */
void repl_rewind_serve_open(struct repl *r);
void repl_rewind_serve_stop(struct repl *r); /* waits for the rewinds that are being sent; r->stopping is set */
void repl_rewind_serve_close(struct repl *r);

/* "REPLCONF cairn-rewind value" adds to p->rewind. An error is ERR_REPLIED, and discards the request. */
enum err repl_rewind_option(struct repl *r, struct call *c, struct replica *p, struct slice value) WARN_UNUSED;
void repl_rewind_request_free(struct rewind_request *request); /* accepts NULL */

/*
 * For a listed replica with p->rewind and p->in_copy: takes the request, and sends the rewind on a thread of its own. If that turns out to
 * be impossible, the replica goes on waiting, and gets a full sync.
 */
void repl_rewind_serve(struct repl *r, struct replica *p);

#endif
