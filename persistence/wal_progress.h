/*
 * wal_progress.h - how far the log has come, in terms that stay comparable across wal_reset.
 */
#ifndef CAIRN_PERSISTENCE_WAL_PROGRESS_H
#define CAIRN_PERSISTENCE_WAL_PROGRESS_H

#include "base/types.h"

struct wal;

/* The pair (generation, durable) never falls, also across a crash. */
struct wal_progress {
    uint32_t generation;
    lsn_t durable;
    uint64_t history; /* history_number of the present replication ID */
};

/* Unlike wal_history, it never waits for the disk. Any thread. */
struct wal_progress wal_progress(struct wal *wal);

#endif
