/*
 * replacement.c - compares the ends of the archive with the cluster's present masters. archiver_replica.c does this for a replica.
 */
#include "server/snapshot/replacement.h"

#include "base/clock.h"
#include "base/log.h"

/* SLOTS: the run ends without any. */
static unsigned first_slot_at_end(const struct catalog_run *r)
{
    uint8_t states[SLOTS];
    unsigned slot = 0;

    archive_changes_end(&r->notes.changes, states);
    while (slot < SLOTS && states[slot] != ARCHIVE_SLOT_OWNED && states[slot] != ARCHIVE_SLOT_MIGRATING)
        slot++;
    return slot;
}

static bool has_archived_since(const struct catalog *c, const char *node, msec_t time_ms)
{
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (r->run.reached_ms > time_ms && strcmp(r->notes.node, node) == 0)
            return true;
    return false;
}

static bool needs_record(struct slot_record *record, const struct catalog *c, const struct catalog_run *r)
{
    const struct catalog_history *h = &c->histories[r->history];
    char successor[ARCHIVE_NODE_ID_BYTES + 1];
    unsigned slot;

    if (h->last_run != r || r->replaced || r->notes.stepped_down || !catalog_ends_in_service(h) || !catalog_is_end(c, r->history))
        return false;
    slot = first_slot_at_end(r);
    return slot < SLOTS && slot_record_successor(record, r->notes.node, (slot_t)slot, successor) &&
           !has_archived_since(c, successor, r->run.reached_ms);
}

enum err replacement_record_others(struct slot_record *record, struct catalog *c, const char *replid)
{
    const size_t own = catalog_history_find(c, replid);

    if (own == CATALOG_NONE || c->log_damage != NULL || c->histories[own].superseded_ms != 0)
        return OK;
    if (clock_steady_ms() - slot_record_masters_changed_ms(record) < CATALOG_SUCCESSOR_MS || slot_record_in_doubt(record, &(msec_t){0}))
        return OK;
    for (struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++) {
        if (c->histories[r->history].owner != c->histories[own].owner || !needs_record(record, c, r))
            continue;
        log_event(LOG_WARNING, "archive_not_restorable reason=\"the successor of node %s has not archived here\"", r->notes.node);
        TRY(archive_save_replacement(c->vfs, c->log_dir, &r->run));
        r->replaced = true;
    }
    return OK;
}
