/*
 * copies.c - looks for two masters of one shard at the same time, and extends the result to the copy's successors and its other shards.
 */
#include "persistence/timeline/copies.h"

#include "persistence/restored.h"
#include "persistence/timeline/peers.h"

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
           h->started_ms < copy->started_ms + patience_ms && line_seen_ms(c, history) < h->started_ms + patience_ms;
}

static void spread(struct catalog *c, const size_t *order, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < count && is_copy(&c->histories[order[i]]); k++)
            if (belongs_to(c, order[k], &c->histories[order[i]]))
                mark_line(c, order[k], c->histories[order[i]].original);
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
    spread(c, order, count);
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
