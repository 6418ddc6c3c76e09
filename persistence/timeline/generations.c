/*
 * generations.c - a history is superseded from the moment at which a node of its owner first served in a later generation.
 */
#include "persistence/timeline/generations.h"

#include "base/timestamp.h"

enum { FIRST_GENERATION = 1 }; /* it begins when the nodes get a region, and replaces nobody */

void generations_note(struct catalog_history *h, struct archive_generation generation)
{
    if (generation.number > h->generation.number ||
        (generation.number == h->generation.number && generation.since_ms < h->generation.since_ms))
        h->generation = generation;
}

bool generations_differ(const struct catalog_history *old, const struct catalog_history *young)
{
    return young->generation.number > FIRST_GENERATION && young->generation.number > old->generation.number;
}

bool generations_is_first(const struct catalog *c, size_t history)
{
    static const struct catalog_history pruned;
    const struct catalog_history *h = &c->histories[history];
    const size_t before = catalog_seen_ancestor(c, h);

    return h->owner != CATALOG_NONE && h->parent != CATALOG_NONE &&
           generations_differ(before != CATALOG_NONE ? &c->histories[before] : &pruned, h);
}

/* A master that archived elsewhere is known only from the log of its successors. */
static size_t owner_of(const struct catalog *c, const struct catalog_history *h)
{
    return h->owner == CATALOG_NONE && h->archived_by != NULL ? c->histories[h->archived_by->history].owner : h->owner;
}

/* A history without a generation may also be from after the regions, as when a group has become a single server again. */
static bool supersedes(const struct catalog_history *later, const struct catalog_history *h)
{
    return later->generation.number > h->generation.number && (h->generation.number != 0 || h->started_ms < later->generation.since_ms);
}

void generations_settle(struct catalog *c)
{
    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *later = &c->histories[i];

        for (size_t k = 0; later->generation.number > FIRST_GENERATION && k < c->history_count; k++) {
            struct catalog_history *h = &c->histories[k];

            if (owner_of(c, later) == h->owner && supersedes(later, h) && !generations_superseded(h, later->generation.since_ms))
                h->superseded_ms = later->generation.since_ms;
        }
    }
    for (size_t i = 0; i < c->backup_count; i++) {
        struct catalog_backup *b = &c->backups[i];

        b->superseded = b->damage == NULL && generations_superseded(&c->histories[b->histories[0]], b->manifest.time_ms);
    }
}

const struct catalog_doubt *generations_doubt_at(const struct catalog *c, size_t owner, msec_t time_ms)
{
    for (const struct catalog_history *h = c->histories; h != c->histories + c->history_count; h++)
        if (h->owner == owner && h->doubt.from_ms != 0 && time_ms >= h->doubt.from_ms && !generations_superseded(h, time_ms))
            return &h->doubt;
    return NULL;
}

bool generations_left_behind(const struct catalog *c, const struct catalog_backup *b, msec_t time_ms)
{
    if (b->manifest.cluster && !b->partial) /* each shard finds an earlier backup by itself if it needs one */
        return false;
    if (!generations_superseded(&c->histories[b->histories[0]], time_ms))
        return false;
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].owner == b->owner && !generations_superseded(&c->histories[i], time_ms) && catalog_continues(c, i, b, 0))
            return false;
    return true;
}

enum err generations_check_undisputed(const struct catalog *c, size_t owner)
{
    msec_t active_ms = 0, replaced_ms = 0;
    char active[TIMESTAMP_TEXT_MAX], replaced[TIMESTAMP_TEXT_MAX];

    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];
        msec_t *seen_ms = h->superseded_ms != 0 ? &replaced_ms : &active_ms;

        if (h->owner == owner && h->seen_ms > *seen_ms)
            *seen_ms = h->seen_ms;
    }
    if (!generations_outlives(c, owner, replaced_ms, active_ms))
        return OK;
    return err_set(ERR_INVALID,
                   "the promoted region (generation %" PRIu64
                   ") was last seen at %s UTC, but the one that it replaced went on until %s UTC",
                   generations_newest(c, owner), timestamp_format(active_ms, active), timestamp_format(replaced_ms, replaced));
}

bool generations_outlives(const struct catalog *c, size_t owner, msec_t seen_ms, msec_t other_seen_ms)
{
    return seen_ms > other_seen_ms + catalog_interval_ms(c, owner) + CATALOG_SILENCE_MS_MAX;
}

uint64_t generations_newest(const struct catalog *c, size_t owner)
{
    uint64_t newest = 0;

    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].owner == owner && c->histories[i].generation.number > newest)
            newest = c->histories[i].generation.number;
    return newest;
}
