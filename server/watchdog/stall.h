/*
 * stall.h - the rules by which waits and probes become stalls and proofs of health. There is no I/O and no clock here.
 *
 * (1) A stall begins when one operation has waited for the patience, or when probes have failed for that long.
 * (2) It ends only when a later probe is fast and nothing else is slow, so a disk that stutters does not flicker.
 * (3) A proof needs more than the absence of a stall. A node that is about to fall ill like its master must not replace it.
 */
#ifndef CAIRN_SERVER_WATCHDOG_STALL_H
#define CAIRN_SERVER_WATCHDOG_STALL_H

#include "base/progress.h"
#include "server/watchdog/probe.h"

struct stall_sample {
    msec_t now_ms;
    msec_t patience_ms;     /* 0: nothing counts as a stall or as a proof */
    uint64_t reserve_bytes; /* disk-free-min */
    msec_t waits_ms[PROGRESS_KINDS];
    struct probe_result probe; /* the newest one that has ended */
};

/* It starts zeroed. */
struct stall {
    unsigned kinds;             /* a bit for each enum progress_kind that is stalled */
    msec_t wait_ms;             /* the longest wait of the last sample, */
    enum progress_kind waiting; /* and its kind */
    msec_t proof_ms;            /* when the newest proof began; 0: there is none */
    msec_t slow_ms;             /* when something was last seen to be slow */
    msec_t failing_ms;          /* when the first of the failed probes in a row began; 0: the last one did not fail */
};

void stall_judge(struct stall *s, const struct stall_sample *sample);

/* Bits of enum health_cause. */
unsigned stall_causes(const struct stall *s);

/* Whether even a command without data, or a redirection, may get no reply. */
bool stall_blocks_replies(const struct stall *s);

#endif
