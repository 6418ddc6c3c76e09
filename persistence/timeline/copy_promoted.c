/*
 * copy_promoted.c - see copy_promoted.h.
 */
#include "persistence/timeline/copy_promoted.h"

#include "persistence/restored.h"
#include "persistence/timeline/copies.h"
#include "persistence/timeline/generations.h"

#include <stdlib.h>

/* Whether the history begins a promotion that still counts for the owner of the region before. */
static bool is_promoted(const struct catalog *c, size_t history)
{
    const struct catalog_history *h = &c->histories[history];
    const size_t before = catalog_seen_ancestor(c, h);

    return generations_is_first(c, history) && !h->discarded && before != CATALOG_NONE && c->histories[before].owner == h->owner;
}

/* A moved replica begins its promotion with an empty history that has the mark. */
static bool has_moved(const struct catalog *c, size_t promoted)
{
    const uint64_t number = c->histories[promoted].generation.number;
    const size_t before = catalog_seen_ancestor(c, &c->histories[promoted]);

    for (size_t i = promoted; c->histories[i].parent != before; i = c->histories[i].parent) {
        const struct catalog_history *parent = &c->histories[c->histories[i].parent];

        if (parent->generation.number != number && parent->generation.number != 0) /* only an archive shows it */
            return false;
        if (restored_is_marked_moved(parent->replid) && parent->fork == c->histories[i].fork)
            return true;
    }
    return false;
}

static bool has_same_generation(const struct catalog_history *h, const struct catalog_history *first)
{
    return h->owner == first->owner && h->generation.number == first->generation.number;
}

/* The same number may be used again, as by the real standby. */
static bool has_begun_with(const struct catalog_history *h, const struct catalog_history *first)
{
    return has_same_generation(h, first) && llabs(h->generation.since_ms - first->generation.since_ms) < copies_patience_ms(first);
}

static bool has_moved_with(const struct catalog *c, size_t history, const struct catalog_history *first)
{
    return has_begun_with(&c->histories[history], first) && is_promoted(c, history) && has_moved(c, history);
}

static bool have_all_moved(const struct catalog *c, const struct catalog_history *first)
{
    for (size_t i = 0; i < c->history_count; i++) {
        bool is_covered = !has_same_generation(&c->histories[i], first) || !is_promoted(c, i);

        for (size_t k = 0; k < c->history_count && !is_covered; k++)
            is_covered = has_moved_with(c, k, first) && catalog_root(c, k) == catalog_root(c, i);
        if (!is_covered)
            return false;
    }
    return true;
}

static bool has_active_region_gone_on(const struct catalog *c, size_t promoted)
{
    const struct catalog_history *first = &c->histories[promoted];
    bool has_gone_on = false;

    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];

        if (h->owner != first->owner || !generations_differ(h, first) || h->seen_ms <= first->generation.since_ms)
            continue;
        if (copies_gave_way_to(c, i, promoted))
            return false;
        has_gone_on |= copies_has_served(h);
    }
    return has_gone_on;
}

/* The real standby may have been promoted before the active region could show that it had gone on. */
static bool is_promoted_again(const struct catalog *c, size_t promoted)
{
    const struct catalog_history *first = &c->histories[promoted];

    for (size_t i = 0; i < c->history_count; i++)
        if (has_same_generation(&c->histories[i], first) && c->histories[i].generation.since_ms > first->started_ms &&
            catalog_root(c, i) == catalog_root(c, promoted) && is_promoted(c, i) && !has_moved(c, i))
            return copies_has_served(first);
    return false;
}

/* The repository may know a shard only from the promotion on. */
static void mark_if_with(struct catalog *c, size_t history, const struct catalog_history *first)
{
    const size_t before = catalog_seen_ancestor(c, &c->histories[history]);

    if (has_moved_with(c, history, first))
        copies_mark_line(c, history, before, c->last_side);
    else if (before == CATALOG_NONE && has_begun_with(&c->histories[history], first))
        copies_mark_line(c, history, catalog_seen_ancestor(c, first), c->last_side);
}

bool copy_promoted_find(struct catalog *c)
{
    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *first = &c->histories[i];

        if (!is_promoted(c, i) || !has_moved(c, i) || !(has_active_region_gone_on(c, i) || is_promoted_again(c, i)) ||
            !have_all_moved(c, first))
            continue;
        c->last_side++;
        for (size_t k = 0; k < c->history_count; k++)
            mark_if_with(c, k, first);
        return true;
    }
    return false;
}
