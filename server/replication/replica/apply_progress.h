/*
 * apply_progress.h - decides from periodic samples whether a replica is busy with a large change (sync-replication.md, rule 8).
 *
 * A change is large if the log does not grow between two samples although the replica receives, executes or computes at a fair rate.
 * Such work earns credit for the waits that belong to it: for the store, for the write and sync of the log, and for the backlog that has
 * built up meanwhile. The replica is busy while it has credit. A hung disk, a locked slot and a backlog of small changes earn none.
 *
 * Pure.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPLICA_APPLY_PROGRESS_H
#define CAIRN_SERVER_REPLICATION_REPLICA_APPLY_PROGRESS_H

#include "base/types.h"

enum { APPLY_CREDIT_MAX_MS = 30000 };

struct apply_sample {
    msec_t now_ms;
    lsn_t log_end;
    bool is_idle; /* it waits for input, and has no part of a change */

    /* Running totals */
    uint64_t received_bytes;
    uint64_t commands; /* executed inside transactions */
    int64_t cpu_us;    /* of the threads that apply the stream */
};

/* It begins with a first sample in `last`. */
struct apply_progress {
    struct apply_sample last;
    msec_t credit_ms;
};

/* Returns for how much of the time since the last sample the replica was busy. */
msec_t apply_progress_take(struct apply_progress *p, const struct apply_sample *sample);

#endif
