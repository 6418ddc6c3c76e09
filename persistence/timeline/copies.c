/*
 * copies.c - looks for two masters of one shard at the same time, and extends the result to the copy's successors and its other shards.
 */
#include "persistence/timeline/copies.h"

#include "persistence/restored.h"
#include "persistence/timeline/copy_sides.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/peers.h"

#include <stdlib.h>

static bool is_copy(const struct catalog_history *h)
{
    return h->original != CATALOG_NONE;
}

static bool is_elected_master(const struct catalog_history *h)
{
    const struct archive_notes *notes = h->last_run != NULL ? &h->last_run->notes : NULL;

    return notes != NULL && (notes->group[0] != '\0' || (notes->node[0] != '\0' && notes->changes.count > 0));
}

/* A master that has stepped down without a failover has met one that had replaced it. rival: that one; CATALOG_NONE: it is not known. */
static bool has_given_way(const struct catalog *c, size_t history, size_t rival)
{
    const struct catalog_history *h = &c->histories[history];

    if (h->last_run == NULL || !h->last_run->notes.stepped_down)
        return false;
    for (size_t i = 0; i < c->history_count; i++)
        if (i != rival && c->histories[i].started_ms + COPIES_OVERLAP_MS_MIN >= h->seen_ms &&
            catalog_seen_ancestor(c, &c->histories[i]) == history)
            return false;
    return true;
}

/* The archive of a master that may have been replaced does not advance. */
bool copies_has_served(const struct catalog_history *h)
{
    return h->seen_ms > h->started_ms || h->backed_up != 0;
}

/* The successor of a failover may not have archived yet. So a master has given way only to one that has outlived it for long enough. */
bool copies_gave_way_to(const struct catalog *c, size_t history, size_t other)
{
    return has_given_way(c, history, other) && catalog_line_seen_ms(c, other) > c->histories[history].seen_ms + COPIES_OVERLAP_MS_MIN;
}

/*
 * A master also steps down when it stops, for a successor that may stop before it has archived. A group's master has served only with a
 * majority, and no master has been replaced by its own ancestor.
 */
static bool was_in_office_beside(const struct catalog *c, size_t history, size_t other)
{
    const struct catalog_history *h = &c->histories[history];

    return copies_has_served(h) &&
           (h->group_id != NULL || catalog_descends(c, history, other, &(lsn_t){0}) || !copies_gave_way_to(c, history, other));
}

/* An ancestor began earlier, even if the repository has seen it only later. */
static bool began_before_end_of(const struct catalog *c, size_t history, size_t other)
{
    return c->histories[history].started_ms + COPIES_OVERLAP_MS_MIN < c->histories[other].seen_ms ||
           catalog_descends(c, other, history, &(lsn_t){0});
}

static bool are_twins(const struct catalog *c, size_t one, size_t other)
{
    const struct catalog_history *a = &c->histories[one], *b = &c->histories[other];

    return a->side == b->side && began_before_end_of(c, one, other) && began_before_end_of(c, other, one) &&
           (is_elected_master(a) || is_elected_master(b)) && a->generation.number == b->generation.number &&
           catalog_root_since_reset(c, one) == catalog_root_since_reset(c, other) && was_in_office_beside(c, one, other) &&
           was_in_office_beside(c, other, one);
}

void copies_mark_line(struct catalog *c, size_t first, size_t original, size_t side)
{
    const size_t old_side = first != CATALOG_NONE ? c->histories[first].side : side;

    for (size_t i = 0; i < c->history_count && old_side != side; i++)
        if (c->histories[i].side == old_side && catalog_descends(c, i, first, &(lsn_t){0})) {
            c->histories[i].original = original;
            c->histories[i].side = side;
        }
}

msec_t copies_patience_ms(const struct catalog_history *h)
{
    return (h->last_run != NULL ? (msec_t)h->last_run->notes.interval_s * 1000 : 0) + CATALOG_SILENCE_MS_MAX;
}

/* ---- The copy's other shards ---- */

/* After a reboot the original's masters have the mark too. The copy has that shard already then, or it has begun with the original. */
static bool is_of_original(const struct catalog *c, size_t history, const struct catalog_history *copy)
{
    const msec_t started_ms = c->histories[history].started_ms;

    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].side == copy->side && catalog_root_since_reset(c, i) == catalog_root_since_reset(c, history))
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
    const msec_t patience_ms = copies_patience_ms(h);

    if (h->side == copy->side || h->last_run == NULL || copy->last_run == NULL || !peers_knew(copy->last_run, h->last_run->notes.node))
        return false;
    if (h->parent == CATALOG_NONE)
        return !is_copy(h) && h->started_ms > copy->started_ms && h->started_ms <= copy->seen_ms;
    return h->side == c->histories[copy->original].side && restored_is_marked_moved(h->replid) &&
           llabs(h->started_ms - copy->started_ms) < patience_ms && catalog_line_seen_ms(c, history) < h->started_ms + patience_ms &&
           !is_of_original(c, history, copy);
}

static void spread(struct catalog *c, const size_t *order, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < count && is_copy(&c->histories[order[i]]); k++)
            if (belongs_to(c, order[k], &c->histories[order[i]]))
                copies_mark_line(c, order[k], c->histories[order[i]].original, c->histories[order[i]].side);
}

/* Whether the original of one shard has begun with the mark about when the copy of another did, or after that. */
static bool are_interleaved(const struct catalog *c, size_t copy, size_t other_copy)
{
    const struct catalog_history *h = &c->histories[copy];
    const size_t other = c->histories[other_copy].original;
    const struct catalog_history *original = &c->histories[other];

    if (h->last_run == NULL || original->last_run == NULL || catalog_root(c, copy) == catalog_root(c, other))
        return false;
    return original->started_ms + COPIES_OVERLAP_MS_MIN > h->started_ms && original->started_ms < h->started_ms + copies_patience_ms(h) &&
           peers_knew(h->last_run, original->last_run->notes.node) && catalog_first_move(c, other, other_copy) != CATALOG_NONE;
}

static void mark_ambiguous(struct catalog *c, size_t copy)
{
    for (size_t i = 0; i < c->history_count; i++)
        c->histories[i].is_ambiguous |=
            catalog_descends(c, i, copy, &(lsn_t){0}) ||
            (catalog_descends(c, i, c->histories[copy].original, &(lsn_t){0}) && catalog_first_move(c, i, copy) != CATALOG_NONE);
}

/* Both sides may have rebooted their masters in any order, and prune may have deleted the time before. A backup is of one side. */
static void check_sides(struct catalog *c, const struct catalog_backup *b)
{
    bool is_mixed = false;

    for (size_t node = 0; b->damage == NULL && node < b->manifest.count; node++)
        is_mixed |= c->histories[b->histories[node]].side != c->histories[b->histories[0]].side;
    for (size_t node = 0; is_mixed && node < b->manifest.count; node++)
        if (is_copy(&c->histories[b->histories[node]]))
            mark_ambiguous(c, b->histories[node]);
}

static void find_ambiguous(struct catalog *c, const size_t *order, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < count && is_copy(&c->histories[order[i]]); k++)
            if (c->histories[order[k]].side == c->histories[order[i]].side && are_interleaved(c, order[i], order[k])) {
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
            copies_mark_line(c, catalog_first_move(c, order[later], order[earlier]), order[earlier], ++c->last_side);
            if (c->histories[order[later]].side == c->histories[order[earlier]].side)
                copies_mark_line(c, catalog_first_move(c, order[earlier], order[later]), order[later], c->last_side);
        }
    copy_sides_merge(c, order, count);
    find_ambiguous(c, order, count);
    copy_sides_correct(c, order, count);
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
    const size_t before = catalog_seen_ancestor(c, &c->histories[history]);
    lsn_t branch = 0;
    size_t move;

    if (before == CATALOG_NONE || c->histories[before].owner != c->histories[history].owner ||
        generations_differ(&c->histories[before], &c->histories[history]))
        return CATALOG_NONE;
    move = catalog_first_move(c, history, before);
    (void)catalog_descends(c, history, before, &branch);
    return move != CATALOG_NONE && c->histories[move].fork == branch ? before : CATALOG_NONE;
}

/* The original may have failed before its next round. Only the fork of its successor then shows how far it had come. */
static bool has_split_off_later(const struct catalog *c, size_t history, size_t moved)
{
    const size_t owner = c->histories[history].owner;

    return owner != CATALOG_NONE && c->owners[owner].first_history == history && c->owners[owner].origin == CATALOG_SPLIT &&
           c->owners[owner].from_history == moved && c->histories[history].side == c->histories[moved].side &&
           !catalog_descends(c, history, moved, &(lsn_t){0}) && catalog_compare_forks(c, history, moved) > 0;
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
        if (has_split_off_later(c, i, moved))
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
        if (h->seen_ms > moved->started_ms + COPIES_OVERLAP_MS_MIN)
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
    const size_t original = moved_from(c, history);
    msec_t since_ms = moved->started_ms - copies_patience_ms(moved);

    if (!restored_is_marked_moved(moved->replid) && moved->group_id == NULL) /* a promoted replica may lag, except in a group */
        return false;
    if (original == CATALOG_NONE || !copies_has_served(moved) || has_given_way(c, history, CATALOG_NONE))
        return false;
    if (move_since(c, original, since_ms) != CATALOG_NONE) /* the original has just been rebooted itself */
        since_ms = c->histories[original].seen_ms + 1;
    if (move_since(c, original, since_ms) != CATALOG_NONE || !have_all_moved(c, moved, since_ms) || !lacks_writes(o, history, original))
        return false;
    c->last_side++;
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].owner == moved->owner)
            copies_mark_line(c, is_of_later_shard(c, i, moved) ? i : move_since(c, i, since_ms), original, c->last_side);
    return moved->side != c->histories[original].side;
}

bool copies_find_outdated(struct catalog *c, bool (*has_writes)(void *context, size_t history, lsn_t after), void *context)
{
    const struct outdated o = {.c = c, .has_writes = has_writes, .context = context};

    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].owner != CATALOG_NONE && mark_if_outdated(&o, i))
            return true;
    return false;
}

/* ---- Before that is known ---- */

static bool has_archived_beside(const struct catalog_history *h, const struct catalog_history *other)
{
    const msec_t both_ms = h->started_ms > other->started_ms ? h->started_ms : other->started_ms;

    return h->last_run != NULL && h->last_run->run.reached_ms > both_ms + COPIES_OVERLAP_MS_MIN;
}

/* A moved master that had ended before the other one began was not beside it. */
static bool may_be_copy_of(const struct catalog *c, size_t moved, size_t original, msec_t time_ms)
{
    const struct catalog_history *h = &c->histories[moved], *other = &c->histories[original];

    if (h->owner != other->owner || h->started_ms > time_ms || other->started_ms > h->seen_ms + copies_patience_ms(h))
        return false;
    return catalog_root_since_reset(c, moved) == catalog_root_since_reset(c, original) &&
           catalog_first_move(c, moved, original) != CATALOG_NONE;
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
