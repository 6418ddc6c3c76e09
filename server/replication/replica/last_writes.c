/*
 * last_writes.c - see last_writes.h.
 */
#include "server/replication/replica/last_writes.h"

#include <stdlib.h>

enum {
    QUIET_MS = 250,            /* a master with unsent writes does not leave its replica waiting for that long */
    WRITE_AGE_MS_MAX = 500,    /* the last write of a stream that was busy until its end */
    TCP_SILENCE_MS_MAX = 2000, /* the replica sends an ACK every second */
    ATTEMPTS_APART_MS_MAX = 3000,
    STREAMED_MS_MAX = 1000,
    HANDOVER_MS_MAX = 5000,
};

static bool is_recent(msec_t time_ms, msec_t now_ms, msec_t age_ms_max)
{
    return time_ms != 0 && now_ms - time_ms < age_ms_max;
}

/* If the clocks disagree, the lag is unknown, and only a quiet stream counts. */
static bool was_current(const struct stream_end *end)
{
    return !end->has_backlog && end->tcp_silence_ms < TCP_SILENCE_MS_MAX &&
           (end->waited_ms >= QUIET_MS || llabs(end->write_age_ms) < WRITE_AGE_MS_MAX);
}

void last_writes_on_stream_end(struct last_writes *w, const struct stream_end *end, msec_t now_ms)
{
    w->master_gone_ms = was_current(end) && end->by == STREAM_ENDED_BY_MASTER ? now_ms : 0;
    w->streamed_ms = was_current(end) && end->by == STREAM_ENDED_BY_REPLICA ? now_ms - end->waited_ms : 0;
}

/* A machine without the process refuses at once. An attempt that hangs may mean that the master is running behind a cut link. */
void last_writes_on_failed_attempt(struct last_writes *w, msec_t now_ms)
{
    w->master_gone_ms = is_recent(w->master_gone_ms, now_ms, ATTEMPTS_APART_MS_MAX) ? now_ms : 0;
}

void last_writes_on_input(struct last_writes *w)
{
    w->master_gone_ms = 0;
}

void last_writes_on_handover(struct last_writes *w, lsn_t offset, msec_t now_ms)
{
    w->handover_offset = offset;
    w->handover_ms = now_ms;
}

bool last_writes_are_here(const struct last_writes *w, lsn_t log_end, msec_t now_ms)
{
    return is_recent(w->master_gone_ms, now_ms, ATTEMPTS_APART_MS_MAX) || is_recent(w->streamed_ms, now_ms, STREAMED_MS_MAX) ||
           (is_recent(w->handover_ms, now_ms, HANDOVER_MS_MAX) && log_end >= w->handover_offset);
}
