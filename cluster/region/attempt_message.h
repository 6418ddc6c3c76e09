/*
 * attempt_message.h - the messages between the coordinator of a promotion or switchover and the other nodes.
 */
#ifndef CAIRN_CLUSTER_REGION_ATTEMPT_MESSAGE_H
#define CAIRN_CLUSTER_REGION_ATTEMPT_MESSAGE_H

#include "cluster/region/holdings.h"

/* A coordinator never proposes a generation twice, so the two identify an attempt. */
struct attempt_id {
    uint64_t generation; /* 0 during the survey */
    char coordinator[CLUSTER_ID_SIZE + 1];
};

/* On the wire: never renumber. The first four are the coordinator's requests. */
enum attempt_message_type {
    ATTEMPT_SURVEY,
    ATTEMPT_PAUSE,
    ATTEMPT_PREPARE,
    ATTEMPT_YIELD,
    ATTEMPT_REPORT,    /* the answer to each request */
    ATTEMPT_QUERY,     /* the sender does not know the outcome */
    ATTEMPT_ABANDONED, /* the attempt will never be committed */
    ATTEMPT_MESSAGE_TYPES,
};

struct attempt_message {
    enum attempt_message_type type;
    struct attempt_id id;
    uint64_t round;                   /* a report repeats that of its request */
    uint64_t timeout_ms;              /* PAUSE */
    char master[CLUSTER_ID_SIZE + 1]; /* PREPARE: if not empty, first apply this master's log */
    uint64_t offset;                  /* up to here */
};

/* Why a node cannot take part. On the wire: never renumber. */
enum obstacle {
    OBSTACLE_NONE,
    OBSTACLE_SURVEYING, /* it coordinates an attempt that has bound nobody yet */
    OBSTACLE_BUSY,      /* it takes part in another attempt */
    OBSTACLE_LEFT,      /* it has left this attempt, or has promised a later one */
    OBSTACLE_STALLED,
    OBSTACLE_FAILOVER,
    OBSTACLE_MOVING,
    OBSTACLE_NOT_SERVING,
    OBSTACLE_WRITTEN, /* its log has grown during the pause */
    OBSTACLES,
};

/* On the wire: never renumber. */
enum attempt_flag {
    ATTEMPT_OWNS_SLOTS = 1,
    ATTEMPT_STREAMS = 2,
    ATTEMPT_YIELDED = 4,
    ATTEMPT_DAMAGED = 8,
    ATTEMPT_CLUSTER_OK = 16,
    ATTEMPT_SWITCHES_COPY = 32,   /* a full sync or a rewind is about to replace its data */
    ATTEMPT_UNLISTED = 64,        /* its own group-nodes lacks it */
    ATTEMPT_DISOWNED = 128,       /* it has followed a promotion of removed nodes */
    ATTEMPT_UNSEEN_ADDRESS = 256, /* it has started at an address where the active region has not seen it */
    ATTEMPT_OUTDATED_LIST = 512,  /* its group-nodes lacks a node that most others list, which it would leave out as the master */
};

/* What a node tells the coordinator about itself. An id that does not apply is empty. */
struct attempt_report {
    enum obstacle obstacle;
    uint64_t flags;
    uint64_t promised;    /* the greatest generation of an attempt that it has joined */
    uint64_t region_size; /* the nodes of its region that it knows */
    uint64_t epoch, map_digest, offset;
    uint64_t origin, copy, min_copies; /* of synchronous replication */
    char shard[CLUSTER_ID_SIZE + 1], master[CLUSTER_ID_SIZE + 1];
    char hears[CLUSTER_ID_SIZE + 1];     /* standby: a node of the active region that has not fallen silent */
    char undecided[CLUSTER_ID_SIZE + 1]; /* the coordinator of another attempt whose outcome it does not know */
    struct sync_record record;           /* of a synchronous master */
    struct holdings holdings;
};

static inline bool attempt_id_equal(const struct attempt_id *a, const struct attempt_id *b)
{
    return a->generation == b->generation && strcmp(a->coordinator, b->coordinator) == 0;
}

void attempt_id_print(const struct attempt_id *id, struct buf *out);
bool attempt_id_parse(struct slice text, struct attempt_id *out) WARN_UNUSED;

/* `report` is used only with ATTEMPT_REPORT. */
void attempt_message_print(const struct attempt_message *m, const struct attempt_report *report, struct buf *out);

/* Reads outside bytes. False if they are no message; then the outputs hold nothing of use. */
bool attempt_message_parse(struct slice text, struct attempt_message *m, struct attempt_report *report) WARN_UNUSED;

#endif
