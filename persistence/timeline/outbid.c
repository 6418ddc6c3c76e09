/*
 * outbid.c - compares the epochs that a master and its successors had noted by a time. Epochs of different regions say nothing.
 */
#include "persistence/timeline/outbid.h"

#include "persistence/timeline/generations.h"

static uint64_t highest_epoch(const struct catalog_run *r, msec_t time_ms)
{
    uint64_t epoch = 0;

    for (size_t i = 0; r != NULL && i < r->notes.changes.count && r->notes.changes.all[i].time_ms <= time_ms; i++)
        epoch = r->notes.changes.all[i].epoch > epoch ? r->notes.changes.all[i].epoch : epoch;
    return epoch;
}

bool outbid_by_predecessor(const struct catalog *c, size_t successor, msec_t time_ms)
{
    const struct catalog_history *h = &c->histories[successor];
    const uint64_t taken = highest_epoch(h->last_run, time_ms);
    uint64_t bid;

    if (taken == 0 || h->parent == CATALOG_NONE || (bid = highest_epoch(c->histories[h->parent].last_run, time_ms)) <= taken)
        return false;
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (catalog_descends(c, r->history, successor, &(lsn_t){0}) &&
            (highest_epoch(r, time_ms) >= bid || generations_differ(&c->histories[h->parent], &c->histories[r->history])))
            return false;
    return c->histories[h->parent].last_run->run.reached_ms > h->started_ms;
}
