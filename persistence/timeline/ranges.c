/*
 * ranges.c - whether a moment can be restored changes only at a backup, at the start or end of a run, at a takeover, and where slots
 * move. So one moment is tried for each interval between these.
 */
#include "persistence/timeline/ranges.h"

#include "base/alloc.h"
#include "persistence/timeline/unarchived.h"

#include <stdlib.h>

enum { LATE_MS = 15 * 60 * 1000 };

#define NO_BACKUP "the repository has no backup that the archived log continues"

static void moment_add(struct buf *moments, msec_t time_ms)
{
    buf_append(moments, &time_ms, sizeof time_ms);
}

static int by_time(const void *a, const void *b)
{
    msec_t left = *(const msec_t *)a, right = *(const msec_t *)b;

    return (left > right) - (left < right);
}

/* A replaced master that stays idle keeps the data with which its successor began. */
static bool is_later_base(const struct catalog *c, const struct catalog_backup *b, size_t owner)
{
    return b->damage == NULL && b->owner == c->owners[owner].from && b->manifest.time_ms > c->owners[owner].started_ms &&
           catalog_is_continued_by(c, b, owner);
}

static void moments_collect(const struct catalog *c, size_t owner, struct buf *out)
{
    const struct catalog_promotion *promotion = &c->owners[owner].unrecorded;

    moment_add(out, c->owners[owner].seen_ms + 1);
    if (promotion->reason[0] != '\0' && promotion->since_ms < c->owners[owner].seen_ms)
        moment_add(out, promotion->since_ms + 1);
    for (size_t i = 0; i < c->backup_count; i++)
        if (c->backups[i].owner == owner || is_later_base(c, &c->backups[i], owner)) {
            moment_add(out, c->backups[i].manifest.time_ms);
            moment_add(out, c->backups[i].manifest.time_ms + 1);
        }
    for (size_t i = 0; i < c->run_count; i++) {
        const struct catalog_run *r = &c->runs[i];

        if (c->histories[r->history].owner != owner)
            continue;
        moment_add(out, c->histories[r->history].started_ms);
        moment_add(out, r->run.begun_ms + 1);
        moment_add(out, r->removed_ms);
        moment_add(out, r->returned_ms);
        moment_add(out, r->contested_ms);
        moment_add(out, r->moves_from_ms);
        moment_add(out, r->moves_to_ms + 1);
        for (size_t h = r->history; h != CATALOG_NONE && c->histories[h].fork >= r->first; h = c->histories[h].parent) {
            moment_add(out, c->histories[h].inherited_ms);
            moment_add(out, catalog_began_ms(&c->histories[h]));
        }
        moment_add(out, r->run.reached_ms + 1);
        moment_add(out, c->histories[r->history].doubt.from_ms);
        if (c->histories[r->history].superseded_ms != 0)
            moment_add(out, c->histories[r->history].superseded_ms);
        for (size_t k = 0; k < r->notes.changes.count; k++) {
            const struct archive_change *change = &r->notes.changes.all[k];

            moment_add(out, change->time_ms);
            if (change->from_ms < change->time_ms)
                moment_add(out, change->from_ms + 1);
        }
    }
}

size_t ranges_moments(const struct catalog *c, size_t owner, msec_t **out)
{
    struct buf collected = {0};
    size_t count = 0;
    msec_t *all;

    moments_collect(c, owner, &collected);
    *out = all = xmalloc(collected.size);
    memcpy(all, collected.data, collected.size);
    qsort(all, collected.size / sizeof *all, sizeof *all, by_time);
    for (size_t i = 0; i < collected.size / sizeof *all && all[i] <= c->owners[owner].seen_ms + 1; i++)
        if (all[i] > (count > 0 ? all[count - 1] : 0))
            all[count++] = all[i];
    buf_free(&collected);
    return count;
}

/* Extends the last range if it is of the same kind. A gap keeps its first reason, unless a later one is more than "not archived yet". */
static void range_add(struct ranges *r, const struct range *next, const char *gap)
{
    struct range *last = r->count > 0 ? &r->all[r->count - 1] : NULL;

    if (r->count == 0 || (last->gap == NULL) != (gap == NULL)) {
        ALLOC_GROW_BY_COUNT(r->all, r->count);
        last = &r->all[r->count++];
        *last = *next;
    }
    last->to_ms = next->to_ms;
    if (gap != NULL && (last->gap == NULL || (lack_is_early_end(last->lack) && next->lack > last->lack))) {
        free(last->gap);
        last->gap = xstrdup(gap);
        last->lack = next->lack;
    }
}

static struct question question_at(const struct catalog *c, size_t owner, msec_t time_ms)
{
    struct question q = {.until = until_time(time_ms)};

    q.backup = sources_backup_before(c, owner, &q.until, 0);
    return q;
}

static void intervals_add(const struct catalog *c, size_t owner, struct ranges *out, bool log_only)
{
    struct judge *judge = judge_new(c, owner);
    msec_t *moments;
    size_t count = ranges_moments(c, owner, &moments);

    *out = (struct ranges){.count = 0};
    for (size_t i = 0; i + 1 < count; i++) {
        struct question q = question_at(c, owner, moments[i]);
        struct range next = {.from_ms = moments[i], .to_ms = moments[i + 1] - 1, .lack = LACK_GAP};
        struct verdict v;

        q.log_only = log_only;
        if (log_only && q.backup != NULL && q.backup->manifest.time_ms == moments[i]) /* a backup says nothing about the log */
            continue;
        if (log_only || q.backup != NULL) {
            bool complete = verdict_at(judge, &q, &v);

            next.lack = v.lacks.first;
            range_add(out, &next, complete ? NULL : v.lacks.reason);
            sources_free(&v.sources);
        } else if (out->count > 0) {
            range_add(out, &next, NO_BACKUP);
        }
    }
    free(moments);
    judge_free(judge);
}

void ranges_find(const struct catalog *c, size_t owner, struct ranges *out)
{
    intervals_add(c, owner, out, false);
}

void ranges_find_archived(const struct catalog *c, size_t owner, struct ranges *out)
{
    intervals_add(c, owner, out, true);
}

void ranges_free(struct ranges *r)
{
    for (size_t i = 0; i < r->count; i++)
        free(r->all[i].gap);
    free(r->all);
}

/* Masters archive at different times, so the last moments are always incomplete. A slot's new owner needs a moment to say so, too. */
static bool is_usual_end(const struct catalog *c, size_t owner, const struct range *last)
{
    if (!lack_is_early_end(last->lack))
        return last->lack == LACK_NO_OWNER && last->to_ms - last->from_ms < CATALOG_SUCCESSOR_MS;
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (r->shortened && c->histories[r->history].owner == owner && c->histories[r->history].seen_ms == last->to_ms)
            return true; /* its master has stepped down, and all its writes can be restored */
    return last->to_ms - last->from_ms < catalog_interval_ms(c, owner) + LATE_MS;
}

struct end_check {
    const struct catalog *catalog;
    size_t owner;
    msec_t handover_ms; /* the time that a successor gets to archive */
    struct judge *judge;
    struct range end;
    bool settled;
};

/* Judges the interval from end.from_ms to next_ms. Returns ERR_AGAIN if the archive is incomplete from there on in the usual way. */
static enum err interval_check(struct end_check *k, msec_t next_ms)
{
    struct question q = question_at(k->catalog, k->owner, k->end.from_ms);
    struct verdict v;
    bool complete;

    if (q.backup == NULL)
        return err_set(ERR_NOT_FOUND, NO_BACKUP);
    q.is_last = true;
    complete = verdict_at(k->judge, &q, &v);
    sources_free(&v.sources);
    k->end.lack = v.lacks.first;
    k->settled &= k->end.lack != LACK_HANDOVER && memchr(v.lacks.of_slot, LACK_NO_OWNER, SLOTS) == NULL;
    if (complete || (k->end.lack == LACK_HANDOVER && k->end.to_ms + 1 - next_ms < k->handover_ms))
        return OK;
    return is_usual_end(k->catalog, k->owner, &k->end) ? ERR_AGAIN : err_set(ERR_NOT_FOUND, "%s", v.lacks.reason);
}

/* A backup does not end the time of two masters, but that shows only when the second one archives again. */
static bool may_contest_again(const struct catalog *c, size_t owner)
{
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (c->histories[r->history].owner == owner && catalog_is_contested_at(r, r->run.reached_ms) &&
            c->owners[owner].seen_ms - r->run.reached_ms < catalog_interval_ms(c, owner) + LATE_MS)
            return true;
    return false;
}

static enum err end_check(const struct catalog *c, size_t owner, msec_t handover_ms, bool *settled)
{
    struct end_check k = {c, owner, handover_ms, judge_new(c, owner), .end.to_ms = c->owners[owner].seen_ms, .settled = true};
    msec_t *moments;
    enum err e = ERR_AGAIN;

    for (size_t i = ranges_moments(c, owner, &moments); i > 1 && e == ERR_AGAIN; i--) {
        k.end.from_ms = moments[i - 2];
        e = interval_check(&k, moments[i - 1]);
    }
    free(moments);
    judge_free(k.judge);
    *settled = k.settled && !may_contest_again(c, owner);
    return e == ERR_AGAIN ? OK : e;
}

enum err ranges_check_present(const struct catalog *c, size_t owner)
{
    return end_check(c, owner, 0, &(bool){false});
}

enum err ranges_check_running(const struct catalog *c, size_t owner, bool *settled)
{
    return end_check(c, owner, unarchived_exists(c, owner) ? 0 : CATALOG_SUCCESSOR_MS, settled);
}
