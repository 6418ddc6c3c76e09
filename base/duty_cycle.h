/*
 * duty_cycle.h - keeps work whose steps cannot be interrupted to a share of the time: each step earns a rest in proportion to its length.
 *
 * It only computes. The caller reads a monotonic clock and does the waiting. One thread uses a cycle at a time.
 */
#ifndef CAIRN_BASE_DUTY_CYCLE_H
#define CAIRN_BASE_DUTY_CYCLE_H

#include "base/types.h"

struct duty_cycle {
    int percent;          /* of the time that the work may take, from 1 to 100 */
    msec_t rest_ms_max;   /* the longest rest, however long a step was */
    msec_t rest_until_ms; /* private */
};

/* Counts a step that has just ended. */
static inline void duty_cycle_charge(struct duty_cycle *d, msec_t began_ms, msec_t now_ms)
{
    msec_t rest_ms = (now_ms - began_ms) * (100 - d->percent) / d->percent;

    d->rest_until_ms = now_ms + (rest_ms < d->rest_ms_max ? rest_ms : d->rest_ms_max);
}

static inline bool duty_cycle_may_work(const struct duty_cycle *d, msec_t now_ms)
{
    return now_ms >= d->rest_until_ms;
}

#endif
