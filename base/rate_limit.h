/*
 * rate_limit.h - keeps work below an amount per second.
 *
 * It only computes. The caller reads a monotonic clock and does the waiting, so it can stop or keep a connection alive meanwhile.
 * One thread uses a limiter at a time. A zeroed one has no limit.
 */
#ifndef CAIRN_BASE_RATE_LIMIT_H
#define CAIRN_BASE_RATE_LIMIT_H

#include <stdint.h>

struct rate_limit {
    int64_t credit_us_max; /* how much unused time the work may make up for later; 0: all of it */
    /* Private */
    uint64_t per_second;
    double due_us; /* when the work so far has been paid for */
};

/* Sets the limit; 0 means none. A different limit applies from now on, without the debt or the credit of the earlier one. */
static inline void rate_limit_set(struct rate_limit *r, uint64_t per_second, int64_t now_us)
{
    if (per_second != r->per_second)
        r->due_us = (double)now_us;
    r->per_second = per_second;
}

/* Counts work that has just been done. */
static inline void rate_limit_charge(struct rate_limit *r, uint64_t amount, int64_t now_us)
{
    if (r->credit_us_max > 0 && r->due_us < (double)(now_us - r->credit_us_max))
        r->due_us = (double)(now_us - r->credit_us_max);
    if (r->per_second > 0)
        r->due_us += (double)amount * 1e6 / (double)r->per_second;
}

/* How long to wait before more work, or 0. */
static inline int64_t rate_limit_delay_us(const struct rate_limit *r, int64_t now_us)
{
    return r->due_us > (double)now_us ? (int64_t)(r->due_us - (double)now_us) : 0;
}

#endif
