/*
 * claim_log.c - see claim_log.h.
 */
#include "server/cluster/claim_log.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "server/cluster/cluster_service_priv.h"
#include "server/cluster/slot_ranges.h"
#include "server/node/commit_gate.h"
#include "server/node/node.h"
#include "server/replication/state/repl_slot_marks.h"

/* False if it must be tried again. */
static bool announce(struct cluster_service *s, const char *prefix, const uint8_t slots[SLOTS / 8])
{
    struct buf message = {0};
    bool is_done;

    if (s->repl == NULL || commit_gate_is_on(node_commit_gate(s->node)))
        return true;
    buf_append_str(&message, prefix);
    slot_ranges_print(slots, ',', &message);
    is_done = repl_tell_change(s->repl, buf_slice(&message));
    buf_free(&message);
    return is_done;
}

static void review_losses(struct cluster_service *s, const uint8_t own[SLOTS / 8])
{
    struct claim_log *log = &s->claim_log;
    uint8_t lost[SLOTS / 8], any = 0;

    if (memcmp(own, log->held, sizeof lost) == 0)
        return;
    for (size_t i = 0; i < sizeof lost; i++) {
        lost[i] = (uint8_t)(log->held[i] & ~own[i]);
        any |= lost[i];
        log->held[i] |= own[i];
        log->claimed[i] &= own[i];
    }
    log->has_changed = true;
    if (any == 0 || announce(s, REPL_CHANGE_DROPPING, lost))
        memcpy(log->held, own, sizeof lost);
}

static void review_gains(struct cluster_service *s, const uint8_t own[SLOTS / 8], uint64_t epoch)
{
    struct claim_log *log = &s->claim_log;
    char prefix[sizeof REPL_CHANGE_CLAIMING "18446744073709551615 "];
    uint8_t gained[SLOTS / 8], any = 0;

    if (epoch == log->epoch && !log->has_changed)
        return;
    for (size_t i = 0; i < sizeof gained; i++) {
        gained[i] = (uint8_t)(own[i] & ~log->claimed[i]);
        any |= gained[i];
    }
    snprintf(prefix, sizeof prefix, REPL_CHANGE_CLAIMING "%" PRIu64 " ", epoch);
    if ((any != 0 || epoch != log->epoch) && !announce(s, prefix, gained))
        return;
    memcpy(log->claimed, own, sizeof gained);
    log->epoch = epoch;
    log->has_changed = false;
}

/* A replica connects only after the bus has shown it its master, so it knows the claim that the master had until then. */
void claim_log_review(struct cluster_service *s)
{
    struct claim_log *log = &s->claim_log;
    const struct cluster_claim claim = cluster_own_claim(s->core);
    const uint8_t *own = claim.slots;

    if (own == NULL) {
        log->is_master = false;
        return;
    }
    if (!log->is_master)
        memcpy(log->held, own, sizeof log->held);
    review_losses(s, own);
    if (!log->is_master || (!claim.has_replicas && (log->has_changed || log->epoch != claim.epoch))) {
        memcpy(log->claimed, own, sizeof log->claimed);
        log->epoch = claim.epoch;
        log->has_changed = false;
    }
    log->is_master = true;
    if (!claim.is_open)
        review_gains(s, own, claim.epoch);
}

bool claim_log_announce_drop(void *service, slot_t first, slot_t last)
{
    uint8_t slots[SLOTS / 8] = {0};

    for (unsigned slot = first; slot <= last; slot++)
        slots[slot / 8] |= (uint8_t)(1U << slot % 8);
    return announce(service, REPL_CHANGE_DROPPING, slots);
}
