/*
 * outbid.c - compares the epochs that a master and its successors had noted by a time. Epochs of different regions say nothing.
 */
#include "persistence/timeline/outbid.h"

#include "persistence/timeline/generations.h"

/* Of the changes after one time and until another; 0 if there are none. */
static uint64_t highest_epoch(const struct catalog_run *r, msec_t after_ms, msec_t until_ms)
{
    uint64_t epoch = 0;

    for (size_t i = 0; i < r->notes.changes.count && r->notes.changes.all[i].time_ms <= until_ms; i++)
        if (r->notes.changes.all[i].time_ms > after_ms && r->notes.changes.all[i].epoch > epoch)
            epoch = r->notes.changes.all[i].epoch;
    return epoch;
}

/* A master that has never heard of its successor's epoch takes the same one. As in claims.c, the longer archive wins then. */
static bool beats(const struct catalog_run *former, uint64_t bid, const struct catalog_run *r, msec_t time_ms)
{
    const uint64_t taken = highest_epoch(r, 0, time_ms);

    return bid != taken ? bid > taken : former->run.reached_ms > r->run.reached_ms;
}

bool outbid_by_predecessor(const struct catalog *c, size_t successor, msec_t time_ms)
{
    const struct catalog_history *h = &c->histories[successor];
    const struct catalog_run *former = h->parent != CATALOG_NONE ? c->histories[h->parent].last_run : NULL;
    const uint64_t bid = former != NULL ? highest_epoch(former, h->started_ms, time_ms) : 0;

    if (bid == 0 || h->last_run == NULL || highest_epoch(h->last_run, 0, time_ms) == 0)
        return false;
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (catalog_descends(c, r->history, successor, &(lsn_t){0}) &&
            (!beats(former, bid, r, time_ms) || generations_differ(&c->histories[h->parent], &c->histories[r->history])))
            return false;
    return true;
}
