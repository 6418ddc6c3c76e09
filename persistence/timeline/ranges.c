/*
 * ranges.c - whether a moment can be restored changes only at a backup, at the start or end of a run, and where slots move. So one moment
 * is tried for each interval between these.
 */
#include "persistence/timeline/ranges.h"

#include "base/alloc.h"

#include <stdlib.h>

static void moment_add(struct buf *moments, msec_t time_ms)
{
    buf_append(moments, &time_ms, sizeof time_ms);
}

static int by_time(const void *a, const void *b)
{
    msec_t left = *(const msec_t *)a, right = *(const msec_t *)b;

    return (left > right) - (left < right);
}

/* The first moment of each interval, ascending. */
static void moments_collect(const struct catalog *c, size_t owner, struct buf *out)
{
    moment_add(out, c->owners[owner].seen_ms + 1);
    for (size_t i = 0; i < c->backup_count; i++)
        if (c->backups[i].owner == owner) {
            moment_add(out, c->backups[i].manifest.time_ms);
            moment_add(out, c->backups[i].manifest.time_ms + 1);
        }
    for (size_t i = 0; i < c->run_count; i++) {
        const struct catalog_run *r = &c->runs[i];

        if (c->histories[r->history].owner != owner)
            continue;
        moment_add(out, c->histories[r->history].started_ms);
        moment_add(out, r->run.reached_ms + 1);
        if (c->histories[r->history].superseded_ms != 0)
            moment_add(out, c->histories[r->history].superseded_ms);
        for (size_t k = 0; k < r->notes.changes.count; k++) {
            const struct archive_change *change = &r->notes.changes.all[k];

            moment_add(out, change->time_ms);
            if (change->from_ms < change->time_ms)
                moment_add(out, change->from_ms + 1);
        }
    }
    qsort(out->data, out->size / sizeof(msec_t), sizeof(msec_t), by_time);
}

/* Extends the last range if it is of the same kind. A gap keeps its first reason, unless a later one is more than "not archived yet". */
static void range_add(struct ranges *r, const struct range *next, const char *gap)
{
    struct range *last = r->count > 0 ? &r->all[r->count - 1] : NULL;

    if (last == NULL || (last->gap == NULL) != (gap == NULL)) {
        ALLOC_GROW_BY_COUNT(r->all, r->count);
        last = &r->all[r->count++];
        *last = *next;
    }
    last->to_ms = next->to_ms;
    if (gap != NULL && (last->gap == NULL || (last->failure == SOURCES_NOT_YET && next->failure != SOURCES_NOT_YET))) {
        free(last->gap);
        last->gap = xstrdup(gap);
        last->failure = next->failure;
    }
}

/* Adds an interval to the ranges, according to its first moment. b: the backup before it; NULL: none. */
typedef void interval_add(struct source_finder *f, const struct catalog_backup *b, bool is_backup, struct range *next, struct ranges *out);

static void add_restorable(struct source_finder *f, const struct catalog_backup *b, bool is_backup, struct range *next, struct ranges *out)
{
    const struct until u = {.wanted = true, .time_ms = next->from_ms, .position = UINT64_MAX};
    struct sources sources = {.count = 0};
    bool restorable;

    if (b == NULL)
        return;
    restorable = is_backup || sources_find(f, b, &u, &sources) == OK;
    next->failure = sources_failure(f);
    range_add(out, next, restorable ? NULL : err_text());
    sources_free(&sources);
}

static void add_archived(struct source_finder *f, const struct catalog_backup *b, bool is_backup, struct range *next, struct ranges *out)
{
    bool archived;

    if (is_backup) /* a backup covers its own moment, but that says nothing about the log */
        return;
    archived = sources_check_archived(f, b, next->from_ms) == OK;
    next->failure = sources_failure(f);
    range_add(out, next, archived ? NULL : err_text());
}

static void intervals_add(const struct catalog *c, size_t owner, struct ranges *out, interval_add *add)
{
    struct source_finder *finder = source_finder_new(c, owner);
    struct buf collected = {0};
    const msec_t *moments;

    *out = (struct ranges){.count = 0};
    moments_collect(c, owner, &collected);
    moments = (const msec_t *)collected.data;
    for (size_t i = 0; i + 1 < collected.size / sizeof *moments && moments[i] <= c->owners[owner].seen_ms; i++) {
        const struct until u = {.wanted = true, .time_ms = moments[i], .position = UINT64_MAX};
        struct range next = {.from_ms = moments[i], .to_ms = moments[i + 1] - 1};
        const struct catalog_backup *b;

        if (next.from_ms > next.to_ms)
            continue;
        b = sources_backup_before(c, owner, &u, 0);
        add(finder, b, b != NULL && b->owner == owner && b->manifest.time_ms == u.time_ms, &next, out);
    }
    buf_free(&collected);
    source_finder_free(finder);
}

void ranges_find(const struct catalog *c, size_t owner, struct ranges *out)
{
    intervals_add(c, owner, out, add_restorable);
}

void ranges_find_archived(const struct catalog *c, size_t owner, struct ranges *out)
{
    intervals_add(c, owner, out, add_archived);
}

void ranges_free(struct ranges *r)
{
    for (size_t i = 0; i < r->count; i++)
        free(r->all[i].gap);
    free(r->all);
}
