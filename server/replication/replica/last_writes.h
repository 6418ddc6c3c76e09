/*
 * last_writes.h - decides until when an asynchronous replica that is promoted has the writes that its master acknowledged.
 *
 * A restore needs to know that (persistence/timeline/takeover.h). The replica has everything until the last time that the master has sent.
 * If the master's process has ended while it was idle (master/idle_notice.h), the replica has everything until then. It vouches for the
 * rest of the time until its promotion only if the master has handed over, or cannot have served again unnoticed.
 *
 * Pure. A zeroed struct belongs to a replica that has never followed a master. Times are those of clock_steady_ms, unless noted.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPLICA_LAST_WRITES_H
#define CAIRN_SERVER_REPLICATION_REPLICA_LAST_WRITES_H

#include "base/types.h"

struct stream_end {
    bool was_closed; /* in order, by the master's machine. A reset or a timeout may hide writes, or a master that is still running */
    bool has_unread; /* it ended in the middle of a command */
    bool has_bus;    /* a master that starts again serves only after this replica has answered it, or has been silent for long */
    msec_t age_ms;   /* how long ago it was closed. This replica may have been paused */
    msec_t unix_ms;  /* the present time */
    msec_t heard_ms; /* the last time that the master has sent, by its own Unix clock; 0: none */
};

struct last_writes {
    bool is_master_idle;
    msec_t heard_ms;       /* as at the end of the last stream */
    msec_t master_gone_ms; /* the last sign that the master's process has ended with the stream; 0: none */
    msec_t handover_ms;    /* when the master paused its writes for a handover; 0: never */
    lsn_t handover_offset; /* where it paused */
};

void last_writes_on_log_end(struct last_writes *w, bool is_idle);
void last_writes_on_stream_end(struct last_writes *w, const struct stream_end *end, msec_t now_ms);
/* An attempt to connect has ended before a stream began. */
void last_writes_on_failed_attempt(struct last_writes *w, msec_t now_ms);
/* Any input shows that the master is running, and so does a new process on the cluster bus. */
void last_writes_on_input(struct last_writes *w);
/* A master has accepted PSYNC, so the log may be cut, replaced or continued in another history. */
void last_writes_on_accepted(struct last_writes *w);
void last_writes_on_handover(struct last_writes *w, lsn_t offset, msec_t now_ms);

/* The Unix time until which the replica has all acknowledged writes: LAST_WRITES_ALL, or 0 if only the frames of its log tell. */
#define LAST_WRITES_ALL INT64_MAX
msec_t last_writes_until(const struct last_writes *w, lsn_t log_end, msec_t now_ms);

#endif
