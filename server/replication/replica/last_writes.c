/*
 * last_writes.c - see last_writes.h.
 */
#include "server/replication/replica/last_writes.h"

enum {
    CLOSE_AGE_MS_MAX = 500,       /* after a longer time, the master may have started and taken writes again */
    ATTEMPTS_APART_MS_MAX = 2000, /* the time for which a master that starts waits for a silent replica */
    HANDOVER_MS_MAX = 5000,
};

static bool is_recent(msec_t time_ms, msec_t now_ms, msec_t age_ms_max)
{
    return time_ms != 0 && now_ms - time_ms < age_ms_max;
}

void last_writes_on_log_end(struct last_writes *w, bool is_idle)
{
    w->is_master_idle = is_idle;
}

void last_writes_on_stream_end(struct last_writes *w, const struct stream_end *end, msec_t now_ms)
{
    const bool has_died_idle = w->is_master_idle && end->was_closed && !end->has_unread;
    const msec_t died_ms = has_died_idle ? end->unix_ms - end->age_ms : 0;

    w->heard_ms = died_ms > end->heard_ms ? died_ms : end->heard_ms;
    w->master_gone_ms = has_died_idle && end->has_bus && end->age_ms < CLOSE_AGE_MS_MAX ? now_ms : 0;
    w->is_master_idle = false;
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

void last_writes_on_accepted(struct last_writes *w)
{
    w->heard_ms = 0;
}

void last_writes_on_handover(struct last_writes *w, lsn_t offset, msec_t now_ms)
{
    w->handover_offset = offset;
    w->handover_ms = now_ms;
}

msec_t last_writes_until(const struct last_writes *w, lsn_t log_end, msec_t now_ms)
{
    const bool has_handed_over = is_recent(w->handover_ms, now_ms, HANDOVER_MS_MAX) && log_end >= w->handover_offset;

    return has_handed_over || is_recent(w->master_gone_ms, now_ms, ATTEMPTS_APART_MS_MAX) ? LAST_WRITES_ALL : w->heard_ms;
}
