/*
 * quiet.h - lets a background thread wake up less often while nothing is written. Wake-ups are most of what an idle node costs.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_QUIET_H
#define CAIRN_ENGINE_SET_WRITER_QUIET_H

#include "base/clock.h"
#include "engine/set/writer/writer.h"

enum { QUIET_AFTER_MS = 1000, QUIET_NAP_MS = 100, QUIET_REST_MS = 1000, QUIET_LOOKS = QUIET_REST_MS / QUIET_NAP_MS };

/* What one thread saw last. */
struct quiet {
    lsn_t tail;
    int64_t dirty_bytes;
    msec_t since_ms;
};

/* Whether neither the log nor the amount of changed data has moved for QUIET_AFTER_MS, as far as the calls with this q can tell. */
static inline bool quiet_look(struct quiet *q, struct set *s)
{
    struct quiet now = {set_log_tail(s), atomic_load(&cache_of(s)->dirty_bytes), clock_steady_ms()};

    if (now.tail != q->tail || now.dirty_bytes != q->dirty_bytes || q->since_ms == 0 || atomic_load(&s->replaying) != 0)
        *q = now;
    return now.since_ms - q->since_ms >= QUIET_AFTER_MS;
}

#endif
