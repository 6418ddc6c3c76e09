/*
 * apply_progress.c - see apply_progress.h.
 */
#include "server/replication/replica/apply_progress.h"

enum {
    /* Any one of these rates is progress. A thread that only polls for a lock or for the disk stays below them. */
    RECEIVED_BYTES_PER_S_MIN = 256 << 10,
    COMMANDS_PER_S_MIN = 200,
    CPU_US_PER_S_MIN = 80000,

    WAIT_PER_WORK = 2,
    SLOW_DISK_BYTES_PER_MS = 20000, /* received bytes also earn the time that such a disk needs to sync them */
};

static bool has_worked(const struct apply_sample *from, const struct apply_sample *to)
{
    const msec_t elapsed_ms = to->now_ms - from->now_ms;

    return (int64_t)(to->received_bytes - from->received_bytes) * 1000 > RECEIVED_BYTES_PER_S_MIN * elapsed_ms ||
           (int64_t)(to->commands - from->commands) * 1000 > COMMANDS_PER_S_MIN * elapsed_ms ||
           (to->cpu_us - from->cpu_us) * 1000 > CPU_US_PER_S_MIN * elapsed_ms;
}

msec_t apply_progress_take(struct apply_progress *p, const struct apply_sample *sample)
{
    const struct apply_sample last = p->last;
    msec_t busy_ms = sample->now_ms - last.now_ms;

    p->last = *sample;
    if (sample->is_idle) {
        p->credit_ms = 0;
        return 0;
    }
    if (sample->log_end == last.log_end && has_worked(&last, sample)) {
        p->credit_ms += WAIT_PER_WORK * busy_ms + (msec_t)((sample->received_bytes - last.received_bytes) / SLOW_DISK_BYTES_PER_MS);
        p->credit_ms = p->credit_ms < APPLY_CREDIT_MAX_MS ? p->credit_ms : APPLY_CREDIT_MAX_MS;
        return busy_ms;
    }
    busy_ms = busy_ms < p->credit_ms ? busy_ms : p->credit_ms;
    p->credit_ms -= busy_ms;
    return busy_ms;
}
