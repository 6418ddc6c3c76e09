/*
 * unarchived.c - see unarchived.h. server/snapshot/overdue.c and archiver.c write the records.
 */
#include "persistence/timeline/unarchived.h"

bool unarchived_is_open_end(const struct catalog *c, const struct catalog_run *r)
{
    const struct catalog_history *h = &c->histories[r->history];

    return h->last_run == r && h->owner != CATALOG_NONE && !r->notes.stepped_down && catalog_ends_in_service(h) &&
           catalog_is_end(c, r->history);
}

static bool has_ended_before(const struct catalog *c, const struct catalog_run *r, msec_t time_ms)
{
    bool has_stopped;

    return time_ms > r->run.reached_ms + r->notes.interval_s * INT64_C(1000) + CATALOG_OVERDUE_MS ||
           (time_ms >= r->run.reached_ms && archive_has_stopped(c->vfs, c->log_dir, &r->run, &has_stopped) == OK && has_stopped);
}

static bool is_turned_off(const struct catalog *c, size_t owner)
{
    const struct catalog_backup *newest = c->owners[owner].newest;

    for (const struct catalog_run *r = c->runs; newest != NULL && r != c->runs + c->run_count; r++)
        if (c->histories[r->history].owner == owner && unarchived_is_open_end(c, r) && !has_ended_before(c, r, newest->manifest.time_ms))
            return false;
    return newest != NULL;
}

enum err unarchived_read(struct catalog *c)
{
    for (struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++) {
        if (!unarchived_is_open_end(c, r))
            continue;
        TRY(archive_is_unarchived(c->vfs, c->log_dir, &r->run, &r->unarchived));
        r->unarchived = r->unarchived && !is_turned_off(c, c->histories[r->history].owner);
    }
    return OK;
}

bool unarchived_exists(const struct catalog *c, size_t owner)
{
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++)
        if (r->unarchived && c->histories[r->history].owner == owner)
            return true;
    return false;
}
