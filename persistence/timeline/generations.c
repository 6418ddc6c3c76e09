/*
 * generations.c - a history is superseded from the moment at which a node of its owner first served in a later generation.
 */
#include "persistence/timeline/generations.h"

enum { FIRST_GENERATION = 1 }; /* it begins when the nodes get a region, and replaces nobody */

void generations_note(struct catalog_history *h, struct archive_generation generation)
{
    if (generation.number > h->generation.number ||
        (generation.number == h->generation.number && generation.since_ms < h->generation.since_ms))
        h->generation = generation;
}

/* A history without a generation may also be from after the regions, as when a group has become a single server again. */
static bool supersedes(const struct catalog_history *later, const struct catalog_history *h)
{
    return later->owner == h->owner && later->generation.number > h->generation.number &&
           (h->generation.number != 0 || h->started_ms < later->generation.since_ms);
}

void generations_settle(struct catalog *c)
{
    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *later = &c->histories[i];

        for (size_t k = 0; later->generation.number > FIRST_GENERATION && k < c->history_count; k++) {
            struct catalog_history *h = &c->histories[k];

            if (supersedes(later, h) && !generations_superseded(h, later->generation.since_ms))
                h->superseded_ms = later->generation.since_ms;
        }
    }
    for (size_t i = 0; i < c->backup_count; i++) {
        struct catalog_backup *b = &c->backups[i];

        b->superseded = b->damage == NULL && generations_superseded(&c->histories[b->histories[0]], b->manifest.time_ms);
    }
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
