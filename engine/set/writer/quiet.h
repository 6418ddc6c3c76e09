/*
 * quiet.h - lets a background thread wake up less often while nothing is written. Wake-ups are most of what an idle node costs.
 */
#ifndef CAIRN_ENGINE_SET_QUIET_H
#define CAIRN_ENGINE_SET_QUIET_H

#include "base/clock.h"
#include "base/thread.h"
#include "engine/set/set_priv.h"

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
    struct quiet now = {s->journal->tail(s->journal->context), atomic_load(&s->dirty_bytes), clock_steady_ms()};

    if (now.tail != q->tail || now.dirty_bytes != q->dirty_bytes || q->since_ms == 0 || atomic_load(&s->replaying) != 0)
        *q = now;
    return now.since_ms - q->since_ms >= QUIET_AFTER_MS;
}

/* For threads whose work can wait for a second. A stop, a new maxdata or COMPACT ends the rest. */
static inline void quiet_rest(struct set *s)
{
    pthread_mutex_lock(&s->wake_lock);
    if (!s->stopping)
        (void)thread_wait_until(&s->rested, &s->wake_lock, clock_steady_ms() + QUIET_REST_MS);
    pthread_mutex_unlock(&s->wake_lock);
}

#endif
