/*
 * copies.c - looks for two masters of one shard at the same time, and extends the result to the copy's successors and its other shards.
 */
#include "persistence/timeline/copies.h"

#include "base/alloc.h"
#include "persistence/restored.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/peers.h"

#include <stdlib.h>

enum { OVERLAP_MS_MIN = 3000 }; /* more than the clocks differ, and than an archiver needs to notice a failover */

static bool is_copy(const struct catalog_history *h)
{
    return h->original != CATALOG_NONE;
}

static bool is_elected_master(const struct catalog_history *h)
{
    const struct archive_notes *notes = h->last_run != NULL ? &h->last_run->notes : NULL;

    return notes != NULL && (notes->group[0] != '\0' || (notes->node[0] != '\0' && notes->changes.count > 0));
}

/* A master that has stepped down without a failover has met one that had replaced it. */
static bool has_given_way(const struct catalog *c, size_t history)
{
    const struct catalog_history *h = &c->histories[history];

    if (h->last_run == NULL || !h->last_run->notes.stepped_down)
        return false;
    for (const struct catalog_history *next = c->histories; next < c->histories + c->history_count; next++)
        if (next->parent == history && next->started_ms + OVERLAP_MS_MIN >= h->seen_ms)
            return false;
    return true;
}

/* The archive of a master that may have been replaced does not advance. */
static bool was_in_office(const struct catalog *c, size_t history)
{
    const struct catalog_history *h = &c->histories[history];

    return (h->seen_ms > h->started_ms || h->backed_up != 0) && !has_given_way(c, history);
}

static bool are_twins(const struct catalog *c, size_t one, size_t other)
{
    const struct catalog_history *a = &c->histories[one], *b = &c->histories[other];

    return a->started_ms + OVERLAP_MS_MIN < b->seen_ms && b->started_ms + OVERLAP_MS_MIN < a->seen_ms && !is_copy(a) && !is_copy(b) &&
           (is_elected_master(a) || is_elected_master(b)) && a->generation.number == b->generation.number &&
           catalog_root_since_reset(c, one) == catalog_root_since_reset(c, other) && was_in_office(c, one) && was_in_office(c, other);
}

/* The first history of a moved folder that `own` continues and `other` does not; CATALOG_NONE: there is none. */
static size_t first_move(const struct catalog *c, size_t own, size_t other)
{
    size_t found = CATALOG_NONE;

    for (size_t i = own; i != CATALOG_NONE && !catalog_descends(c, other, i, &(lsn_t){0}); i = c->histories[i].parent)
        if (restored_is_marked_moved(c->histories[i].replid))
            found = i;
    return found;
}

static void mark_line(struct catalog *c, size_t first, size_t original)
{
    for (size_t i = 0; i < c->history_count && first != CATALOG_NONE; i++)
        if (!is_copy(&c->histories[i]) && catalog_descends(c, i, first, &(lsn_t){0}))
            c->histories[i].original = original;
}

/* How long a master that still runs may stay unseen. */
static msec_t patience_of(const struct catalog_history *h)
{
    return (h->last_run != NULL ? (msec_t)h->last_run->notes.interval_s * 1000 : 0) + CATALOG_SILENCE_MS_MAX;
}

/* ---- The copy's other shards ---- */

static msec_t line_seen_ms(const struct catalog *c, size_t first)
{
    msec_t seen_ms = 0;

    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].seen_ms > seen_ms && catalog_descends(c, i, first, &(lsn_t){0}))
            seen_ms = c->histories[i].seen_ms;
    return seen_ms;
}

/* After a reboot the original's masters have the mark too. Its shard has another copy then, or it has begun with the original. */
static bool is_of_original(const struct catalog *c, size_t history, const struct catalog_history *copy)
{
    const msec_t started_ms = c->histories[history].started_ms;

    for (size_t i = 0; i < c->history_count; i++)
        if (is_copy(&c->histories[i]) && catalog_root_since_reset(c, i) == catalog_root_since_reset(c, history))
            return true;
    return llabs(started_ms - c->histories[copy->original].started_ms) < llabs(started_ms - copy->started_ms);
}

/*
 * A new shard is known only in the cluster that has added it. A moved master that has begun with the copy counts as a part of it, but only
 * until its original would have archived again: it may just as well be the original's own.
 */
static bool belongs_to(const struct catalog *c, size_t history, const struct catalog_history *copy)
{
    const struct catalog_history *h = &c->histories[history];
    const msec_t patience_ms = patience_of(h);

    if (is_copy(h) || h->last_run == NULL || copy->last_run == NULL || !peers_knew(copy->last_run, h->last_run->notes.node))
        return false;
    if (h->parent == CATALOG_NONE)
        return h->started_ms > copy->started_ms && h->started_ms <= copy->seen_ms;
    return restored_is_marked_moved(h->replid) && h->started_ms + patience_ms > copy->started_ms &&
           h->started_ms < copy->started_ms + patience_ms && line_seen_ms(c, history) < h->started_ms + patience_ms &&
           !is_of_original(c, history, copy);
}

static void spread(struct catalog *c, const size_t *order, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < count && is_copy(&c->histories[order[i]]); k++)
            if (belongs_to(c, order[k], &c->histories[order[i]]))
                mark_line(c, order[k], c->histories[order[i]].original);
}

/* Whether the original of one shard has begun with the mark about when the copy of another did, or after that. */
static bool are_interleaved(const struct catalog *c, size_t copy, size_t other_copy)
{
    const struct catalog_history *h = &c->histories[copy];
    const size_t other = c->histories[other_copy].original;
    const struct catalog_history *original = &c->histories[other];

    if (h->last_run == NULL || original->last_run == NULL || catalog_root(c, copy) == catalog_root(c, other))
        return false;
    return original->started_ms + OVERLAP_MS_MIN > h->started_ms && original->started_ms < h->started_ms + patience_of(h) &&
           peers_knew(h->last_run, original->last_run->notes.node) && first_move(c, other, other_copy) != CATALOG_NONE;
}

static void mark_ambiguous(struct catalog *c, size_t copy)
{
    for (size_t i = 0; i < c->history_count; i++)
        c->histories[i].is_ambiguous |=
            catalog_descends(c, i, copy, &(lsn_t){0}) ||
            (catalog_descends(c, i, c->histories[copy].original, &(lsn_t){0}) && first_move(c, i, copy) != CATALOG_NONE);
}

/* Both sides may have rebooted their masters in any order, and prune may have deleted the time before. A backup is of one side. */
static void check_sides(struct catalog *c, const struct catalog_backup *b)
{
    size_t copies = 0;

    for (size_t node = 0; b->damage == NULL && node < b->manifest.count; node++)
        copies += is_copy(&c->histories[b->histories[node]]);
    for (size_t node = 0; copies > 0 && copies < b->manifest.count && node < b->manifest.count; node++)
        if (is_copy(&c->histories[b->histories[node]]))
            mark_ambiguous(c, b->histories[node]);
}

static void find_ambiguous(struct catalog *c, const size_t *order, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < count && is_copy(&c->histories[order[i]]); k++)
            if (is_copy(&c->histories[order[k]]) && are_interleaved(c, order[i], order[k])) {
                mark_ambiguous(c, order[i]);
                mark_ambiguous(c, order[k]);
            }
}

void copies_find(struct catalog *c, const size_t *order, size_t count)
{
    for (size_t i = 0; i < c->history_count; i++)
        c->histories[i].original = CATALOG_NONE;
    for (size_t later = 0; later < count; later++)
        for (size_t earlier = 0; earlier < later; earlier++) {
            if (!are_twins(c, order[later], order[earlier]))
                continue;
            mark_line(c, first_move(c, order[later], order[earlier]), order[earlier]);
            if (!is_copy(&c->histories[order[later]]))
                mark_line(c, first_move(c, order[earlier], order[later]), order[later]);
        }
    find_ambiguous(c, order, count);
    spread(c, order, count);
    for (size_t i = 0; i < c->backup_count; i++)
        check_sides(c, &c->backups[i]);
}

/* ---- Copies that start when the original has stopped ---- */

struct outdated {
    struct catalog *c;
    bool (*has_writes)(void *context, size_t history, lsn_t after);
    void *context;
};

/* The oldest history of a moved folder that this one continues, and that had not begun before that time; CATALOG_NONE: there is none. */
static size_t move_since(const struct catalog *c, size_t history, msec_t since_ms)
{
    size_t found = CATALOG_NONE;

    for (size_t i = history; i != CATALOG_NONE; i = c->histories[i].parent) {
        if (c->histories[i].started_ms != 0 && c->histories[i].started_ms < since_ms)
            break;
        if (restored_is_marked_moved(c->histories[i].replid))
            found = i;
    }
    return found;
}

/* The history that was seen last before this one, if the folder was moved just where it left that one; otherwise CATALOG_NONE. */
static size_t moved_from(const struct catalog *c, size_t history)
{
    size_t before = c->histories[history].parent, move;
    lsn_t branch = 0;

    while (before != CATALOG_NONE && c->histories[before].owner == CATALOG_NONE)
        before = c->histories[before].parent;
    if (before == CATALOG_NONE || c->histories[before].owner != c->histories[history].owner ||
        generations_differ(&c->histories[before], &c->histories[history]))
        return CATALOG_NONE;
    move = first_move(c, history, before);
    (void)catalog_descends(c, history, before, &branch);
    return move != CATALOG_NONE && c->histories[move].fork == branch ? before : CATALOG_NONE;
}

/*
 * Whether the original, or a master that took over from it, had gone on from where the folder was copied. A promoted region does not
 * count here (generations.h).
 */
static bool lacks_writes(const struct outdated *o, size_t moved, size_t original)
{
    const struct catalog *c = o->c;
    lsn_t branch = 0, end;

    (void)catalog_descends(c, moved, original, &branch);
    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];

        if (i != original && h->owner == c->histories[moved].owner && h->wrote && h->started_ms < c->histories[moved].started_ms &&
            !generations_differ(&c->histories[moved], h) && catalog_descends(c, i, original, &end) && end >= branch)
            return true;
    }
    return o->has_writes(o->context, original, branch);
}

static bool has_moved_folder(const struct catalog *c, size_t root, msec_t since_ms)
{
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].owner != CATALOG_NONE && catalog_root(c, i) == root && move_since(c, i, since_ms) != CATALOG_NONE)
            return true;
    return false;
}

static bool is_of_later_shard(const struct catalog *c, size_t history, const struct catalog_history *moved)
{
    return c->histories[catalog_root(c, history)].started_ms > moved->started_ms;
}

/* Whether every shard that has served since that time has a master whose folder was moved since, and no other master has gone on. */
static bool have_all_moved(const struct catalog *c, const struct catalog_history *moved, msec_t since_ms)
{
    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];

        if (h->owner != moved->owner || h->seen_ms < since_ms || is_of_later_shard(c, i, moved) ||
            move_since(c, i, since_ms) != CATALOG_NONE)
            continue;
        if (h->seen_ms > moved->started_ms + OVERLAP_MS_MIN)
            return false;
        if ((is_elected_master(h) || h->backed_up != 0) && !has_moved_folder(c, catalog_root(c, i), since_ms))
            return false;
    }
    return true;
}

static bool mark_if_outdated(const struct outdated *o, size_t history)
{
    struct catalog *c = o->c;
    const struct catalog_history *moved = &c->histories[history];
    const msec_t since_ms = moved->started_ms - patience_of(moved);
    const size_t original = moved_from(c, history);

    if (!restored_is_marked_moved(moved->replid) && moved->group_id == NULL) /* a promoted replica may lag, except in a group */
        return false;
    if (original == CATALOG_NONE || !was_in_office(c, history) || !have_all_moved(c, moved, since_ms) ||
        !lacks_writes(o, history, original))
        return false;
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].owner == moved->owner)
            mark_line(c, is_of_later_shard(c, i, moved) ? i : move_since(c, i, since_ms), original);
    return is_copy(moved);
}

bool copies_find_outdated(struct catalog *c, bool (*has_writes)(void *context, size_t history, lsn_t after), void *context)
{
    const struct outdated o = {.c = c, .has_writes = has_writes, .context = context};

    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].owner != CATALOG_NONE && !is_copy(&c->histories[i]) && mark_if_outdated(&o, i))
            return true;
    return false;
}

/* ---- Without an archive ---- */

/* A shard as a backup has it. */
struct sighting {
    const struct catalog_backup *backup; /* NULL: no backup has had the shard yet */
    size_t node;
};

static size_t history_of(const struct sighting *s)
{
    return s->backup->histories[s->node];
}

static bool shows_whole_cluster(const struct catalog *c, const struct catalog_backup *b)
{
    return b->damage == NULL && !b->partial && !b->settings.is_uncommitted && !c->histories[b->histories[0]].discarded &&
           (b->manifest.cluster || c->histories[b->histories[0]].group_id != NULL);
}

static bool has_copy(const struct catalog *c, const struct catalog_backup *b)
{
    for (size_t node = 0; node < b->manifest.count; node++)
        if (is_copy(&c->histories[b->histories[node]]))
            return true;
    return false;
}

/* An archive is better evidence, and generations.h decides between regions. */
static bool can_compare(const struct catalog_history *a, const struct catalog_history *b)
{
    return a->last_run == NULL && b->last_run == NULL && a->generation.number == b->generation.number;
}

/*
 * Compares a backup with the last one of each of its shards. It is of another cluster if some shard lacks writes that it had then, and
 * all shards of one side have been moved. One shard proves nothing, because a failover can lose writes too. last: by root.
 */
static void compare_with_last(struct catalog *c, const struct catalog_backup *b, const struct sighting *last)
{
    bool has_parted = false, has_later_moved = true, has_earlier_moved = true;

    for (size_t node = 0; node < b->manifest.count; node++) {
        const size_t later = b->histories[node];
        const struct sighting *s = &last[catalog_root_since_reset(c, later)];

        if (s->backup == NULL)
            continue;
        if (!can_compare(&c->histories[history_of(s)], &c->histories[later]))
            return;
        has_parted |= catalog_branch(c, history_of(s), later) < catalog_changed_until(s->backup, s->node);
        has_later_moved &= first_move(c, later, history_of(s)) != CATALOG_NONE;
        has_earlier_moved &= first_move(c, history_of(s), later) != CATALOG_NONE;
    }
    for (size_t node = 0; node < b->manifest.count && has_parted; node++) {
        const size_t later = b->histories[node];
        const struct sighting *s = &last[catalog_root_since_reset(c, later)];

        if (s->backup != NULL && has_later_moved)
            mark_line(c, first_move(c, later, history_of(s)), history_of(s));
        else if (s->backup != NULL && has_earlier_moved)
            mark_line(c, first_move(c, history_of(s), later), later);
    }
}

static size_t count_copies(const struct catalog *c)
{
    size_t count = 0;

    for (size_t i = 0; i < c->history_count; i++)
        count += is_copy(&c->histories[i]);
    return count;
}

bool copies_find_by_backups(struct catalog *c)
{
    struct sighting *last = xcalloc(c->history_count + 1, sizeof *last);
    const size_t known = count_copies(c);

    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        if (!shows_whole_cluster(c, b) || has_copy(c, b))
            continue;
        compare_with_last(c, b, last);
        if (has_copy(c, b))
            continue;
        for (size_t node = 0; node < b->manifest.count; node++)
            last[catalog_root_since_reset(c, b->histories[node])] = (struct sighting){b, node};
    }
    free(last);
    return count_copies(c) > known;
}

/* ---- Before that is known ---- */

static bool has_archived_beside(const struct catalog_history *h, const struct catalog_history *other)
{
    const msec_t both_ms = h->started_ms > other->started_ms ? h->started_ms : other->started_ms;

    return h->last_run != NULL && h->last_run->run.reached_ms > both_ms + OVERLAP_MS_MIN;
}

/* A moved master that had ended before the other one began was not beside it. */
static bool may_be_copy_of(const struct catalog *c, size_t moved, size_t original, msec_t time_ms)
{
    const struct catalog_history *h = &c->histories[moved], *other = &c->histories[original];

    if (h->owner != other->owner || h->started_ms > time_ms || other->started_ms > h->seen_ms + patience_of(h))
        return false;
    return catalog_root_since_reset(c, moved) == catalog_root_since_reset(c, original) && first_move(c, moved, original) != CATALOG_NONE;
}

/* The original is awaited first, and the copy only if the original has gone on. */
bool copies_await(const struct catalog *c, size_t history, msec_t time_ms)
{
    const struct catalog_history *own = &c->histories[history];

    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *other = &c->histories[i];

        if (has_archived_beside(own, other))
            continue;
        if (may_be_copy_of(c, i, history, time_ms) || (has_archived_beside(other, own) && may_be_copy_of(c, history, i, time_ms)))
            return true;
    }
    return false;
}
