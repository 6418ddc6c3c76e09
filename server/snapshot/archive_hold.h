/*
 * archive_hold.h - keeps the part of the log that the archive still lacks, within the limit of archive-lag-max.
 *
 * The caller serializes all calls.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_ARCHIVE_HOLD_H
#define CAIRN_SERVER_SNAPSHOT_ARCHIVE_HOLD_H

#include "persistence/wal.h"

struct archive_hold {
    struct wal *wal;
    int hold;    /* of the log, at `position`; -1: none */
    bool placed; /* false: the repository has not been read yet, so any part of the log may be missing in it */
    lsn_t position;
    lsn_t uploaded, uploaded_end; /* the last uploaded part: an interrupted round can go on with it, unless the log's history changes */
    lsn_t seen_tail;
    uint64_t burst_bytes; /* the most that the log has grown between two ticks; it counts until `position` reaches burst_end */
    lsn_t burst_end;
};

void archive_hold_init(struct archive_hold *h, struct wal *wal);

/* The archive goes on from this position. */
void archive_hold_place(struct archive_hold *h, lsn_t position);

/* It is no longer known where the archive ends. The next tick decides what is kept. */
void archive_hold_forget(struct archive_hold *h);

struct archive_hold_rules {
    uint64_t lag_max;
    bool archives; /* the node is a master and has a repository */
    bool failing;  /* the last round has failed */
};
void archive_hold_tick(struct archive_hold *h, const struct archive_hold_rules *rules);

#endif
