/*
 * rank_build.c - builds the rank counts of sorted sets that were stored without them, in the background and in short steps.
 *
 * A query that had to walk asks for it. Each step leaves an exact tree in the memtable, so a crash loses only work.
 */
#include "engine/set/maintain/maintain_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "engine/set/slot/rank_queue.h"

#include <stdlib.h>

enum {
    STEP_ROWS = 8192,       /* a few milliseconds under the slot's lock */
    ROWS_PER_US_WAITED = 2, /* while queries walk the set, a step takes about as long as it had to wait for them */
    STEP_ROWS_MAX = 1 << 20,
};

/* Returns whether the request is finished. */
static bool step(struct set *s, const struct rank_request *r)
{
    const struct txn_options options = {
        .now_ms = clock_ms(CLOCK_REALTIME), .db = r->db, .may_wait = true, .keep_expired = true, .skips_long = true};
    slot_t slot = hash_slot(buf_slice(&r->key));
    int64_t began_us = clock_us(CLOCK_MONOTONIC), rows;
    bool done = true;
    enum err e = txn_begin(s->maintenance->keeper_txn, &slot, 1, &options);

    if (e != OK) { /* a long command has the slot */
        clock_nap_ms(1);
        return false;
    }
    rows = STEP_ROWS + (clock_us(CLOCK_MONOTONIC) - began_us) * ROWS_PER_US_WAITED;
    e = txn_build_ranks(s->maintenance->keeper_txn, buf_slice(&r->key), rows < STEP_ROWS_MAX ? (uint64_t)rows : STEP_ROWS_MAX, &done);
    txn_end(s->maintenance->keeper_txn);
    if (e != OK && e != ERR_NOT_FOUND)
        log_event(LOG_WARNING, "rank_counts_not_built slot=%u error=\"%s\"", slot, err_text());
    else if (e == OK && done)
        log_event(LOG_VERBOSE, "rank_counts_built db=%u slot=%u", r->db, slot);
    return done || e != OK;
}

void rank_build_cycle(struct set *s, int64_t until_us)
{
    const struct rank_request *first;

    while ((first = rank_queue_first(s->rank_queue)) != NULL && !s->stopping && clock_us(CLOCK_MONOTONIC) < until_us)
        if (step(s, first))
            rank_queue_remove_first(s->rank_queue);
}
