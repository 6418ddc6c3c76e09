/*
 * removed.c - a rival is a master with a smaller epoch that still has the same slots, and no longer lists the removed one as a peer.
 *
 * The notes do not say when a peer was forgotten. Until the rival's first write, the removed master has all acknowledged writes anyway.
 * If it is met again and takes over, the time in between stays the rival's.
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

/* A rival that has stepped down may have heard of that master again just before. */
static bool is_rival(const struct catalog *c, const struct catalog_run *rival, const struct catalog_run *r)
{
    const struct catalog_history *a = &c->histories[rival->history], *b = &c->histories[r->history];

    if (a->owner != b->owner || a->generation.number != b->generation.number || rival->run.reached_ms <= b->started_ms)
        return false;
    if (catalog_root(c, rival->history) != catalog_root(c, r->history)) /* another shard, or one that was restored in its place */
        return false;
    return peers_knew(r, rival->notes.node) && (rival->notes.stepped_down || !peers_knew(rival, r->notes.node)) && has_kept_slots(rival, r);
}

/* Lowers *first_ms, where 0 stands for never, to the time of the run's first such write. */
static enum err find_write(const struct catalog *c, const struct catalog_run *r, struct catalog_writes which, msec_t *first_ms)
{
    msec_t written_ms = 0;
    lsn_t from;
    enum err e = catalog_position_at(c, r, which.after_ms, &from);

    if (e == OK) {
        which.from = from > which.from ? from : which.from;
        e = catalog_first_write(c, r, which, &written_ms);
    }
    if (written_ms != 0 && (*first_ms == 0 || written_ms < *first_ms))
        *first_ms = written_ms;
    return e == ERR_IO ? e : OK; /* damage spoils only the restores that need the segment */
}

/* What the rivals of one run show. */
struct absence {
    const struct catalog_run *last; /* the rival whose archive reaches furthest; NULL: there is none */
    bool was_unlisted;              /* one of them did not know the run's node */
    msec_t written_ms;              /* their first write after its promotion; 0: there is none */
};

static enum err note_rival(const struct catalog *c, const struct catalog_run *rival, const struct catalog_run *r, struct absence *a)
{
    struct catalog_writes which = {.after_ms = c->histories[r->history].started_ms};

    if (a->last == NULL || rival->run.reached_ms > a->last->run.reached_ms)
        a->last = rival;
    if (!peers_knew(rival, r->notes.node)) {
        a->was_unlisted = true;
        return find_write(c, rival, which, &a->written_ms);
    }
    if (catalog_descends(c, r->history, rival->history, &which.from) && which.from >= rival->run.reached) /* an ordinary handover */
        return OK;
    which.without_expiries = true;
    return find_write(c, rival, which, &a->written_ms);
}

/* The absence ends with the last rival's term. If that one has died instead, the shard was down until the returned master took a write. */
static enum err find_return(const struct catalog *c, const struct absence *a, struct catalog_run *r)
{
    struct catalog_writes own = {.from = c->histories[r->history].fork, .without_expiries = true};
    msec_t own_ms = 0;

    r->returned_ms = a->last->run.reached_ms + 1;
    if (a->was_unlisted && a->last->notes.stepped_down)
        return OK;
    own.after_ms = a->was_unlisted ? a->last->run.reached_ms : 0;
    TRY(find_write(c, r, own, &own_ms));
    if (own_ms != 0 && (a->was_unlisted || own_ms < r->returned_ms)) /* without proof of a removal, its own writes count */
        r->returned_ms = own_ms;
    return OK;
}

static enum err find_absence(const struct catalog *c, struct catalog_run *r)
{
    struct absence a = {.last = NULL};

    for (const struct catalog_run *rival = c->runs; rival != c->runs + c->run_count; rival++)
        if (is_rival(c, rival, r))
            TRY(note_rival(c, rival, r, &a));
    if (a.last != NULL && !peers_knew(a.last, r->notes.node) && !has_returned(c, a.last, r)) {
        r->removed_ms = a.written_ms != 0 ? a.written_ms : r->run.reached_ms + 1;
        return OK;
    }
    r->removed_ms = a.written_ms;
    return a.written_ms != 0 ? find_return(c, &a, r) : OK;
}

enum err removed_find(struct catalog *c)
{
    for (struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        TRY(find_absence(c, r));
    return OK;
}
