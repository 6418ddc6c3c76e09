/*
 * stall.c - see stall.h.
 */
#include "server/watchdog/stall.h"

#include "cluster/model/health.h"

enum {
    SLOW_PART = 2,  /* of the patience: a longer operation keeps a stall from ending */
    PROOF_PART = 4, /* likewise: a longer one is no proof */
    ROOM_PART = 4,  /* of the reserve: a proof needs so much free space beyond it */
};

static const struct {
    enum health_cause cause;
    bool blocks_replies;
} effects[PROGRESS_KINDS] = {
    [PROGRESS_LOG_WRITE] = {HEALTH_LOG_STALLED, true},      [PROGRESS_LOG_SYNC] = {HEALTH_LOG_STALLED, true},
    [PROGRESS_LOG_READ] = {HEALTH_LOG_STALLED, false},      [PROGRESS_LOG_METADATA] = {HEALTH_LOG_STALLED, true},
    [PROGRESS_STORE_WRITE] = {HEALTH_STORE_STALLED, false}, [PROGRESS_STORE_SYNC] = {HEALTH_STORE_STALLED, false},
    [PROGRESS_STORE_READ] = {HEALTH_STORE_STALLED, false},  [PROGRESS_STORE_METADATA] = {HEALTH_STORE_STALLED, false},
    [PROGRESS_NODES_CONF] = {HEALTH_LOG_STALLED, true},     [PROGRESS_EVENT_LOOP] = {HEALTH_WORKERS_STALLED, true},
};

static void judge_waits(struct stall *s, const struct stall_sample *sample)
{
    s->wait_ms = 0;
    for (enum progress_kind kind = 0; kind < PROGRESS_KINDS; kind++) {
        if (sample->waits_ms[kind] >= sample->patience_ms)
            s->kinds |= 1U << kind;
        if (sample->waits_ms[kind] > s->wait_ms) {
            s->wait_ms = sample->waits_ms[kind];
            s->waiting = kind;
        }
    }
    if (s->wait_ms > sample->patience_ms / SLOW_PART)
        s->slow_ms = sample->now_ms;
}

static void judge_probe(struct stall *s, const struct stall_sample *sample)
{
    const struct probe_result *probe = &sample->probe;
    const msec_t slowest_ms = probe->slowest_ms > s->wait_ms ? probe->slowest_ms : s->wait_ms;
    const bool has_room = probe->free_bytes >= sample->reserve_bytes + sample->reserve_bytes / ROOM_PART;

    if (probe->failed != 0) {
        if (s->failing_ms == 0)
            s->failing_ms = probe->began_ms;
        if (probe->began_ms - s->failing_ms >= sample->patience_ms)
            s->kinds |= probe->failed;
        return;
    }
    s->failing_ms = 0;
    /* The pause gives the next slow operation the time to show. */
    if (probe->began_ms - s->slow_ms > sample->patience_ms && slowest_ms <= sample->patience_ms / SLOW_PART)
        s->kinds = 0;
    if (s->kinds == 0 && probe->is_complete && has_room && probe->began_ms > s->slow_ms && slowest_ms <= sample->patience_ms / PROOF_PART)
        s->proof_ms = probe->began_ms;
}

void stall_judge(struct stall *s, const struct stall_sample *sample)
{
    if (sample->patience_ms == 0) {
        *s = (struct stall){0};
        return;
    }
    judge_waits(s, sample);
    judge_probe(s, sample);
}

unsigned stall_causes(const struct stall *s)
{
    unsigned causes = 0;

    for (enum progress_kind kind = 0; kind < PROGRESS_KINDS; kind++)
        if ((s->kinds >> kind & 1) != 0)
            causes |= effects[kind].cause;
    return causes;
}

bool stall_blocks_replies(const struct stall *s)
{
    for (enum progress_kind kind = 0; kind < PROGRESS_KINDS; kind++)
        if ((s->kinds >> kind & 1) != 0 && effects[kind].blocks_replies)
            return true;
    return false;
}
