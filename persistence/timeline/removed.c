/*
 * removed.c - a rival is a master with a smaller epoch that has gone on with the same slots after a replica's promotion.
 *
 * The notes list a master's present peers, and do not say when one was forgotten or met again. So the times are bounds:
 *
 * (1) Until the rival's first write, the removed master has all acknowledged writes anyway.
 * (2) A rival that lists it counts from its first write until it steps down or dies. No moment counts at which both have writes of their
 *     own, because nothing shows whose clients were the cluster's.
 * (3) If the rival dies, no later moment counts until the removed master is known to serve as a member.
 * (4) If each has forgotten the other, either may have been the removed one, and the rival's time does not count either.
 */
#include "persistence/timeline/removed.h"

#include "persistence/restored.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/outbid.h"
#include "persistence/timeline/peers.h"

/* ---- Rivals ---- */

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
    const struct archive_change *first = r->notes.changes.all, *kept;
    msec_t time_ms;

    if (!catalog_began_with_slots(r))
        return false;
    time_ms = first->time_ms;
    if (claim_at(r, first->first, time_ms) == NULL)
        return false;
    if (catalog_began_with_slots(rival) && time_ms < rival->notes.changes.all[0].time_ms)
        time_ms = rival->notes.changes.all[0].time_ms;
    kept = claim_at(rival, first->first, time_ms);
    return kept != NULL && kept->epoch < first->epoch;
}

static bool is_rival(const struct catalog *c, const struct catalog_run *rival, const struct catalog_run *r)
{
    const struct catalog_history *a = &c->histories[rival->history], *b = &c->histories[r->history];

    if (a->owner != b->owner || a->generation.number != b->generation.number || rival->run.reached_ms <= b->started_ms)
        return false;
    if (catalog_root(c, rival->history) != catalog_root(c, r->history)) /* another shard, or one that was restored in its place */
        return false;
    return has_kept_slots(rival, r);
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
    bool is_one_sided;              /* and the run's master still lists that one, so it is the one that was removed */
    msec_t written_ms;              /* their first write after its promotion; 0: there is none */
};

static enum err note_rival(const struct catalog *c, const struct catalog_run *rival, const struct catalog_run *r, struct absence *a)
{
    struct catalog_writes which = {.after_ms = c->histories[r->history].started_ms};

    if (a->last == NULL || rival->run.reached_ms > a->last->run.reached_ms)
        a->last = rival;
    if (!peers_knew(rival, r->notes.node)) {
        a->was_unlisted = true;
        a->is_one_sided |= peers_knew(r, rival->notes.node);
        return find_write(c, rival, which, &a->written_ms);
    }
    if (catalog_descends(c, r->history, rival->history, &which.from) && which.from >= rival->run.reached) /* an ordinary handover */
        return OK;
    which.without_expiries = true;
    return find_write(c, rival, which, &a->written_ms);
}

/* ---- The end of an absence ---- */

/* The first backup of the whole cluster after a time that has the run's data; NULL if there is none. */
static const struct catalog_backup *backup_with(const struct catalog *c, const struct catalog_run *r, msec_t after_ms)
{
    for (const struct catalog_backup *b = c->backups; b != c->backups + c->backup_count; b++)
        for (size_t i = 0; b->damage == NULL && !b->partial && b->manifest.time_ms > after_ms && i < b->manifest.count; i++)
            if (catalog_descends(c, b->histories[i], r->history, &(lsn_t){0}))
                return b;
    return NULL;
}

static bool is_in_line(const struct catalog *c, const struct catalog_run *later, const struct catalog_run *r)
{
    return (later == r || catalog_began_with_slots(later)) && catalog_descends(c, later->history, r->history, &(lsn_t){0});
}

/* Whether a run lists the other run's master, or a successor of it. That master may have been removed in the ordinary way since. */
static bool knew_line(const struct catalog *c, const struct catalog_run *witness, const struct catalog_run *r)
{
    for (const struct catalog_run *later = c->runs; later != c->runs + c->run_count; later++)
        if (is_in_line(c, later, r) && peers_knew(witness, later->notes.node))
            return true;
    return false;
}

static msec_t line_reached_ms(const struct catalog *c, const struct catalog_run *r)
{
    msec_t reached_ms = 0;

    for (const struct catalog_run *later = c->runs; later != c->runs + c->run_count; later++)
        if (later->run.reached_ms > reached_ms && is_in_line(c, later, r))
            reached_ms = later->run.reached_ms;
    return reached_ms;
}

static bool was_reset(const struct catalog *c, const struct catalog_run *r)
{
    for (const struct catalog_history *h = c->histories; h != c->histories + c->history_count; h++)
        if (h->parent == r->history && restored_is_marked_reset(h->replid))
            return true;
    return false;
}

/* Until when a run of another shard has listed the cluster's nodes; 0 for any other run. */
static msec_t witness_time(const struct catalog *c, const struct catalog_run *other, const struct catalog_run *r)
{
    const bool is_witness = c->histories[other->history].owner == c->histories[r->history].owner && other->notes.changes.count > 0 &&
                            catalog_root(c, other->history) != catalog_root(c, r->history);

    return is_witness ? peers_time(other) : 0;
}

/* Whether the latest word of the other shards is that the cluster has gone on with the rival, and without that master. */
static bool is_disowned(const struct catalog *c, const struct catalog_run *rival, const struct catalog_run *r)
{
    const struct catalog_run *latest = NULL;
    msec_t latest_ms = c->histories[r->history].started_ms;

    for (const struct catalog_run *other = c->runs; other != c->runs + c->run_count; other++) {
        const msec_t time_ms = witness_time(c, other, r);

        if (time_ms > latest_ms) {
            latest = other;
            latest_ms = time_ms;
        }
    }
    return latest != NULL && knew_line(c, latest, rival) && !knew_line(c, latest, r);
}

/* What the repository shows of a master after its last rival has died without hearing of it again. */
struct comeback {
    msec_t known_ms;   /* it had been met again by then; 0: nothing shows that */
    msec_t unknown_ms; /* the last time at which a master of another shard did not know it; 0: there is none */
};

/* The notes of the other shards tell only about their last rounds, so a backup may be the earlier proof. */
static struct comeback comeback_find(const struct catalog *c, const struct catalog_run *rival, const struct catalog_run *r)
{
    const struct catalog_backup *backup = backup_with(c, r, rival->run.reached_ms);
    struct comeback found = {.known_ms = 0};

    for (const struct catalog_run *other = c->runs; other != c->runs + c->run_count; other++) {
        const msec_t time_ms = witness_time(c, other, r);

        if (time_ms <= rival->run.reached_ms)
            continue;
        if (!knew_line(c, other, r))
            found.unknown_ms = time_ms > found.unknown_ms ? time_ms : found.unknown_ms;
        else if (found.known_ms == 0 || time_ms < found.known_ms)
            found.known_ms = time_ms;
    }
    if (backup == NULL || backup->manifest.time_ms <= found.unknown_ms ||
        (found.known_ms != 0 && found.known_ms < backup->manifest.time_ms))
        return found;
    /* The tool asks the other masters. The only shard has none, so its rival must be dead, and not merely between two rounds. */
    if (backup->manifest.count > 1 || generations_outlives(c, backup->owner, r->run.reached_ms, rival->run.reached_ms))
        found.known_ms = backup->manifest.time_ms;
    return found;
}

/* What shows that a master has gone on after the end of a rival that lists it. */
struct sequel {
    msec_t backup_ms, write_ms; /* the first of each; 0: there is none */
    bool has_outlived;
};

static enum err sequel_find(const struct catalog *c, const struct catalog_run *r, msec_t ended_ms, struct sequel *out)
{
    const struct catalog_writes own = {.from = c->histories[r->history].fork, .after_ms = ended_ms, .without_expiries = true};
    const struct catalog_backup *backup = backup_with(c, r, ended_ms);

    *out = (struct sequel){.backup_ms = backup != NULL ? backup->manifest.time_ms : 0,
                           .has_outlived = generations_outlives(c, c->histories[r->history].owner, line_reached_ms(c, r), ended_ms)};
    return find_write(c, r, own, &out->write_ms);
}

/* Rule 3. The master may have been cut off until its first write or backup. */
static void settle_death(const struct catalog *c, const struct sequel *s, msec_t ended_ms, struct catalog_run *r)
{
    r->returned_ms = s->write_ms != 0 && (s->backup_ms == 0 || s->write_ms < s->backup_ms) ? s->write_ms : s->backup_ms;
    if (r->returned_ms == 0 && line_reached_ms(c, r) > r->run.reached_ms)
        r->returned_ms = r->run.reached_ms + 1;
    if (r->contested_ms == 0) {
        r->contested_ms = ended_ms + 1;
        r->contested_until_ms = INT64_MAX;
    }
}

/* Rule 2. A rival that the master has forgotten counts only once it has ended, because a running one is the removed one. */
static enum err settle_listed(const struct catalog *c, const struct absence *a, struct catalog_run *r)
{
    const struct catalog_writes own = {.from = c->histories[r->history].fork, .without_expiries = true};
    const bool stepped_down = a->last->notes.stepped_down, is_forgotten = !peers_knew(r, a->last->notes.node);
    const msec_t ended_ms = a->last->run.reached_ms;
    struct sequel sequel = {.has_outlived = false};
    msec_t own_ms = 0;
    bool both_wrote, has_died;

    TRY(find_write(c, r, own, &own_ms));
    TRY(stepped_down ? OK : sequel_find(c, r, ended_ms, &sequel));
    both_wrote = own_ms != 0 && own_ms <= ended_ms && !a->was_unlisted;
    /* If both take writes, one that comes after the rival's last round does not show that the rival has ended. */
    has_died = sequel.has_outlived || sequel.backup_ms != 0 || (sequel.write_ms != 0 && (is_forgotten || !both_wrote));
    if (!stepped_down && ((is_forgotten && !has_died) || outbid_by_predecessor(c, r->history, INT64_MAX)))
        return OK;
    r->removed_ms = a->written_ms;
    if (both_wrote) {
        r->contested_ms = own_ms > r->removed_ms ? own_ms : r->removed_ms;
        r->contested_until_ms = was_reset(c, r) ? r->run.reached_ms : INT64_MAX;
    }
    if (stepped_down)
        r->returned_ms = ended_ms + 1;
    else if (has_died)
        settle_death(c, &sequel, ended_ms, r);
    return OK;
}

/* Rules 3 and 4. */
static void settle_unlisted(const struct catalog *c, const struct absence *a, struct catalog_run *r)
{
    const msec_t ended_ms = a->last->run.reached_ms;
    const struct comeback back = r->run.reached_ms > ended_ms ? comeback_find(c, a->last, r) : (struct comeback){.known_ms = 0};

    if (back.known_ms == 0) {
        if (a->is_one_sided || is_disowned(c, a->last, r))
            r->removed_ms = a->written_ms != 0 ? a->written_ms : r->run.reached_ms + 1;
        return;
    }
    r->removed_ms = a->written_ms != 0 ? a->written_ms : ended_ms + 1; /* the rival may have taken writes after its last round */
    r->contested_ms = a->is_one_sided ? ended_ms + 1 : r->removed_ms;
    r->contested_until_ms = INT64_MAX;
    if (back.known_ms > back.unknown_ms)
        r->returned_ms = back.known_ms < r->run.reached_ms ? back.known_ms : r->run.reached_ms;
}

static enum err find_absence(const struct catalog *c, struct catalog_run *r)
{
    struct absence a = {.last = NULL};

    for (const struct catalog_run *rival = c->runs; rival != c->runs + c->run_count; rival++)
        if (is_rival(c, rival, r))
            TRY(note_rival(c, rival, r, &a));
    if (a.last != NULL && !peers_knew(a.last, r->notes.node))
        settle_unlisted(c, &a, r);
    else if (a.written_ms != 0)
        TRY(settle_listed(c, &a, r));
    return OK;
}

enum err removed_find(struct catalog *c)
{
    for (struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        TRY(find_absence(c, r));
    return OK;
}
