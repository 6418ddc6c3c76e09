/*
 * commit_gate.h - decides when output may leave a node of a synchronous shard (docs/internals/sync-replication.md, rules 1 to 4).
 *
 * Replication tells the gate the node's mode and what the other members have acknowledged. Everything that shows data to the outside
 * takes a ticket: the era at the time the command is admitted, and the end of the log after it has run. The output leaves when that
 * position is committed and, on a master, the lease is valid. If the era ends first, the output never leaves.
 *
 * (1) An era ends whenever the uncommitted end of the log may be lost. Eras are never used again, although positions may be.
 * (2) On a master the commit position only rises within an era. It is never above the node's own durable position.
 * (3) The lease is compared with the clock after the command has run.
 *
 * Threads: any. The gate's locks are leaves, and admitting and looking take none.
 */
#ifndef CAIRN_SERVER_NODE_COMMIT_GATE_H
#define CAIRN_SERVER_NODE_COMMIT_GATE_H

#include <stdatomic.h>

#include "base/err.h"
#include "base/types.h"

struct commit_gate;
struct node;
struct wal;

struct commit_gate *commit_gate_new(struct wal *wal); /* the mode is COMMIT_OFF */
void commit_gate_free(struct commit_gate *g);         /* accepts NULL */
struct commit_gate *node_commit_gate(struct node *n);

/* ---- For replication ---- */

enum commit_mode {
    COMMIT_OFF,          /* the shard is asynchronous: output waits only for what `appendfsync` asks */
    COMMIT_NO_TERM,      /* a master that may not commit: data commands are refused */
    COMMIT_MASTER,       /* a master with a term */
    COMMIT_REPLICA,      /* a replica with a stream: reads wait for the commit position that the master reports */
    COMMIT_REPLICA_DOWN, /* a replica without a stream: reads are served only if its whole log is known to be committed */
};

/*
 * Setting the current mode again does nothing. The era ends when COMMIT_MASTER or COMMIT_REPLICA is left for anything but COMMIT_OFF,
 * and when COMMIT_NO_TERM is left for a replica's mode. A master starts with commit position 0, without a lease and not stalled, so it
 * releases nothing before the first commit_gate_advance. The other modes keep the commit position, except COMMIT_OFF.
 */
void commit_gate_set_mode(struct commit_gate *g, enum commit_mode mode);
enum commit_mode commit_gate_mode(const struct commit_gate *g);

/*
 * Ends the era and forgets the commit position and the lease; the mode stays. Call it before the log is cut or replaced. It does nothing
 * in COMMIT_OFF.
 */
void commit_gate_end_term(struct commit_gate *g);

#define COMMIT_NO_OTHERS UINT64_MAX    /* the position of a master that is the only member */
#define COMMIT_LEASE_FOREVER INT64_MAX /* and its lease */

/*
 * On a master: the least position that all other members have synced in this term, and the end of the shortest lease, as
 * commit_gate_now_us counts. Both replace the former values and may be lower. When a member joins, call this first and note the end of
 * the log afterwards: nothing beyond that end can then be committed without the new member.
 * Call it regularly, even without other members: it also starts the own sync of writes that no client waits for.
 * On a replica: the commit position that the master has reported; the lease is ignored. In the other modes the call is ignored.
 * The caller keeps its calls of this function and of commit_gate_set_mode in order.
 */
void commit_gate_advance(struct commit_gate *g, lsn_t position, int64_t lease_until_us);
int64_t commit_gate_now_us(void); /* CLOCK_BOOTTIME */

/* The commit position; 0 if none is known. */
lsn_t commit_gate_position(const struct commit_gate *g);

/* The last position that the node has committed as a master since its start or last promotion; 0 if there is none. */
lsn_t commit_gate_position_as_master(struct commit_gate *g);

/* While a master is stalled, new data commands are refused with NOREPLICAS. Held output goes on waiting. */
void commit_gate_set_stalled(struct commit_gate *g, bool stalled);

/* A connection whose output has been held for longer than this is closed. 0: never. The default is 30 seconds. */
void commit_gate_set_patience(struct commit_gate *g, msec_t patience_ms);

/* A member is making progress on a large change, so the patience with all held output begins anew. */
void commit_gate_note_progress(struct commit_gate *g);

/* Has the own log synced soon, even if no output waits for that. */
void commit_gate_start_sync(struct commit_gate *g);

struct commit_gate_figures {
    uint64_t held_clients;     /* connections whose output waits for a commit or a lease now */
    uint64_t unknown_outcomes; /* connections that were closed with held output, since the start */
    uint64_t commit_us;        /* how long output that had to wait was held: a moving average */
};
struct commit_gate_figures commit_gate_figures(const struct commit_gate *g);

/* ---- For threads that may wait ---- */

typedef uint32_t era_t; /* never 0, which stands for "needs no commit" */

struct commit_ticket {
    era_t era;
    lsn_t position;
};

/*
 * Waits until the ticket's output could be released, and syncs the own log for that. In COMMIT_OFF it waits for what `appendfsync` asks.
 * Take the era before the work that the position stands for. deadline_ms: of clock_steady_ms().
 * ERR_CLOSED: the era has ended or the server is stopping, and the outcome is unknown. ERR_AGAIN: the deadline has passed.
 */
enum err commit_gate_await_ticket(struct commit_gate *g, struct commit_ticket ticket, msec_t deadline_ms) WARN_UNUSED;

/* The same with the current era, for a caller that makes sure in another way that the log has not been cut since its work. */
enum err commit_gate_await(struct commit_gate *g, lsn_t position, msec_t deadline_ms) WARN_UNUSED;

/*
 * For a copy of the data, such as a backup: OK if no failover of a synchronous shard can take back anything up to the ticket's position.
 * Unlike a reply, a copy of committed data needs no lease, so a stalled shard can be copied. The errors are those above.
 */
enum err commit_gate_await_copy(struct commit_gate *g, struct commit_ticket ticket, msec_t deadline_ms) WARN_UNUSED;

/* The server is stopping: from now on a wait that is not over at once fails. */
void commit_gate_stop(struct commit_gate *g);

/* ---- For commands ---- */

/* The gate's first member is one word: the era in the upper half, and these bits. */
enum { COMMIT_STATE_MODE = 7, COMMIT_STATE_STALLED = 8, COMMIT_STATE_MAY_REFUSE = 16, COMMIT_STATE_ERA_SHIFT = 32 };

static inline uint64_t commit_gate_state(const struct commit_gate *g)
{
    return atomic_load((const _Atomic uint64_t *)(const void *)g);
}

static inline era_t commit_gate_era(const struct commit_gate *g)
{
    return (era_t)(commit_gate_state(g) >> COMMIT_STATE_ERA_SHIFT);
}

static inline bool commit_gate_is_on(const struct commit_gate *g)
{
    return (commit_gate_state(g) & COMMIT_STATE_MODE) != COMMIT_OFF;
}

enum commit_admission { COMMIT_ADMITTED, COMMIT_REFUSED_NO_TERM, COMMIT_REFUSED_STALLED, COMMIT_REFUSED_NO_MASTER };

/* Whether a command that touches data may run. If so, *era is for its ticket. Without COMMIT_STATE_MAY_REFUSE the answer is yes. */
enum commit_admission commit_gate_admit(const struct commit_gate *g, era_t *era);

/* ---- For those who hold output (server/net) ---- */

/* A consistent look at the gate. It judges output that was produced before it was taken. */
struct commit_view {
    enum commit_mode mode;
    era_t era;
    lsn_t tail;     /* the end of the log */
    bool open;      /* false: nothing may leave, for there is no term or no lease */
    lsn_t safe;     /* output up to this position may leave: the commit position, or in COMMIT_OFF what `appendfsync` asks */
    int64_t now_us; /* 0 in COMMIT_OFF */
};
void commit_gate_look(const struct commit_gate *g, struct commit_view *out);

enum commit_verdict { COMMIT_RELEASE, COMMIT_HOLD, COMMIT_DROP };
enum commit_verdict commit_view_judge(const struct commit_view *view, struct commit_ticket ticket);

/* Makes the own log as safe as the mode asks, up to the position, and commits what that allows. It waits for the disk. */
enum err commit_gate_sync(struct commit_gate *g, lsn_t position) WARN_UNUSED;

/*
 * Both functions are called on any thread, including the caller of commit_gate_advance. They must be quick, take leaf locks only and change
 * nothing in the gate.
 */
struct commit_gate_holder {
    void (*wake)(void *context, lsn_t position); /* output up to the position may have a new verdict; UINT64_MAX: all output */
    void (*sync)(void *context);                 /* only the own disk holds a commit back: call commit_gate_sync soon */
    void *context;
};
void commit_gate_set_holder(struct commit_gate *g, const struct commit_gate_holder *holder); /* copied; NULL: none */

msec_t commit_gate_patience(const struct commit_gate *g); /* 0: no connection is to be closed now */
void commit_gate_count_held(struct commit_gate *g, int64_t change);
void commit_gate_count_unknown(struct commit_gate *g);
void commit_gate_count_wait(struct commit_gate *g, int64_t waited_us);

#endif
