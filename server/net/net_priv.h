/*
 * net_priv.h - connections and workers from inside.
 *
 * A connection belongs to one worker thread for good. Other threads reach it through its client: they post a message to
 * the worker's inbox. While a connection is AWAY, BLOCKED, its session belongs to a pool thread or to
 * server/run/waiting, and the worker does not touch it; the answer comes by the inbox.
 *
 *   READY --ERR_COLD, ERR_BUSY, slow--> AWAY ----.
 *   READY --call_block----------------> BLOCKED --+--> READY: goes on with the requests that were read meanwhile
 *   READY --CLIENT PAUSE--------------> HELD ----'
 */
#ifndef CAIRN_SERVER_NET_NET_PRIV_H
#define CAIRN_SERVER_NET_NET_PRIV_H

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "server/client/client_priv.h"
#include "server/client/clients.h"
#include "server/node/commit_gate.h"
#include "server/run/execute.h"
#include "server/run/pool.h"
#include "server/run/resp.h"
#include "server/run/waiting.h"

enum {
    INPUT_BYTES = 64 << 10,        /* one read of a connection that has nothing pending */
    SLOT_BYTES = 16 << 10,         /* the same, when many are read at once */
    BATCH_MAX = 64,                /* requests parsed before the first is executed, */
    BATCH_BYTES = 64 << 10,        /* unless they are large */
    NEAR_MAX = 4,                  /* so many requests read the page cache here, each so many times; more are a pool thread's */
    OUTPUT_PAUSE_BYTES = 1 << 20,  /* beyond it further requests wait for a flush, and perhaps for the client: conn_unread.c */
    OUTPUT_KEEP_BYTES = 16 << 10,  /* larger output buffers are given back when empty */
    OUTPUT_MARKS_MAX = 4,          /* log positions that a connection's output waits for: conn_held.c */
    SPARE_BUFFERS = 64,
    SPARE_BYTES_MAX = 2 << 20, /* of a worker's empty output buffers: large ones too, for growing one anew costs page faults */
    SLICE_NS = 2000000,            /* behind it a connection's further requests wait for the other connections' */
};

struct output_mark {
    size_t bytes;
    struct commit_ticket ticket;
    int64_t since_us; /* commit_gate_now_us(); 0: it was made with the mode off */
};

struct conn {
    struct worker *worker;
    struct client *client; /* a reference */
    struct conn *previous, *next;
    int fd, events;
    uv_poll_t poll;
    uv_timer_t timer; /* of a blocking command */
    unsigned handles; /* of libuv, open */
    void *tls;        /* SSL */
    struct buf behind; /* pushes that came while a request is AWAY: they follow its reply */
    bool overrun;     /* a push found the output limit reached: the connection is closed by the next flush */
    bool tls_wants_write, tls_wants_read;
    enum conn_state { CONN_READY, CONN_AWAY, CONN_BLOCKED, CONN_HELD } state;
    struct session session;
    struct resp_parser parser;
    bool is_unlimited; /* as the session was when the parser last ran */
    struct buf query; /* what was read and not executed */
    size_t query_at;
    /* A request under way (AWAY) or put off (HELD): its words point into query. */
    struct slice *argv;
    size_t argc, argv_capacity, request_used;
    struct slice raw;
    struct buf out;
    size_t out_at;
    size_t sendable, held_bytes; /* of the output that is pending: conn_held.c */
    era_t era;                   /* the oldest one of the output that has no mark yet; 0: none of it shows data */
    era_t behind_era, job_era;   /* the same for `behind` and `job_reply` */
    size_t free_bytes;           /* with an era: so much of that output came before the first that shows data */
    size_t mark_count;
    bool awaits_log;   /* it is in the worker's list `awaiting` */
    bool counted_held; /* among the commit gate's held clients */
    bool to_flush;
    bool to_read; /* it is among the next reads of turn_io.c */
    bool wide;    /* its last read did not fit into a slot of turn_io.c */
    bool later;   /* its slice of the turn was over: goes on in the next one */
    bool choked;  /* enough output waits: no further request is executed until a flush has looked at it */
    bool present; /* it had not gone when this batch of requests first took elements */
    bool deaf;    /* choked, and the budget for clients that do not read is used up: nothing more is read */
    size_t pause_bytes; /* it chokes when more output waits */
    size_t unread;      /* what it has of that budget */
    size_t unknown;     /* counted of it while it has not authenticated: conn_unknown.c */
    msec_t taken_ms;    /* when the client last took some of its output; 0: it never had to be looked at */
    bool closing; /* after the output is written */
    bool ends_after_wait; /* it is closed when its blocked request has been cancelled or answered */
    bool dead;    /* the socket is closed; waits for its handles, or for its session to come back */
    bool timed; /* the timer runs for a blocked command */
    bool delivered_early; /* the wait was over before the pool thread said that it had begun */
    struct conn *next_flush, *next_later, *next_awaiting;
    msec_t soft_since_ms;
    /* AWAY */
    struct pool_job job;
    struct message away_done; /* posted by the pool thread; never freed by itself */
    bool sent_more;           /* it did not wait for its reply: stop reading until it comes */
    bool tried;               /* the request has been in a POOL_READ group */
    bool only_loads;          /* that group loads its keys, and the worker then runs it */
    struct buf job_reply;
    enum executed job_result;
    msec_t job_block_ms;
    struct buf early_reply; /* with delivered_early */
    struct output_mark marks[OUTPUT_MARKS_MAX];
};

struct worker {
    struct node *node; /* Set once */
    struct clients *clients;
    struct commit_gate *gate;
    pthread_t thread;
    struct worker_shared shared; /* its inbox, its load */

    /* Worker only */
    uv_loop_t loop;
    uv_prepare_t prepare;
    uv_check_t check;
    uv_timer_t cron;
    uv_idle_t idle; /* active while there is somebody in `later` */
    struct executor x;
    struct conn *conns, *flush, *later, *awaiting;
    lsn_t awaited;       /* the least position that those in `awaiting` wait for */
    int64_t held_change; /* of the commit gate's held clients, not yet reported */
    size_t conn_count, away_count;
    bool reads_queued; /* pool_start_reads is due */
    bool fresh;    /* the time was read in this turn */
    uint64_t turn_began_ns;
    msec_t steady_ms; /* the same moment by clock_steady_ms() */
    bool stopping;
    struct client_limits limits;
    unsigned limits_version;
    uint8_t *input; /* INPUT_BYTES */
    struct turn_io *io; /* of many connections in one system call: turn_io.c; NULL: each by itself */
    struct resp_words words;
    struct resp_request requests[BATCH_MAX];
    struct plan plans[BATCH_MAX];
    struct buf spare[SPARE_BUFFERS];
    size_t spare_bytes; /* their capacities */
    size_t reuse_bytes_max; /* its part of the limit with that name, and at most SPARE_BYTES_MAX */
    size_t spares;
    size_t held_count;

    struct worker_shared **to_wake; /* those that this worker asked to deliver messages in this turn; room for all */
    size_t to_wake_count;
};

/* ---- worker (loop.c) ---- */
void worker_deliver(struct worker *w);                 /* messages for its clients */
static inline void worker_look(struct worker *w)       /* for such messages */
{
    if (__builtin_expect(atomic_load_explicit(&w->shared.to_deliver, memory_order_relaxed), 0))
        worker_deliver(w);
}
void worker_fresh(struct worker *w);                   /* reads the clock once a turn */
void worker_flush_later(struct worker *w, struct conn *c);
void worker_flush_forget(struct worker *w, struct conn *c); /* it must be on the list */
void worker_go_on_later(struct worker *w, struct conn *c);  /* conn_go_on, when the others have had their turn */
void worker_later_forget(struct worker *w, struct conn *c); /* it must be on the list */

/* ---- reads and replies of a whole turn (turn_io.c) ---- */
void turn_io_open(struct worker *w);                   /* as `io-engine` says; on the worker's thread */
void turn_io_close(struct worker *w);
void turn_io_ready(struct worker *w, struct conn *c);  /* its socket has something to read */
void turn_io_read(struct worker *w);                   /* reads those, and executes what came */
void turn_io_send(struct worker *w, struct conn *all); /* the replies of a flush list; conn_flush does the rest for each */

/* ---- connections (conn.c and its parts: conn_priv.h); worker thread only ---- */
void conn_open(struct worker *w, int fd, unsigned flags, void *tls);
void conn_flush(struct conn *c);               /* writes what it can, and may */
/* For each connection of a flush list: marks new output, releases what is safe, and asks the syncer for the rest. */
void conn_held_update(struct worker *w, struct conn *all, const struct commit_view *view);
void conn_held_tick(struct worker *w);         /* closes the connections whose output has been held for too long */
void conn_held_look_again(struct worker *w);   /* all connections with held output go on the flush list */
void conn_next_slice(struct conn *c);          /* goes on with what its last slice left */
void conn_append(struct conn *c, struct slice bytes); /* to the output, and flushes this turn */
void conn_close_soon(struct conn *c);          /* after what is in the output */
void conn_close(struct conn *c);               /* now */
void conn_away_done(struct conn *c);
void conn_delivered(struct conn *c, struct buf *reply);
void conn_unblock(struct conn *c, enum waiting_end how);
void conn_retry(struct conn *c);               /* HELD: the pause may be over */
void conn_cron(struct conn *c, msec_t now_ms); /* once a second */

#endif
