/*
 * coverage.c - reports the ranges in which the verdict finds changes missing, as far as they overlap the searched time.
 */
#include "tools/snapshot/timeline/coverage.h"

#include "persistence/timeline/ranges.h"
#include "tools/snapshot/timeline/recent.h"

#include <stdio.h>

static bool is_wanted(const struct coverage *c, size_t owner)
{
    const struct catalog_owner *o = &c->catalog->owners[owner];

    return (c->owner == CATALOG_NONE ? o->origin != CATALOG_DISCARDED && !o->is_redundant : c->owner == owner) &&
           catalog_archives(c->catalog, owner);
}

/* Returns the last moment that all masters of the owner have archived. The caller frees the ranges. */
static msec_t archive_end(const struct catalog *c, size_t owner, struct ranges *out)
{
    msec_t end_ms = 0;

    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++)
        if (c->histories[r->history].owner == owner && r->run.reached_ms > end_ms)
            end_ms = r->run.reached_ms;
    ranges_find_archived(c, owner, out);
    if (out->count > 0 && out->all[out->count - 1].gap != NULL && out->all[out->count - 1].from_ms <= end_ms)
        end_ms = out->all[out->count - 1].from_ms - 1;
    return end_ms;
}

static bool is_missed(const struct coverage *c, const struct range *r)
{
    return r->gap != NULL && r->from_ms <= c->until_ms && r->to_ms >= c->since_ms;
}

static void owner_print(const struct coverage *c, size_t owner)
{
    char from[MOMENT_TEXT_MAX], to[MOMENT_TEXT_MAX], which[CATALOG_OWNER_ID_BYTES + 16] = "";
    struct ranges ranges;
    msec_t end_ms = archive_end(c->catalog, owner, &ranges);

    if (c->catalog->owner_count > 1)
        snprintf(which, sizeof which, " for owner %s", c->catalog->owners[owner].id);
    for (size_t i = 0; i < ranges.count; i++) {
        const struct range *r = &ranges.all[i];

        if (is_missed(c, r) && r->lack == LACK_GAP)
            fprintf(stderr, "warning: the archive has a gap from %s to %s, so changes of that time may be missing\n",
                    moment_format(r->from_ms, from), moment_format(r->to_ms, to));
        else if (is_missed(c, r))
            fprintf(stderr, "warning: the search is incomplete from %s to %s%s: %s%s\n", moment_format(r->from_ms, from),
                    moment_format(r->to_ms, to), which, r->gap,
                    r->lack == LACK_NOT_YET && i + 1 == ranges.count ? ". Use --wait to wait for the masters that are running" : "");
    }
    if (end_ms < c->until_ms)
        fprintf(stderr, "the archive ends at %s%s\n", moment_format(end_ms, to), which);
    ranges_free(&ranges);
}

void coverage_print(const struct coverage *c)
{
    for (size_t owner = 0; owner < c->catalog->owner_count; owner++)
        if (is_wanted(c, owner))
            owner_print(c, owner);
}

msec_t coverage_next_round(const struct coverage *c)
{
    msec_t first_ms = 0;

    for (size_t owner = 0; owner < c->catalog->owner_count; owner++) {
        msec_t next_ms = is_wanted(c, owner) ? recent_next_round(c->catalog, owner, c->until_ms) : 0;
        struct ranges ranges = {.count = 0};

        if (next_ms != 0 && archive_end(c->catalog, owner, &ranges) < c->until_ms && (first_ms == 0 || next_ms < first_ms))
            first_ms = next_ms;
        ranges_free(&ranges);
    }
    return first_ms;
}

static bool is_covered(const struct coverage *c, size_t owner)
{
    struct ranges ranges;
    bool covered = archive_end(c->catalog, owner, &ranges) >= c->until_ms;

    for (size_t i = 0; i < ranges.count; i++)
        covered = covered && (!is_missed(c, &ranges.all[i]) || ranges.all[i].lack == LACK_TAKEOVER); /* those changes were undone */
    ranges_free(&ranges);
    return covered;
}

enum err coverage_check(const struct coverage *c)
{
    bool has_choice = c->owner == CATALOG_NONE && c->catalog->owner_count > 1;

    for (size_t owner = 0; owner < c->catalog->owner_count; owner++)
        if (is_wanted(c, owner) ? !is_covered(c, owner) : owner == c->owner)
            return err_set(ERR_NOT_FOUND, "entries may be missing, because not all masters of %s have archived the searched time%s",
                           c->catalog->owners[owner].id, has_choice ? ". Use --owner to search only one server or cluster" : "");
    return OK;
}
