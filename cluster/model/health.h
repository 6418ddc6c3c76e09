/*
 * health.h - why a node cannot serve, and what nodes tell each other about it (docs/internals/cluster.md, N).
 *
 * A node's health is a set of causes, which is empty if the node is healthy. The driver reports what it measures in struct
 * cluster_replication. The core adds what only the bus shows, and failover/standing.h returns the result.
 */
#ifndef CAIRN_CLUSTER_MODEL_HEALTH_H
#define CAIRN_CLUSTER_MODEL_HEALTH_H

#include "base/types.h"

/* On the wire: never renumber. */
enum health_cause {
    HEALTH_LOG_STALLED = 1 << 0,     /* the log has made no progress for the patience, or has failed */
    HEALTH_STORE_STALLED = 1 << 1,   /* likewise the store */
    HEALTH_WORKERS_STALLED = 1 << 2, /* likewise the threads that run commands */
    HEALTH_DISK_FULL = 1 << 3,       /* writes are refused for lack of space */
    HEALTH_DAMAGED = 1 << 4,         /* some of the data cannot be read */
    HEALTH_CRASHING = 1 << 5,        /* the process keeps restarting; both the driver and the core can find this */
    HEALTH_ISOLATED = 1 << 6,        /* found by the core: no majority answers on the links that this node dials */
    HEALTH_PORT_BLOCKED = 1 << 7,    /* found by the core: its peers can no longer connect to its client port */
};

enum {
    HEALTH_CAUSE_COUNT = 8,
    HEALTH_DISK_STALLED = HEALTH_LOG_STALLED | HEALTH_STORE_STALLED,
    HEALTH_STALLED = HEALTH_DISK_STALLED | HEALTH_WORKERS_STALLED,
    HEALTH_TEXT_SIZE = 128,
    HEALTH_TIMEOUT_OFF = 0,
    HEALTH_TIMEOUT_AUTO = -1,
    HEALTH_AUTO_MIN_MS = 1000,
};

/* A smaller grade is better. */
enum health_grade {
    HEALTH_GRADE_GOOD,
    HEALTH_GRADE_IMPAIRED, /* it serves some requests, and can pass its data on */
    HEALTH_GRADE_UNABLE,   /* this includes causes that only a later version knows */
};

static inline enum health_grade health_grade_of(unsigned causes)
{
    if (causes == 0)
        return HEALTH_GRADE_GOOD;
    return (causes & ~(unsigned)(HEALTH_DISK_FULL | HEALTH_DAMAGED)) == 0 ? HEALTH_GRADE_IMPAIRED : HEALTH_GRADE_UNABLE;
}

/* The patience, which is how long a stall must last to count, for a value of health-timeout. 0 means that the mechanism is off. */
static inline msec_t health_patience_of(msec_t health_timeout_ms, msec_t node_timeout_ms)
{
    if (health_timeout_ms != HEALTH_TIMEOUT_AUTO)
        return health_timeout_ms;
    return node_timeout_ms > HEALTH_AUTO_MIN_MS ? node_timeout_ms : HEALTH_AUTO_MIN_MS;
}

/* The name of the cause 1 << index, such as "log_stalled". The index is below HEALTH_CAUSE_COUNT. */
const char *health_cause_name(unsigned index);

/* Writes the names with commas between them, or "ok". Returns `out`. */
const char *health_causes_text(unsigned causes, char out[HEALTH_TEXT_SIZE]);

/* ---- Between nodes ---- */

/* On the wire: never renumber. */
enum health_flag {
    HEALTH_FLAG_OFFER = 1 << 0,        /* the sender is ready to replace the receiver, which is its sick master */
    HEALTH_FLAG_STREAMING = 1 << 1,    /* the sender's replication link is up */
    HEALTH_FLAG_CRASHING = 1 << 2,     /* the sender has seen the receiver restart again and again */
    HEALTH_FLAG_PORT_OPEN = 1 << 3,    /* the result of the port check `checked` */
    HEALTH_FLAG_PORT_BLOCKED = 1 << 4, /* likewise; neither flag is set if the sender may never be let through */
};

/* The extension CODEC_EXT_HEALTH. Each receiver gets its own. A time is only ever compared with times of the same clock. */
struct health_note {
    uint16_t causes;
    uint16_t flags;
    uint16_t penalty_causes; /* why the last masters of the sender's shard were replaced */
    msec_t penalty_ms;       /* how long the shard must stay healthy until that is forgotten */
    msec_t started, sent;    /* the start of the sender's process and the time of this note; `sent` is 0 if there is no note */
    msec_t accepted;         /* the sender has resigned in favor of the receiver's offer with this `sent`; 0: it has not */
    msec_t check;            /* a new value asks the receiver to connect to the sender's client port */
    msec_t checked;          /* the receiver's last `check` that the sender has completed */
};

/* What the core knows about the health of one node. Of its own node it uses only note.causes. */
struct health_contact {
    struct health_note note; /* the newest one from that node */
    msec_t received;
    bool note_due; /* it gets a note at the end of this step */

    unsigned restarts; /* in a row, without a stable run between them */
    msec_t first_restart, last_restart;
    msec_t retry_at; /* this master does not choose it as its successor again before */

    msec_t check_asked; /* this node's last request to it */

    /* This node's check of that node's port. */
    uint64_t dial_link; /* 0: none is under way */
    msec_t dial_began, dial_for, checked;
    bool port_open, port_expected;
};

#endif
