/*
 * last_writes.h - decides whether an asynchronous replica that is promoted has the last writes that its master acknowledged.
 *
 * A restore needs to know that (persistence/timeline/takeover.h). A master that dies cannot say where its log ended, so the replica goes by
 * how its stream ended. In doubt, the answer is no.
 *
 * Pure. A zeroed struct belongs to a replica that has never followed a master. Times are those of clock_steady_ms.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPLICA_LAST_WRITES_H
#define CAIRN_SERVER_REPLICATION_REPLICA_LAST_WRITES_H

#include <stdbool.h>

#include "base/types.h"

enum stream_ender { STREAM_ENDED_BY_FAULT, STREAM_ENDED_BY_MASTER, STREAM_ENDED_BY_REPLICA };

struct stream_end {
    enum stream_ender by;
    bool has_backlog;      /* the replica was not waiting for a new command, or it had heard of a longer log */
    msec_t waited_ms;      /* how long it had been waiting */
    msec_t write_age_ms;   /* its own clock minus the master's time of the last write; 0: the master does not send times */
    msec_t tcp_silence_ms; /* since the master's machine last acknowledged a packet */
};

struct last_writes {
    msec_t master_gone_ms; /* the last sign that the master's process has ended with the stream; 0: none */
    msec_t streamed_ms;    /* the last input of a stream that the replica has ended itself; 0: none */
    msec_t handover_ms;    /* when the master paused its writes for a handover; 0: never */
    lsn_t handover_offset; /* where it paused */
};

void last_writes_on_stream_end(struct last_writes *w, const struct stream_end *end, msec_t now_ms);
/* An attempt to connect has ended before a stream began. */
void last_writes_on_failed_attempt(struct last_writes *w, msec_t now_ms);
/* Any input shows that the master is running. */
void last_writes_on_input(struct last_writes *w);
void last_writes_on_handover(struct last_writes *w, lsn_t offset, msec_t now_ms);

bool last_writes_are_here(const struct last_writes *w, lsn_t log_end, msec_t now_ms);

#endif
