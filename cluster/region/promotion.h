/*
 * promotion.h - what the driver sees of promotions and switchovers (docs/internals/regions.md).
 *
 * A command is answered at once, with an error, with OK if there is nothing to do, or with the number of the attempt that it has begun.
 * promotion_status then shows the progress of that attempt.
 */
#ifndef CAIRN_CLUSTER_REGION_PROMOTION_H
#define CAIRN_CLUSTER_REGION_PROMOTION_H

#include "cluster/model/step.h"

enum {
    PROMOTION_TIMEOUT_MS = 5000,
    PROMOTION_TIMEOUT_MAX_MS = 60000,
    PROMOTION_TEXT_SIZE = 1024,
};

/* Faults that the simulator must find, as bits of region_bugs. Never set elsewhere. */
enum {
    REGION_BUG_NO_CATCH_UP = 1 << 16,       /* a switchover does not wait for the standby to receive the last writes */
    REGION_BUG_PROMISE_FORGOTTEN = 1 << 17, /* a restart forgets that the node is prepared or has yielded */
    REGION_BUG_OLDEST_COPY = 1 << 18,       /* a slot goes to the copy with the smallest stamp */
    REGION_BUG_CLONES_PROMOTED = 1 << 19,   /* nodes that the active region has never seen at their addresses need no FORCE */
};

enum promotion_op {
    PROMOTION_PLAN,
    PROMOTION_PROMOTE,
    PROMOTION_SWITCHOVER,
    PROMOTION_ABORT,
    PROMOTION_FROZEN, /* not a command: the answer to a freeze */
};

struct promotion_event {
    enum promotion_op op;
    bool force;          /* PLAN, PROMOTE, ABORT */
    bool is_rehearsal;   /* this node runs on a disposable copy, which production never hears */
    struct slice region; /* SWITCHOVER: the region that is to become active */
    msec_t timeout_ms;   /* SWITCHOVER: the longest pause of writes; 0 stands for PROMOTION_TIMEOUT_MS */
};

/*
 * With `freeze`, the driver ends the replication link, so that no stream, full sync or rewind changes the data any more, and opens none
 * for a REPLICATE. It makes the data durable, reports the holdings, and then sends PROMOTION_FROZEN. A freeze precedes the REPLICATE of its
 * step. The end of a freeze follows the PROMOTE of its step.
 */
struct promotion_action {
    bool freeze;
};

enum promotion_phase {
    PROMOTION_NONE,
    PROMOTION_SURVEYING,
    PROMOTION_PAUSING,
    PROMOTION_PREPARING,
    PROMOTION_YIELDING,
    PROMOTION_DONE,
    PROMOTION_FAILED,
};

static inline bool promotion_phase_is_running(enum promotion_phase phase)
{
    return phase > PROMOTION_NONE && phase < PROMOTION_DONE;
}

/* The last attempt that this process has coordinated. The texts are borrowed until the next step. */
struct promotion_status {
    uint64_t attempt;
    enum promotion_phase phase;
    const char *error; /* FAILED: the error reply, with its code */
    struct slice plan; /* DONE or FAILED: the reply to CLUSTER REGION PLAN */
};

struct promotion_status promotion_status(const struct cluster *c);

/* Whether this node has joined an attempt whose outcome it does not know. A master then reports its offset before every event. */
bool promotion_is_undecided(const struct cluster *c);

/* Appends the reply to CLUSTER REGION STATUS. */
void promotion_print_status(const struct cluster *c, struct buf *out);

#endif
