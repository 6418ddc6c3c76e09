/*
 * move_priv.h - what move.c, export.c, import.c share: a job, and the list of them.
 */
#ifndef CAIRN_SERVER_MIGRATION_MOVE_PRIV_H
#define CAIRN_SERVER_MIGRATION_MOVE_PRIV_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/background.h"
#include "cluster/ownership/handover.h"
#include "cluster/sync/ledger_rules.h"
#include "server/migration/move.h"
#include "server/node/commit_gate.h"
#include "server/run/session.h"

struct client;

enum { MOVE_NAME_SIZE = 40 };

enum move_state {
    MOVE_STARTING,
    MOVE_SNAPSHOT,
    MOVE_STREAMING,
    MOVE_HANDING_OVER,
    MOVE_CONFIRMING, /* source: claimed, and not in its own map; target: claimed, and no majority is known to have heard it */
    MOVE_RECEIVING, /* target, as the next */
    MOVE_DROPPING,  /* the target: given up, what came is going */
    MOVE_SUCCESS,   /* ended, from here on */
    MOVE_FAILED,
    MOVE_CANCELLED,
};

/* Where a test can stop a job. */
enum move_step {
    MOVE_STEP_ANY,
    MOVE_STEP_STARTING,
    MOVE_STEP_SNAPSHOT,
    MOVE_STEP_STREAMING,
    MOVE_STEP_LEAVING, /* source, synchronous: "leaving" is committed, and FINISH is not sent */
    MOVE_STEP_FINISH,  /* target: FINISH has come */
    MOVE_STEP_RESERVED, /* target: an epoch is reserved for the claim. It has a deadline, so MOVE_STEP_ANY leaves it out */
    MOVE_STEP_CLAIMING, /* target, synchronous: the keys are committed, and "claimed" is not written */
    MOVE_STEP_CLAIMED, /* target: FINISH is not answered */
    MOVE_STEPS,
};

struct move {
    struct session_arrival arrival; /* target; first: the session points here */
    struct moves *moves;
    struct move *next;

    /* Set once */
    bool import;
    char name[MOVE_NAME_SIZE + 1];
    char source[CLUSTER_ID_SIZE + 1], target[CLUSTER_ID_SIZE + 1];
    slot_t *slots; /* ascending */
    size_t slot_count;
    uint8_t bits[SLOTS / 8];
    msec_t created_ms;
    pthread_t thread; /* source */

    /* Set before the job is established */
    bool synchronous;                /* both shards are */
    char peer[CLUSTER_ID_SIZE + 1];  /* then: the other shard */
    era_t era;                       /* then: the job may not reach its decision in another one */

    /* Target, the session's command only */
    struct landing *landing; /* rows that came and wait for more; NULL: none */
    bool all_rows;           /* no more of them may come */
    struct lander *lander;   /* set once, before the job is live */

    /* Under the list's lock */
    char message[MOVE_MESSAGE_MAX];
    enum move_state state;
    msec_t updated_ms, ended_ms;
    bool threaded; /* the thread is to be joined */
    bool offered;  /* source: FINISH leaves, or has left: the target decides, and it is too late to cancel */
    bool left_marked; /* source: the process ended before it was known who owns the slots; theirs until moves_free */
    bool claiming; /* target: it is claimed, or will be in the same step of the core: no more given up */
    bool attached; /* a session points here: the source's on the target, or one in SETSLOT on the source */

    /* Any thread */
    atomic_bool cancelled;  /* source: by command or by the end */
    atomic_bool live;       /* target: keys may come; cleared once, under the cluster service's lock or before a drop */
    atomic_bool flushed;    /* target: FLUSHALL ran since */
    atomic_bool holding;    /* target: writes wait at the slots' marks, until the claim is settled */
    _Atomic msec_t acked_ms;
    _Atomic lsn_t paced; /* target: the end of what had arrived at the last PACE */
    _Atomic msec_t doubt_ms; /* source, synchronous: since when it has been asking for the outcome; 0: it has not */
    _Atomic uint64_t keys, keys_total, bytes; /* sent or received; source: total in the snapshot */
    _Atomic uint64_t pause_us, view_pause_us;
};

/* How often replicas are told again what they must know when they lead: one that came by a whole copy has not heard it. */
enum { MARK_MS = 1000 };

/* How long the target waits for its replicas to acknowledge a part of the import. */
enum { MOVE_REPLICAS_MS = 20000 };

struct moves {
    struct node *node;
    struct cluster_service *service;
    struct background keeper;        /* it is asked to stop under the lock, and no job begins after that */
    struct background ledger_thread; /* started by the keeper when the shard is, or has been, synchronous */

    pthread_mutex_t lock; /* a leaf, but for the lock of the pool of sessions */
    struct move *list;    /* newest first */
    bool stopped;
    bool marked;          /* the replicas were told of arriving slots */
    msec_t marked_ms;

    /* Under the cluster service's lock: what the replicas were told of slots that SETSLOT opened */
    struct buf open_said;
    bool open_told;
    msec_t open_ms;

    pthread_mutex_t telling;   /* keeps the marks of arriving slots in order; before the cluster service's lock */
    atomic_bool arrivals_due;  /* a restart or a full sync may have kept the end of an import from a replica */

    atomic_uint taken[SLOTS]; /* jobs that have the slot: 0 or 1 */
    atomic_uint active;       /* not ended */
    atomic_uint arriving;     /* of them, imports */
    _Atomic msec_t delay_ms;
    _Atomic enum move_step delayed_step;
};

static inline bool move_has(const struct move *v, slot_t slot)
{
    return (v->bits[slot / 8] >> slot % 8 & 1) != 0;
}

/* The job as the core's decisions know it; borrows. */
static inline struct handover move_handover(const struct move *v)
{
    return (struct handover){.source = v->source, .target = v->target, .slots = v->slots, .slot_count = v->slot_count,
                             .synchronous = v->synchronous};
}

static inline bool move_ended(enum move_state state)
{
    return state >= MOVE_SUCCESS;
}

/* ---- move.c ---- */
/* Slots a b [a b ...]: ERR_REPLIED, or a new job (not in the list) that has them. */
enum err move_new(struct moves *m, struct call *c, const struct slice *words, size_t count, bool import, struct move **out) WARN_UNUSED;
/* The same for a set of slots that is not empty. */
struct move *move_of_slots(struct moves *m, const uint8_t bits[SLOTS / 8], bool import);
void move_free(struct move *v);
/* Puts it on the list and takes its slots; ERR_EXISTS: another job has one of them, or there are too many. */
enum err move_enter(struct move *v) WARN_UNUSED;
/* Takes it off again and frees it: nothing has begun. */
void move_withdraw(struct move *v);
/* message NULL: as it was. An ended job gives its slots back. */
void move_set_state(struct move *v, enum move_state state, const char *message);
/* The source is about to send FINISH. False: it was cancelled before, and must not. */
bool move_offer(struct move *v) WARN_UNUSED;
/* The target has put FINISH off, so the job can be cancelled again. */
void move_unoffer(struct move *v);
/*
 * Whether an epoch above is reserved for a claim (cluster/ownership/handover.h). If not, the masters are asked for one, and again once in
 * a while for who keeps asking this. *asked_ms: 0 at first, then the function's.
 */
bool move_reserved(struct moves *m, uint64_t above, msec_t *asked_ms);
void move_step_delay(struct move *v, enum move_step step);
bool moves_stopping(struct moves *m);

/* Reads a node id, a shard id or the name of a job: 40 hex digits. */
bool move_parse_id(struct slice word, char out[CLUSTER_ID_SIZE + 1]) WARN_UNUSED;

/* ---- move_start.c ---- */
/* The job's target is that node, if it is a known master and not this node. Else ERR_REPLIED. Also gives the job its name. */
enum err move_aim(struct moves *m, struct call *c, struct slice id, struct move *v) WARN_UNUSED;
/* Begins all jobs, or frees them all and returns ERR_REPLIED. */
enum err move_begin_all(struct moves *m, struct call *c, struct move **jobs, size_t count) WARN_UNUSED;

/* ---- move_ledger.c ---- */
/* Whether this node's shard makes the promise of synchronous replication. */
bool moves_synchronous(const struct moves *m);
era_t moves_era(const struct moves *m);
void moves_own_shard(struct moves *m, char out[CLUSTER_ID_SIZE + 1]);
void moves_ledger_step(struct moves *m, const struct ledger_event *event);
/*
 * Waits until the ledger and the log, as they are now, are committed under a lease in that era; the core then acts on the ledger.
 * ERR_CLOSED: the era is over, or this node stops or is a replica. ERR_AGAIN: not within the time. Both come with a text.
 */
enum err moves_commit(struct moves *m, era_t era, msec_t at_most_ms) WARN_UNUSED;
/* How long a job waits for a commit: long enough for its shard to drop a member that has died. */
msec_t moves_commit_ms(const struct moves *m);
/* The thread that commits the ledger, resumes its moves and finishes them. */
void moves_ledger_run(void *moves);
void moves_ledger_wake(struct moves *m);

/* ---- move_status.c ---- */
const char *move_state_name(enum move_state state);
/* Tells the replicas which slots are arriving now; always: also if nothing is. False: the log takes nothing now. */
bool moves_tell_replicas(struct moves *m, bool always);
/* Tells them once that no slots are arriving, if that is so and they may have missed it. */
void moves_tell_no_arrivals(struct moves *m);
/* For a replica that skips the earlier marks. If the log takes nothing now, the background thread tries again. */
void moves_repeat_marks(void *moves);
/* "0-5 7" */
void move_ranges(const struct move *v, char separator, struct buf *out);

/* ---- export.c: the thread of a job on the source ---- */
void *depart_run(void *move);
/* The same for a job that the ledger shows as leaving. */
void *depart_resume(void *move);

/* ---- export_sync.c ---- */
/* Sets v->synchronous and v->peer. It asks the target if this shard is synchronous; an error means that the target did not say. */
enum err depart_probe(struct move *v) WARN_UNUSED;
/* Tells the target's shard that it may forget a given move. `turn` chooses among its masters. True: it has. */
bool depart_report_done(struct moves *m, const struct ledger_move *given, unsigned turn);

/* ---- import_rows.c: rows that come ---- */
struct landing;
struct set_view_key;
/* The key into the landing, with the effects that make it. */
enum err arrive_put_down(struct landing *l, const struct set_view_key *key) WARN_UNUSED;
struct lander *lander_new(struct move *v);
void lander_free(struct lander *l); /* accepts NULL */
/* A frame of rows; what is enough lands, on a thread of its own. ERR_CORRUPT, ERR_INVALID .. with their text: the job cannot go on. */
enum err arrive_rows(struct move *v, struct slice frame) WARN_UNUSED;
/* All rows that came have landed when it returns. */
enum err arrive_land(struct move *v) WARN_UNUSED;
/* The job is not live: nothing of it lands any more when it returns. Any thread. */
void arrive_rows_end(struct move *v);

/* ---- import.c ---- */
enum err arrive_sync(struct moves *m, struct call *c);
/* Under the cluster service's lock: the import of that name, if there is one, will not claim its slots unless it has already. */
void arrive_forbid(struct moves *m, const char *name);
/* Once in a while: gives up what is dead or silent, and tells replicas. */
void arrive_tick(struct moves *m, msec_t now_ms);

/* ---- import_finish.c ---- */
/* Everything that came is on stable storage, and every replica that is online has it. Else ERR_REPLIED, or an error of the log. */
enum err arrive_settle(struct moves *m, struct call *c, msec_t replicas_ms) WARN_UNUSED;
/* FINISH of a live job: claims its slots, or gives it up. */
enum err arrive_finish(struct moves *m, struct call *c, struct move *v) WARN_UNUSED;
/* Under the cluster service's lock. False if the job is no longer live; otherwise the keeper does not give it up from now on. */
bool arrive_take_up(struct move *v) WARN_UNUSED;
/* Ends claims of which a majority has heard since FINISH was answered. */
void arrive_end_claimed(struct moves *m);

/* ---- import_sync.c ---- */
/* The end of FINISH between synchronous shards: the keys have been compared. */
enum err arrive_decide(struct moves *m, struct call *c, struct move *v) WARN_UNUSED;
/* SYNCSLOTS SHARD, OUTCOME, DONE and ABANDON. */
enum err arrive_shard(struct moves *m, struct call *c) WARN_UNUSED;
enum err arrive_outcome(struct moves *m, struct call *c) WARN_UNUSED;
enum err arrive_done(struct moves *m, struct call *c) WARN_UNUSED;
enum err arrive_abandon(struct moves *m, struct call *c) WARN_UNUSED;

/* ---- move_commands.c: keys of a view as commands ---- */
struct set_view;
struct set_view_key;
/* Appends commands that make the key; a large one is handed to `flush` now and then. */
typedef enum err move_flush(void *context, struct buf *out);
enum err move_words_key(struct set_view *view, const struct set_view_key *key, struct buf *out, move_flush *flush,
                        void *context) WARN_UNUSED;
/* The same commands as effects for the log, for a key that has come as one row. */
struct script;
enum err move_effects_key(const struct set_view_key *key, struct script *out) WARN_UNUSED;

#endif
