/*
 * replay_cost.c - measures the work of writes, and weighs it against the cost of a pass.
 *
 * The work is measured rather than estimated by each type, so that no command can be forgotten.
 */
#include "engine/set/writer/replay_cost.h"

#include "base/clock.h"
#include "engine/set/writer/writer_priv.h"

enum {
    LOOK_MS = 1000,
    NS_PER_LOG_BYTE = 20,     /* ordinary commands take less, and are left to the limit of the log's size */
    LIMIT_NS_MIN = 250000000, /* and at least 1 ns for each byte that the log may have */
    LIMIT_FACTOR_MAX = 40,
    CALM_NS_PER_MS = 20000,         /* a node is calm while writes take less */
    CALM_NS_PER_CHANGED_BYTE = 10,  /* about what a pass and its compaction cost */
    BUSY_NS_PER_CHANGED_BYTE = 100, /* so that passes remain a small part of the work */
};

void set_sample_work(struct set *s, uint64_t elapsed_ns, bool is_write)
{
    static thread_local int64_t sampled_us;
    int64_t now_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
    uint64_t used_ns = (uint64_t)(now_us - sampled_us) * 1000;

    sampled_us = now_us;
    if (is_write)
        atomic_fetch_add_explicit(&drain_of(s)->work_ns, used_ns < elapsed_ns ? used_ns : elapsed_ns, memory_order_relaxed);
}

bool replay_limit_is_reached(struct replay_limit *limit, struct replay_cost cost, msec_t now_ms)
{
    uint64_t least_ns = limit->log_bytes_max > LIMIT_NS_MIN ? limit->log_bytes_max : LIMIT_NS_MIN, limit_ns;
    msec_t elapsed_ms = now_ms - limit->looked_ms;
    bool is_calm;

    if (elapsed_ms < LOOK_MS)
        return false;
    is_calm = cost.work_ns >= limit->seen_ns && (cost.work_ns - limit->seen_ns) / CALM_NS_PER_MS < (uint64_t)elapsed_ms;
    limit->looked_ms = now_ms;
    limit->seen_ns = cost.work_ns;
    limit_ns =
        is_calm ? least_ns + cost.changed_bytes * CALM_NS_PER_CHANGED_BYTE : 2 * least_ns + cost.changed_bytes * BUSY_NS_PER_CHANGED_BYTE;
    if (limit_ns / LIMIT_FACTOR_MAX > least_ns)
        limit_ns = LIMIT_FACTOR_MAX * least_ns;
    return cost.log_bytes > 0 && cost.work_ns > limit_ns + cost.log_bytes * NS_PER_LOG_BYTE;
}
