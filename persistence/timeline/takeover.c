/*
 * takeover.c - a moment is covered if the successor has a later frame of the master of that time, or if the takeover lost nothing.
 */
#include "persistence/timeline/takeover.h"

#include "persistence/restored.h"
#include "persistence/timeline/generations.h"

/* A region is promoted only after the active one has been silent for longer than this. */
enum { HANDOVER_MS_MAX = 1400 };

static bool has_begun(const struct catalog_history *h, msec_t time_ms)
{
    return catalog_began_ms(h) != 0 && catalog_began_ms(h) <= time_ms;
}

/* across_regions: the active region has changed at this takeover or at a neighbouring one. */
static bool lost_nothing(const struct catalog_history *old, const struct catalog_history *young, bool across_regions)
{
    const struct catalog_run *last = old->last_run;

    if (old->backed_up > young->fork || (last != NULL && last->run.reached > young->fork))
        return false;
    if (last != NULL && last->notes.stepped_down && last->run.reached == young->fork &&
        has_begun(young, last->run.reached_ms + HANDOVER_MS_MAX))
        return true;
    if (across_regions && (young->generation.number == 0 || generations_differ(old, young)) &&
        !has_begun(young, young->inherited_ms + HANDOVER_MS_MAX))
        return false;
    return !restored_may_lack_writes(young->replid);
}

bool takeover_covers(const struct catalog *c, size_t former, size_t successor, msec_t time_ms)
{
    const bool across_regions = generations_differ(&c->histories[former], &c->histories[successor]);
    bool covered = true;

    for (size_t i = successor; i != former && !has_begun(&c->histories[i], time_ms); i = c->histories[i].parent) {
        const struct catalog_history *h = &c->histories[i];

        if (catalog_began_ms(h) != 0) /* the later takeovers were after the moment */
            covered = true;
        covered = time_ms < h->inherited_ms || (covered && lost_nothing(&c->histories[h->parent], h, across_regions));
    }
    return covered;
}
