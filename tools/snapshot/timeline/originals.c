/*
 * originals.c - see originals.h.
 */
#include "tools/snapshot/timeline/originals.h"

#include "base/clock.h"
#include "base/timestamp.h"
#include "persistence/restored.h"
#include "persistence/timeline/copies.h"
#include "tools/snapshot/timeline/recent.h"

#include <stdio.h>

#define MOVED_OR_COPIED "a master that has just been moved or rebooted may be a copy"

enum { ORIGINAL_DAYS = 8 }; /* by then, an original with weekly backups has shown that it still runs beside its copy */

static msec_t moment_of(const struct catalog_owner *o, const struct until *u)
{
    if (u->wanted)
        return u->time_ms;
    return o->newest != NULL ? o->newest->manifest.time_ms : 0;
}

/* A master archives as soon as it starts, so one that has stopped cleanly is awaited only for as long as a restart takes. */
static msec_t round_of(const struct catalog *c, const struct catalog_history *h)
{
    const struct archive_run *run = &h->last_run->run;
    bool has_stopped;

    if (archive_has_stopped(c->vfs, c->log_dir, run, &has_stopped) != OK || !has_stopped)
        return recent_round_of(h);
    return clock_ms(CLOCK_REALTIME) < run->reached_ms + RECENT_OVERDUE_MS ? run->reached_ms : 0;
}

/* The first round that is awaited; 0: none. */
static msec_t awaited_round(const struct catalog *c, size_t owner, const struct until *u)
{
    msec_t first_ms = 0;

    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];
        msec_t due_ms;

        if (recent_round_of(h) == 0 || h->owner == CATALOG_NONE || (owner != CATALOG_NONE && h->owner != owner))
            continue;
        due_ms = copies_await(c, i, moment_of(&c->owners[h->owner], u)) ? round_of(c, h) : 0;
        if (due_ms != 0 && (first_ms == 0 || due_ms < first_ms))
            first_ms = due_ms;
    }
    return first_ms;
}

enum err originals_read_catalog(struct stored r, struct catalog_options o, const struct until *u, struct catalog **out)
{
    const msec_t deadline_ms = clock_ms(CLOCK_REALTIME) + RECENT_WAIT_MS_MAX;

    for (bool first = true;; first = false) {
        msec_t round_ms;

        TRY(u->wanted && u->time_ms == INT64_MAX ? recent_read_catalog(r, o, out) : catalog_read_with(r, o, out));
        round_ms = awaited_round(*out, CATALOG_NONE, u);
        if (first && round_ms != 0 && round_ms <= deadline_ms)
            fprintf(stderr, MOVED_OR_COPIED ": waiting to see whether an original still archives\n");
        if (!recent_wait(round_ms, deadline_ms, false))
            return OK;
        catalog_free(*out);
        *out = NULL;
    }
}

enum err originals_check(const struct catalog *c, size_t owner, const struct until *u)
{
    const msec_t round_ms = awaited_round(c, owner, u);
    char time[TIMESTAMP_TEXT_MAX];

    if (round_ms == 0)
        return OK;
    return err_set(ERR_BUSY, MOVED_OR_COPIED ", whose original may still be running: the repository will show that by %s UTC",
                   timestamp_format(round_ms + RECENT_OVERDUE_MS, time));
}

/* 0: not all of them were moved. */
static msec_t all_moved_ms(const struct catalog *c, const struct catalog_backup *earlier, const struct catalog_backup *later)
{
    msec_t last_ms = 0;

    for (size_t *now = later->histories; now < later->histories + later->manifest.count; now++)
        for (size_t *before = earlier->histories; before < earlier->histories + earlier->manifest.count; before++) {
            size_t move;
            msec_t moved_ms;

            if (catalog_root_since_reset(c, *now) != catalog_root_since_reset(c, *before))
                continue;
            if ((move = catalog_first_move(c, *now, *before)) == CATALOG_NONE)
                return 0;
            moved_ms = restored_moved_at(c->histories[move].replid);
            last_ms = moved_ms > last_ms ? moved_ms : last_ms;
        }
    return last_ms;
}

bool originals_may_be_copy(const struct catalog *c, const struct catalog_backup *earlier, const struct catalog_backup *later)
{
    const msec_t moved_ms = all_moved_ms(c, earlier, later);

    return moved_ms != 0 && c->owners[earlier->owner].newest->manifest.time_ms - moved_ms < ORIGINAL_DAYS * INT64_C(86400000);
}

/* A machine may have been rebooted before it was copied, and a copy after its start, so this names every backup that may be the one. */
void originals_warn(const struct catalog *c, const struct catalog_backup *latest)
{
    const struct catalog_backup *later = latest;

    for (const struct catalog_backup *b = latest; b-- > c->backups;) {
        if (b->damage != NULL || !catalog_same_series(c, b, latest))
            continue;
        if (c->histories[b->histories[0]].last_run == NULL && originals_may_be_copy(c, b, later))
            fprintf(stderr,
                    "warning: all masters were moved or rebooted after backup %s. If backup %s (%s) is of a copy of the machines, "
                    "restore the earlier one by name\n",
                    b->name, later->name, later->manifest.nodes[0].address);
        later = b;
    }
}
