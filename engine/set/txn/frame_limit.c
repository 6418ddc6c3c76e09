/*
 * frame_limit.c - compares what a command is going to log with the room that is left in its transaction's frame.
 */
#include "engine/set/txn/frame_limit.h"

#include "engine/set/txn/txn_priv.h"

#include <inttypes.h>

#define ESTIMATE_MAX (UINT64_C(1) << 48)

static uint64_t limit_of(const struct txn *t)
{
    uint64_t lowered = atomic_load_explicit(&txns_of(t->set)->frame_bytes_max, memory_order_relaxed);

    return lowered != 0 ? lowered : FRAME_LIMIT_BYTES;
}

uint64_t txn_frame_room(const struct txn *t)
{
    uint64_t limit = limit_of(t);

    if (t->options.replay)
        return UINT64_MAX;
    return t->effects.text.size < limit ? limit - t->effects.text.size : 0;
}

uint64_t frame_limit_effects(uint64_t count, uint64_t name_bytes)
{
    uint64_t bytes;

    return __builtin_mul_overflow(count, name_bytes + FRAME_LIMIT_EFFECT_BYTES, &bytes) || bytes > ESTIMATE_MAX ? ESTIMATE_MAX : bytes;
}

/* No file can be ingested under the range deletion of a FLUSHDB, so nothing is written early (early.c) in that database. */
static bool has_flushed_selected(const struct txn *t)
{
    return t->replacements.deleted_range && t->space != NULL && t->space->deleted_range;
}

enum err txn_frame_check(struct txn *t, uint64_t bytes)
{
    if (has_flushed_selected(t) && !txn_is_replay(t) && t->memory.held_bytes + bytes > t->memory.passing_bytes_max)
        return err_set(ERR_INVALID, "OOM after a flush, the results of a transaction must fit into %" PRIu64 " MB of memory. Split it up",
                       t->memory.passing_bytes_max >> 20);
    if (bytes <= txn_frame_room(t))
        return OK;
    t->effects.frame_refused = true;
    return err_set(ERR_INVALID, "the changes would take about %" PRIu64 " MB in the log, and one transaction may write %" PRIu64 " MB",
                   (t->effects.text.size + bytes) >> 20, limit_of(t) >> 20);
}

bool txn_take_frame_refusal(struct txn *t)
{
    bool refused = t->effects.frame_refused;

    t->effects.frame_refused = false;
    return refused;
}

void set_frame_limit(struct set *s, uint64_t bytes)
{
    atomic_store(&txns_of(s)->frame_bytes_max, bytes < FRAME_LIMIT_BYTES ? bytes : 0);
}
