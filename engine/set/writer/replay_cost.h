/*
 * replay_cost.h - when the processor time that a replay would take makes a durable pass due. See docs/internals/log-and-recovery.md.
 *
 * The size of the log bounds the replay of ordinary commands. But a short command may work for long, and replay repeats that work.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_REPLAY_COST_H
#define CAIRN_ENGINE_SET_WRITER_REPLAY_COST_H

#include "base/types.h"

/* What has happened since the recovery position. */
struct replay_cost {
    uint64_t work_ns; /* the processor time of writes */
    uint64_t log_bytes;
    uint64_t changed_bytes; /* of dirty objects, including those that have been written meanwhile */
};

/* Zeroed, with log_bytes_max, is the beginning. */
struct replay_limit {
    uint64_t log_bytes_max;
    msec_t looked_ms;
    uint64_t seen_ns;
};

/* It is true at most once a second. */
bool replay_limit_is_reached(struct replay_limit *limit, struct replay_cost cost, msec_t now_ms);

#endif
