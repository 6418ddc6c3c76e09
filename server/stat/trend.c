/*
 * trend.c - a ring of rates, one for each counter and step.
 *
 * Steps are evenly spaced, so that a reader can place them in time. If the process stood still for several steps, each of them gets
 * the average rate of that time.
 */
#include "server/stat/trend.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>

#include "base/alloc.h"

static const char *const field_names[TREND_COUNTERS] = {
    [TREND_COMMANDS] = "history_commands_per_sec",
    [TREND_INPUT_BYTES] = "history_input_bytes_per_sec",
    [TREND_OUTPUT_BYTES] = "history_output_bytes_per_sec",
    [TREND_LOG_BYTES] = "history_log_bytes_per_sec",
};

struct trend {
    /* The sampling thread only */
    bool begun;
    msec_t step_began_ms, sampled_ms;
    uint64_t totals[TREND_COUNTERS]; /* at sampled_ms */

    pthread_mutex_t lock; /* guards the rest; a leaf */
    uint64_t rates[TREND_STEPS][TREND_COUNTERS];
    uint64_t steps; /* since the start */
};

struct trend *trend_new(void)
{
    struct trend *t = xcalloc(1, sizeof *t);

    pthread_mutex_init(&t->lock, NULL);
    return t;
}

void trend_free(struct trend *t)
{
    if (t == NULL)
        return;
    pthread_mutex_destroy(&t->lock);
    free(t);
}

static void add_steps(struct trend *t, msec_t steps, const uint64_t totals[TREND_COUNTERS], msec_t elapsed_ms)
{
    pthread_mutex_lock(&t->lock);
    for (msec_t step = 0; step < steps && step < TREND_STEPS; step++, t->steps++)
        for (size_t i = 0; i < TREND_COUNTERS; i++) {
            uint64_t grown = totals[i] >= t->totals[i] ? totals[i] - t->totals[i] : totals[i]; /* CONFIG RESETSTAT starts it at 0 */

            t->rates[t->steps % TREND_STEPS][i] = (grown * 1000 + (uint64_t)elapsed_ms / 2) / (uint64_t)elapsed_ms;
        }
    pthread_mutex_unlock(&t->lock);
}

void trend_sample(struct trend *t, msec_t now_ms, const uint64_t totals[TREND_COUNTERS])
{
    if (t->begun) {
        msec_t steps = (now_ms - t->step_began_ms) / TREND_STEP_MS;

        if (steps <= 0)
            return;
        add_steps(t, steps, totals, now_ms - t->sampled_ms);
        t->step_began_ms += steps * TREND_STEP_MS;
    } else {
        t->begun = true;
        t->step_began_ms = now_ms;
    }
    t->sampled_ms = now_ms;
    for (size_t i = 0; i < TREND_COUNTERS; i++)
        t->totals[i] = totals[i];
}

void trend_write(void *context, struct buf *out)
{
    struct trend *t = context;

    buf_append_format(out, "history_step_ms:%d\r\n", TREND_STEP_MS);
    pthread_mutex_lock(&t->lock);
    for (size_t i = 0; i < TREND_COUNTERS; i++) {
        uint64_t first = t->steps > TREND_STEPS ? t->steps - TREND_STEPS : 0;

        buf_append_format(out, "%s:", field_names[i]);
        for (uint64_t step = first; step < t->steps; step++)
            buf_append_format(out, "%s%" PRIu64, step > first ? " " : "", t->rates[step % TREND_STEPS][i]);
        buf_append_str(out, "\r\n");
    }
    pthread_mutex_unlock(&t->lock);
}
