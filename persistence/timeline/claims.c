/*
 * claims.c - every run claims the slots that its notes give it at the moment, and the strongest claim of each slot wins.
 *
 * (1) As in the cluster itself, the higher configuration epoch wins. So the keys that an old owner still has never count.
 * (2) The claim of a run that ended before the moment stands, because that master may have taken writes afterwards. Unless another claim
 *     beats it, the moment cannot be restored. The backup's nodes claim their slots in the same way, with the lowest epoch.
 * (3) A promoted replica archives what its master had not. It stands in for the master between the end of that archive and its own
 *     promotion, for the slots that are in the same state at both ends and have not moved in between, as far as it had
 *     received the log (takeover.h).
 * (4) When another region becomes active, the runs of the former one end, and their claims lose against all later ones, whatever their
 *     epochs are (generations.h).
 * (5) So do the claims of a master that has been removed from the cluster (removed.h).
 * (6) A master that goes on archiving after its successor has been backed up claims nothing, even if that successor archives no more.
 * (7) Without a moment, a claim does not stand if another master has had the slot after its archive ends, even if that one has given the
 *     slot away again, or is not yet known to belong to the cluster (rivals.h).
 */
#include "persistence/timeline/claims.h"

#include "base/alloc.h"
#include "base/timestamp.h"
#include "persistence/restored.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/rivals.h"
#include "persistence/timeline/takeover.h"
#include "persistence/timeline/way.h"

#include <stdlib.h>

struct cursor {
    size_t next;    /* changes before this one have been applied */
    uint32_t *last; /* by slot: 1 + the index of its last change; NULL: none was applied */
    uint64_t epoch; /* the last one that the master has taken without a change of its slots */
};

struct claim {
    const struct catalog_run *run; /* NULL: of the backup */
    size_t history;                /* CATALOG_NONE: nobody claims the slot */
    msec_t since_ms, until_ms;
    uint64_t epoch;
    uint8_t state;
    bool inherited;               /* the run began with it, so it may be outdated whatever since_ms says */
    bool restored;                /* its history began with a restore */
    bool unsure;                  /* the state changed at an unknown time around the moment */
    bool overtaken, has_newcomer; /* rule 7 */
    /* Why no successor stands in for it */
    bool has_left; /* the slot was elsewhere at some time after until_ms */
    bool cut_off;  /* the successor may lack writes */
};

struct claims {
    const struct catalog *catalog;
    size_t owner;
    struct cursor *cursors; /* by run */
    msec_t time_ms;
    struct claim best[SLOTS];
    bool importer_ended[SLOTS]; /* a run that was importing the slot has not reached the moment yet */
    uint8_t importers[SLOTS];   /* how many result.importers has; one more than fit: too many */
    struct slot_owners result;
    struct lacks *lacks;
};

struct claims *claims_new(const struct catalog *c, size_t owner)
{
    struct claims *all = xcalloc(1, sizeof *all);

    all->catalog = c;
    all->owner = owner;
    all->cursors = xcalloc(c->run_count + 1, sizeof *all->cursors);
    return all;
}

static void cursor_reset(struct cursor *at)
{
    free(at->last);
    *at = (struct cursor){.next = 0};
}

void claims_free(struct claims *c)
{
    for (size_t i = 0; i < c->catalog->run_count; i++)
        cursor_reset(&c->cursors[i]);
    free(c->cursors);
    free(c);
}

/* Such a line does not show that anybody has given the slot to the master, which may have been replaced long ago. */
static bool raises_only_epoch(const struct archive_change *before, const struct archive_change *change)
{
    return before != NULL && before->state == ARCHIVE_SLOT_OWNED && change->state == ARCHIVE_SLOT_OWNED && change->epoch > before->epoch &&
           change->from_ms == change->time_ms;
}

/* The last change of a slot so far; NULL: there is none. */
static const struct archive_change *cursor_last(const struct cursor *at, const struct archive_changes *changes, unsigned slot)
{
    return at->last != NULL && at->last[slot] > 0 ? &changes->all[at->last[slot] - 1] : NULL;
}

static uint64_t cursor_epoch(const struct cursor *at, const struct archive_change *last)
{
    return last->epoch > at->epoch ? last->epoch : at->epoch;
}

static void cursor_step(struct cursor *at, const struct archive_changes *changes)
{
    const struct archive_change *change = &changes->all[at->next++];

    if (at->last == NULL)
        at->last = xcalloc(SLOTS, sizeof *at->last);
    for (unsigned slot = change->first; slot <= change->last; slot++)
        if (raises_only_epoch(cursor_last(at, changes, slot), change))
            at->epoch = change->epoch;
        else
            at->last[slot] = (uint32_t)at->next;
}

static void cursor_move(struct cursor *at, const struct archive_changes *changes, msec_t time_ms)
{
    while (at->next < changes->count && changes->all[at->next].time_ms <= time_ms)
        cursor_step(at, changes);
}

/* ---- Claims ---- */

static bool reaches(const struct claims *c, msec_t until_ms)
{
    return until_ms >= c->time_ms;
}

/* The last time, up to the moment, at which the region of a run was the active one. */
static msec_t active_until(const struct claims *c, const struct catalog_run *r)
{
    const struct catalog_history *h = &c->catalog->histories[r->history];

    return generations_superseded(h, c->time_ms) ? h->superseded_ms - 1 : c->time_ms;
}

static bool is_superseded(const struct claims *c, const struct catalog_run *r)
{
    return active_until(c, r) < c->time_ms;
}

/* As after CLUSTER ADDSLOTS for a lost master, or the restore of its shard. Neither raises an epoch. */
static bool succeeds(const struct claims *c, const struct claim *later, const struct claim *ended)
{
    bool is_deliberate = !later->inherited || later->restored;

    return !reaches(c, ended->until_ms) && later->since_ms > ended->until_ms && later->history != ended->history &&
           (c->time_ms == INT64_MAX ? is_deliberate : reaches(c, later->until_ms));
}

static bool is_removed(const struct claims *c, const struct catalog_run *r)
{
    return catalog_is_removed_at(r, c->time_ms);
}

static bool beats(const struct claims *c, const struct claim *a, const struct claim *b)
{
    if (b->history == CATALOG_NONE || b->run == NULL)
        return true;
    if (active_until(c, a->run) != active_until(c, b->run))
        return active_until(c, a->run) > active_until(c, b->run);
    if (is_removed(c, a->run) != is_removed(c, b->run))
        return is_removed(c, b->run);
    if (succeeds(c, a, b))
        return true;
    if (succeeds(c, b, a))
        return false;
    return a->epoch != b->epoch ? a->epoch > b->epoch : a->until_ms > b->until_ms;
}

static void backup_claims(struct claims *c, const struct catalog_backup *b)
{
    memset(c->importer_ended, 0, sizeof c->importer_ended);
    memset(c->importers, 0, sizeof c->importers);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        c->best[slot].history = CATALOG_NONE;
    for (size_t i = 0; i < b->manifest.count; i++) {
        bool owned[SLOTS];

        manifest_slots(&b->manifest.nodes[i], owned);
        for (unsigned slot = 0; slot < SLOTS; slot++)
            if (owned[slot])
                c->best[slot] = (struct claim){.history = b->histories[i], .until_ms = b->manifest.time_ms, .state = ARCHIVE_SLOT_OWNED};
    }
}

/* Runs come in the order of their age, so a promoted replica takes the place of its master. */
static void importer_add(struct claims *c, unsigned slot, size_t history)
{
    uint8_t i = 0;
    lsn_t end;

    while (i < c->importers[slot] && i < SLOT_IMPORTERS_MAX && !catalog_descends(c->catalog, history, c->result.importers[i][slot], &end))
        i++;
    if (i < SLOT_IMPORTERS_MAX)
        c->result.importers[i][slot] = history;
    if (i == c->importers[slot])
        c->importers[slot]++;
}

static bool has_imported(const struct catalog_run *r)
{
    for (size_t i = 0; i < r->notes.changes.count; i++)
        if (r->notes.changes.all[i].state == ARCHIVE_SLOT_IMPORTING)
            return true;
    return false;
}

/* A successor that knows of an import claims the slot itself. If it does not, no later round will close the gap. */
static bool may_archive_more(const struct claims *c, const struct catalog_run *r)
{
    for (const struct catalog_run *next = c->catalog->runs; next < c->catalog->runs + c->catalog->run_count; next++)
        if (next->history != r->history && catalog_began_with_slots(next) && next->notes.changes.all[0].time_ms <= c->time_ms &&
            reaches(c, next->run.reached_ms) && c->catalog->histories[next->history].owner == c->catalog->histories[r->history].owner &&
            catalog_descends(c->catalog, next->history, r->history, &(lsn_t){0}))
            return false;
    return true;
}

static void run_claims(struct claims *c, const struct catalog_run *r, const struct cursor *at)
{
    const struct archive_changes *changes = &r->notes.changes;
    bool alive = reaches(c, r->run.reached_ms) || c->time_ms == INT64_MAX, restored = restored_is_marked(r->run.replid), is_awaited;
    msec_t until_ms = r->run.reached_ms;

    if (is_superseded(c, r)) {
        alive = false;
        until_ms = until_ms < active_until(c, r) ? until_ms : active_until(c, r);
    }
    is_awaited = !alive && has_imported(r) && may_archive_more(c, r);
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        const struct archive_change *last = cursor_last(at, changes, slot);
        struct claim claim = {.run = r, .history = r->history, .until_ms = until_ms, .restored = restored};

        if (last == NULL || last->state == ARCHIVE_SLOT_NONE)
            continue;
        if (last->state == ARCHIVE_SLOT_IMPORTING) {
            if (alive)
                importer_add(c, slot, r->history);
            else if (is_awaited)
                c->importer_ended[slot] = true;
            continue;
        }
        if (catalog_is_contested_at(r, c->time_ms))
            lack_add(c->lacks, slot, LACK_GAP, LACK_CONTEST_TEXT);
        claim.since_ms = last->time_ms;
        claim.inherited = last->time_ms == changes->all[0].time_ms && catalog_began_with_slots(r);
        claim.epoch = cursor_epoch(at, last);
        claim.state = last->state;
        if (beats(c, &claim, &c->best[slot]))
            c->best[slot] = claim;
    }
    for (size_t i = at->next; i < changes->count && changes->all[i].from_ms < c->time_ms; i++)
        for (unsigned slot = changes->all[i].first; slot <= changes->all[i].last; slot++)
            c->best[slot].unsure |= c->best[slot].run == r;
}

static bool serves(const struct archive_change *change)
{
    return change != NULL && (change->state == ARCHIVE_SLOT_OWNED || change->state == ARCHIVE_SLOT_MIGRATING);
}

/* Rule 7. At the time of a change, the master has had the slot if it served it before or after the change. */
static void mark_overtaken(struct claims *c, const struct catalog_run *r)
{
    const struct archive_changes *changes = &r->notes.changes;
    struct cursor at = {.next = 0};

    if (is_superseded(c, r) || is_removed(c, r))
        return;
    for (; at.next < changes->count; cursor_step(&at, changes)) {
        const struct archive_change *change = &changes->all[at.next];

        for (unsigned slot = change->first; slot <= change->last; slot++) {
            const struct archive_change *held = serves(change) ? change : cursor_last(&at, changes, slot);
            struct claim *best = &c->best[slot];

            best->overtaken |=
                serves(held) && best->history != r->history && cursor_epoch(&at, held) > best->epoch && change->time_ms > best->until_ms;
        }
    }
    cursor_reset(&at);
}

/* Rule 7. Its epoch does not count, because a shard that has lost its data goes on with the one that it had. */
static void mark_newcomer(struct claims *c, const struct catalog_run *r)
{
    const struct archive_changes *changes = &r->notes.changes;

    for (const struct archive_change *change = changes->all; change < changes->all + changes->count; change++)
        for (unsigned slot = change->first; slot <= change->last && change->state != ARCHIVE_SLOT_NONE; slot++)
            c->best[slot].has_newcomer |= change->time_ms > c->best[slot].until_ms;
}

/* Whether the run is of the claim's master or of a successor. A removed master is none, and neither is a copy that ran beside it. */
static bool continues(const struct claims *c, const struct catalog_run *r, const struct claim *claim)
{
    const struct catalog *all = c->catalog;
    const size_t root = catalog_root(all, r->history);
    lsn_t end;

    return !is_removed(c, r) && catalog_descends(all, r->history, claim->history, &end) &&
           (root == catalog_root(all, claim->history) || all->histories[root].started_ms >= claim->until_ms);
}

/* Whether the notes of the claim's own master, or of a successor, have gone on without the slot by the moment. */
static bool is_outdated(const struct claims *c, const struct claim *claim)
{
    for (size_t i = 0; i < c->catalog->run_count; i++) {
        const struct catalog_run *r = &c->catalog->runs[i];

        if (r != claim->run && c->cursors[i].next > 0 && r->run.reached_ms > claim->until_ms && continues(c, r, claim))
            return true;
    }
    return false;
}

/* Whether an earlier run has the log of the moment. Only that run's frames and notes show where the slots were then. */
static bool begins_after_moment(const struct claims *c, const struct catalog_run *r)
{
    msec_t gap_ms;

    if (r->run.begun_ms < c->time_ms)
        return false;
    gap_ms = way_gap_before(c->catalog, r);
    return gap_ms == 0 || gap_ms >= c->time_ms;
}

/* Rule 3, for a run whose notes begin after the moment. Neighbouring slots mostly have the same claim, which is judged once. */
static void stand_in(struct claims *c, const struct catalog_run *r)
{
    const struct archive_changes *changes = &r->notes.changes;
    struct claim judged = {.history = CATALOG_NONE};
    uint8_t first_states[SLOTS] = {0};
    const bool among_moves = r->moved_ms != NULL && r->moves_from_ms <= c->time_ms && c->time_ms <= r->moves_to_ms;
    bool is_successor = false, covers = false;
    lsn_t end;

    if (!catalog_began_with_slots(r) || is_superseded(c, r) || begins_after_moment(c, r))
        return;
    for (size_t i = 0; i < changes->count && changes->all[i].time_ms == changes->all[0].time_ms; i++)
        archive_change_apply(&changes->all[i], first_states);
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        struct claim *best = &c->best[slot];

        if (best->history == CATALOG_NONE || reaches(c, best->until_ms))
            continue;
        if (best->history != judged.history || best->run != judged.run) {
            judged = *best;
            is_successor = catalog_descends(c->catalog, r->history, best->history, &end) && !is_outdated(c, best);
            covers = is_successor && takeover_covers(c->catalog, best->history, r->history, c->time_ms);
        }
        if (!is_successor)
            continue;
        best->has_left |= best->state != first_states[slot] || (among_moves && r->moved_ms[slot] > best->until_ms);
        best->cut_off |= !covers;
        if (covers && !best->has_left && reaches(c, r->run.reached_ms))
            *best = (struct claim){.run = r, .history = r->history, .until_ms = r->run.reached_ms, .state = best->state};
    }
}

/* ---- The verdict ---- */

/* Whether the master of that claim, or a successor, archived at the moment. Then it no longer had the slot. */
static bool lived_on(const struct claims *c, const struct claim *claim)
{
    for (size_t i = 0; i < c->catalog->run_count; i++) {
        const struct catalog_run *r = &c->catalog->runs[i];

        if (c->cursors[i].next > 0 && (reaches(c, r->run.reached_ms) || c->time_ms == INT64_MAX) && continues(c, r, claim))
            return true;
    }
    return false;
}

/* Whether a successor of that claim's master has given the slot away after the claim's archive ends. */
static bool was_given_up(const struct claims *c, const struct claim *claim, unsigned slot)
{
    lsn_t end;

    for (size_t i = 0; i < c->catalog->run_count; i++) {
        const struct catalog_run *r = &c->catalog->runs[i];
        uint32_t last = c->cursors[i].last != NULL ? c->cursors[i].last[slot] : 0;

        if (last > 0 && r->notes.changes.all[last - 1].state == ARCHIVE_SLOT_NONE && r->notes.started_ms >= claim->until_ms &&
            catalog_descends(c->catalog, r->history, claim->history, &end))
            return true;
    }
    return false;
}

/* Whether the master got the slot only after its archived log ends. Notes are saved and copied apart from the log, and may be ahead. */
static bool is_ahead_of_log(const struct claim *claim, unsigned slot)
{
    if (claim->run == NULL || claim->inherited || claim->since_ms <= claim->until_ms)
        return false;
    for (size_t i = claim->run->notes.changes.count; i-- > 0;) {
        const struct archive_change *change = &claim->run->notes.changes.all[i];

        if (change->first <= slot && slot <= change->last && change->time_ms <= claim->until_ms)
            return change->state == ARCHIVE_SLOT_NONE || change->state == ARCHIVE_SLOT_IMPORTING;
    }
    return true;
}

static bool is_continued(const struct catalog *all, const struct catalog_run *r)
{
    lsn_t end;

    for (size_t i = 0; i < all->run_count; i++)
        if (all->runs[i].run.reached_ms > r->run.reached_ms && catalog_descends(all, all->runs[i].history, r->history, &end))
            return true;
    return false;
}

/* Whether the owner has ended a move that this importer still has open. redis-cli --cluster fix would bring its keys back. */
static bool is_left_importing(const struct claims *c, unsigned slot, size_t history)
{
    const struct claim *best = &c->best[slot];
    lsn_t end;

    if (catalog_descends(c->catalog, best->history, history, &end))
        return false;
    for (size_t i = 0; i < c->catalog->run_count; i++) {
        const struct catalog_run *r = &c->catalog->runs[i];
        uint32_t last = r->history == history && c->cursors[i].last != NULL ? c->cursors[i].last[slot] : 0;
        const struct archive_change *change = last > 0 ? &r->notes.changes.all[last - 1] : NULL;

        if (change == NULL || change->state != ARCHIVE_SLOT_IMPORTING || change->time_ms > best->since_ms)
            continue;
        if (c->time_ms == INT64_MAX ? r->run.reached_ms >= best->since_ms && !is_continued(c->catalog, r) : reaches(c, r->run.reached_ms))
            return true;
    }
    return false;
}

static void closed_slot_settle(struct claims *c, unsigned slot)
{
    for (size_t i = 0; i < SLOT_IMPORTERS_MAX; i++)
        if (i >= c->importers[slot] || c->best[slot].history == CATALOG_NONE || !is_left_importing(c, slot, c->result.importers[i][slot]))
            c->result.importers[i][slot] = CATALOG_NONE;
    c->result.owner_until_ms[slot] = INT64_MAX;
}

/* Without a moment, each archive ends at its own time. An importer that had ended before the move began counts only if no other does. */
static void open_slot_settle(struct claims *c, unsigned slot)
{
    const struct claim *best = &c->best[slot];
    size_t count = c->importers[slot] < SLOT_IMPORTERS_MAX ? c->importers[slot] : SLOT_IMPORTERS_MAX;
    msec_t reached_ms[SLOT_IMPORTERS_MAX] = {0}, latest_ms = 0;

    for (size_t i = 0; i < count; i++) {
        reached_ms[i] = c->catalog->histories[c->result.importers[i][slot]].last_run->run.reached_ms;
        latest_ms = reached_ms[i] > latest_ms ? reached_ms[i] : latest_ms;
    }
    for (size_t i = 0; i < SLOT_IMPORTERS_MAX; i++)
        if (i >= count || (reached_ms[i] < best->since_ms && reached_ms[i] < latest_ms))
            c->result.importers[i][slot] = CATALOG_NONE;
    if (count > 0 && !best->inherited && latest_ms < best->since_ms) /* no key has left before that */
        latest_ms = best->since_ms - 1;
    c->result.owner_until_ms[slot] = count > 0 && c->time_ms == INT64_MAX && latest_ms < best->until_ms ? latest_ms : INT64_MAX;
}

/* The strongest claim of a slot ends before the moment. */
static void ended_claim_explain(struct claims *c, unsigned slot)
{
    const struct claim *best = &c->best[slot];
    char time[TIMESTAMP_TEXT_MAX] = "";

    if (c->lacks->first == LACK_NONE)
        (void)timestamp_format(best->until_ms, time);
    if (lived_on(c, best) && generations_superseded(&c->catalog->histories[best->history], c->time_ms))
        lack_add(c->lacks, slot, LACK_NO_OWNER, "the other region had become active, and its master of slot %u has not archived that time",
                 slot);
    else if (lived_on(c, best))
        lack_add(c->lacks, slot, LACK_NO_OWNER,
                 "slot %u had moved to a master whose log of that time is not archived: it stopped too soon, or has no archive-repository. "
                 "Or the slot had no owner, as during redis-cli --cluster fix",
                 slot);
    else if (best->run == NULL && c->catalog->histories[best->history].last_run == NULL)
        lack_add(c->lacks, slot, LACK_NO_OWNER, "no log of the master of slot %u was archived: set archive-repository on all nodes", slot);
    else if (best->cut_off)
        lack_add(c->lacks, slot, LACK_TAKEOVER, "the archive of the master of slot %u ends earlier, and " TAKEOVER_DOUBT, slot);
    else
        lack_add(c->lacks, slot, LACK_NOT_YET, "the log of the master of slot %u is archived until %s UTC only%s", slot, time,
                 best->has_left ? ", and the slot may have moved since" : "");
}

/* Without a moment, a master's data ends with its archive, or with the backup if that is later. */
static bool has_ended_too_soon(const struct claims *c, unsigned slot)
{
    const struct claim *best = &c->best[slot];
    const struct catalog_history *h = &c->catalog->histories[best->history];

    if (c->time_ms != INT64_MAX)
        return !reaches(c, best->until_ms);
    if (best->run == NULL)
        return h->last_run == NULL || h->superseded_ms != 0 || lived_on(c, best);
    return is_superseded(c, best->run) || was_given_up(c, best, slot);
}

static void slot_settle(struct claims *c, unsigned slot)
{
    const struct claim *best = &c->best[slot];

    c->result.owner[slot] = best->history;
    c->result.is_open[slot] = best->history != CATALOG_NONE && best->state == ARCHIVE_SLOT_MIGRATING;
    if (c->result.is_open[slot])
        open_slot_settle(c, slot);
    else
        closed_slot_settle(c, slot);
    if (best->history == CATALOG_NONE)
        return;
    if (c->catalog->histories[best->history].is_ambiguous)
        lack_add(c->lacks, slot, LACK_GAP,
                 "the logs of this cluster and of a copy of its machines cannot be told apart: restore a backup without --until, and "
                 "give each cluster a new repository");
    else if (has_ended_too_soon(c, slot))
        ended_claim_explain(c, slot);
    else if (best->run != NULL && is_removed(c, best->run))
        lack_add(c->lacks, slot, LACK_NO_OWNER, "only a master that was removed from the cluster has archived slot %u for that time", slot);
    else if (best->overtaken)
        lack_add(c->lacks, slot, LACK_NO_OWNER, "slot %u moved to another master, and on to one whose log of that time is not archived",
                 slot);
    else if (best->has_newcomer)
        lack_add(c->lacks, slot, LACK_NO_OWNER,
                 "slot %u moved to a new master after the archives of all other masters end: use --until latest", slot);
    else if (is_ahead_of_log(best, slot))
        lack_add(c->lacks, slot, LACK_NO_OWNER,
                 "slot %u moved to a master whose archived log ends before it had the keys: use --until latest", slot);
    else if (best->unsure)
        lack_add(c->lacks, slot, LACK_NO_OWNER,
                 "slot %u changed its owner around that time, and its master stopped before it had archived when", slot);
    else if (c->result.is_open[slot] && c->importers[slot] > SLOT_IMPORTERS_MAX)
        lack_add(c->lacks, slot, LACK_NO_OWNER, "slot %u was being moved key by key to more than %d masters", slot, SLOT_IMPORTERS_MAX);
    else if (c->result.is_open[slot] && c->importers[slot] == 0)
        lack_add(c->lacks, slot, c->importer_ended[slot] ? LACK_NOT_YET : LACK_NO_OWNER,
                 "slot %u was being moved key by key to a master that was not importing it, or whose log of that time is not archived",
                 slot);
}

/* A backup of a replaced master does not end a gap. */
static bool ends_before(const struct catalog_run *r, const struct catalog_backup *b)
{
    return r->run.reached_ms < (b->replaced_ms != 0 ? b->replaced_ms : b->manifest.time_ms);
}

/* Rule 6. A successor whose archive goes on after the backup has a claim with an epoch, which decides instead. */
static bool has_silent_successor(const struct claims *c, const struct catalog_run *r, const struct catalog_backup *b)
{
    const struct catalog *all = c->catalog;
    lsn_t end;

    for (size_t node = 0; node < b->manifest.count; node++) {
        const size_t history = b->histories[node];
        const struct catalog_run *last = all->histories[history].last_run;

        if (history == r->history || (last != NULL && (!ends_before(last, b) || is_removed(c, last))))
            continue;
        if (catalog_descends(all, history, r->history, &end) &&
            catalog_root_since_reset(all, history) == catalog_root_since_reset(all, r->history))
            return catalog_base_in(all, r->history, b) == NULL;
    }
    return false;
}

const struct slot_owners *claims_at(struct claims *c, const struct catalog_backup *b, msec_t time_ms, struct lacks *lacks)
{
    const struct catalog *all = c->catalog;
    bool back = time_ms < c->time_ms;

    c->time_ms = time_ms;
    c->lacks = lacks;
    backup_claims(c, b);
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < all->run_count; i++) {
            const struct catalog_run *r = &all->runs[i];
            bool counts = all->histories[r->history].owner == c->owner && !ends_before(r, b) && !has_silent_successor(c, r, b);

            if (pass == 0 && (back || !counts))
                cursor_reset(&c->cursors[i]);
            if (!counts || r->notes.changes.count == 0)
                continue;
            cursor_move(&c->cursors[i], &r->notes.changes, active_until(c, r));
            if (pass == 0 && c->cursors[i].last != NULL)
                run_claims(c, r, &c->cursors[i]);
            else if (pass == 1 && time_ms == INT64_MAX && c->cursors[i].last != NULL)
                mark_overtaken(c, r);
            else if (pass == 1 && c->cursors[i].last == NULL)
                stand_in(c, r);
        }
    for (const struct catalog_run *r = all->runs; r < all->runs + all->run_count && time_ms == INT64_MAX; r++)
        if (!ends_before(r, b) && rivals_is_newcomer(all, c->owner, r))
            mark_newcomer(c, r);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        slot_settle(c, slot);
    return &c->result;
}
