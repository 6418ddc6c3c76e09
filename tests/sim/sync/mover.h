/*
 * mover.h - slot moves between simulated synchronous shards, as server/migration has them, on the real core's ledger.
 *
 * While the faults last, masters offer the slots of cargo.h to each other. A process has at most one export and one import at a time.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_MOVER_H
#define CAIRN_TESTS_SIM_SYNC_MOVER_H

#include "cargo.h"
#include "cluster/cluster.h"

enum { MOVER_NOTES_MAX = 256, MOVER_ANSWERS_MAX = 8 };

/* A request or an answer between two masters. It may be late, and is lost with the receiver's process. */
struct note {
    enum note_type { NOTE_ESTABLISH, NOTE_READY, NOTE_FINISH, NOTE_OUTCOME, NOTE_CLAIMED, NOTE_ABORTED, NOTE_DONE, NOTE_FORGOTTEN } type;
    unsigned from, to, life;
    msec_t arrival;
    char name[CLUSTER_ID_SIZE + 1];
    char shard[CLUSTER_ID_SIZE + 1]; /* ESTABLISH, READY: the sender's; OUTCOME, DONE: the one that must answer */
    slot_t slot;
    struct counter value; /* FINISH */
    uint64_t epoch;       /* DONE */
    size_t position;      /* of an answer that waits for a commit */
};

struct mover {
    struct note notes[MOVER_NOTES_MAX];
    unsigned note_count;
    unsigned jobs;
    bool rests; /* no move begins */
};

struct mover_job {
    enum { JOB_NONE, JOB_BEGUN, JOB_LEAVING, JOB_FINISHING } stage;
    char name[CLUSTER_ID_SIZE + 1], peer[CLUSTER_ID_SIZE + 1];
    unsigned other; /* the node on the other side */
    slot_t slot;
    size_t position; /* import: of the key */
    msec_t until;
};

/* What ends with the process. */
struct mover_process {
    struct mover_job export, import;
    struct note answers[MOVER_ANSWERS_MAX];
    unsigned answer_count;
};

struct node;

/* Whether this master may offer a slot to that node of its table. */
bool mover_is_target(const struct server *s, const struct node *n);

/* Every turn of a running server. */
void mover_turn(struct server *s);

/* The uncommitted end of the log may be lost: jobs end, and held answers and replies never leave. */
void mover_end_era(struct server *s);

/* NULL if no master has an unfinished move, and cargo_missing has no complaint. */
const char *mover_missing(const struct scene *scene, msec_t since);

#endif
