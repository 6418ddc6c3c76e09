/*
 * removed.c - a rival is a master with a smaller epoch that still has the same slots, and no longer lists the removed one as a peer.
 *
 * The notes do not say when a peer was forgotten. Until the rival's first write, the removed master has all acknowledged writes anyway.
 */
#include "persistence/timeline/removed.h"

#include "persistence/timeline/peers.h"

/* The change by which a run owns a slot at a time; NULL if it does not. */
static const struct archive_change *claim_at(const struct catalog_run *r, unsigned slot, msec_t time_ms)
{
    for (size_t i = r->notes.changes.count; i-- > 0;) {
        const struct archive_change *change = &r->notes.changes.all[i];

        if (change->first <= slot && slot <= change->last && change->time_ms <= time_ms)
            return change->state == ARCHIVE_SLOT_OWNED ? change : NULL;
    }
    return NULL;
}

/* A promoted replica takes all slots of its master, so the first one stands for them. The rival may have begun a new run since. */
static bool has_kept_slots(const struct catalog_run *rival, const struct catalog_run *r)
{
    const struct archive_change *first = &r->notes.changes.all[0], *kept;
    msec_t time_ms = first->time_ms;

    if (!catalog_began_with_slots(r) || claim_at(r, first->first, INT64_MAX) == NULL)
        return false;
    if (catalog_began_with_slots(rival) && time_ms < rival->notes.changes.all[0].time_ms)
        time_ms = rival->notes.changes.all[0].time_ms;
    kept = claim_at(rival, first->first, time_ms);
    return kept != NULL && kept->epoch < first->epoch;
}

/* Whether the master has been met again: it has outlived the rival, and all masters of other shards that have done so too know it. */
static bool has_returned(const struct catalog *c, const struct catalog_run *rival, const struct catalog_run *r)
{
    bool is_known = false;

    for (const struct catalog_run *other = c->runs; other != c->runs + c->run_count && r->run.reached_ms > rival->run.reached_ms; other++) {
        if (c->histories[other->history].owner != c->histories[r->history].owner || other->notes.changes.count == 0 ||
            catalog_root(c, other->history) == catalog_root(c, r->history) || other->run.reached_ms <= rival->run.reached_ms)
            continue;
        if (catalog_is_end(c, other->history) && !peers_knew(other, r->notes.node))
            return false;
        is_known |= peers_knew(other, r->notes.node);
    }
    return is_known;
}

static bool is_rival(const struct catalog *c, const struct catalog_run *rival, const struct catalog_run *r)
{
    const struct catalog_history *a = &c->histories[rival->history], *b = &c->histories[r->history];

    if (a->owner != b->owner || a->generation.number != b->generation.number || rival->run.reached_ms <= b->started_ms)
        return false;
    if (catalog_root(c, rival->history) != catalog_root(c, r->history)) /* another shard, or one that was restored in its place */
        return false;
    return peers_knew(r, rival->notes.node) && !peers_knew(rival, r->notes.node) && has_kept_slots(rival, r) && !has_returned(c, rival, r);
}

static enum err note_rival(const struct catalog *c, const struct catalog_run *rival, struct catalog_run *r)
{
    const msec_t promoted_ms = c->histories[r->history].started_ms;
    msec_t written_ms = 0;
    lsn_t from;
    enum err e = catalog_position_at(c, rival, promoted_ms, &from);

    if (e == OK)
        e = catalog_first_write(c, rival, (struct catalog_writes){.from = from, .after_ms = promoted_ms}, &written_ms);
    if (written_ms == 0)
        written_ms = r->run.reached_ms + 1;
    if (r->removed_ms == 0 || written_ms < r->removed_ms)
        r->removed_ms = written_ms;
    return e == ERR_IO ? e : OK; /* damage spoils only the restores that need the segment */
}

enum err removed_find(struct catalog *c)
{
    for (struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        for (const struct catalog_run *rival = c->runs; rival != c->runs + c->run_count; rival++)
            if (is_rival(c, rival, r))
                TRY(note_rival(c, rival, r));
    return OK;
}
