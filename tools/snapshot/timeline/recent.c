/*
 * recent.c - a master counts as archiving until a round is overdue. Its notes say how often it archives.
 */
#include "tools/snapshot/timeline/recent.h"

#include "base/clock.h"
#include "base/timestamp.h"
#include "persistence/frame.h"
#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/timeline/entry.h"

#include <stdio.h>
#include <stdlib.h>

enum { INTERVAL_S_OF_OLDER_VERSIONS = 60, LOOK_MS = 500, FLUSHES_APART_MS_MAX = 60000 };

/* ---- The entry ---- */

struct lookup {
    struct moment_entry entry;
    bool found, flushes;
    msec_t time_ms;
    struct buf command; /* the first one of the frame */
};

static bool has_flush(const struct frame *f)
{
    for (uint32_t i = 0; i < f->effects; i++) {
        struct journal_effect effect = frame_effect(f, i);

        if (journal_kind_of(&effect) == JOURNAL_FLUSH)
            return true;
    }
    return false;
}

static bool look_at(void *lookup, const struct frame *f)
{
    const struct entry_filter any = {.db = -1};
    struct frame_walk walk = frame_walk_begin(f);
    struct journal_effect effect;
    struct lookup *l = lookup;

    l->found = f->head.start == l->entry.position && moment_entry_of(f->head.history, 0).history == l->entry.history;
    l->time_ms = f->head.time_ms;
    l->flushes = has_flush(f);
    while (l->found && l->command.size == 0 && frame_walk_next(&walk, &effect))
        if (entry_matches(&any, &effect, walk.text))
            entry_format(walk.text, false, &l->command);
    return false;
}

/* own: only in the runs of the master that wrote it. Those of its successors may have copies. */
static enum err look_up(const struct catalog *c, bool own, struct lookup *l, size_t *owner)
{
    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count && !l->found; r++) {
        if (l->entry.position < r->first || l->entry.position >= r->run.reached ||
            !(own ? until_entry_is_of(c, r->history, l->entry) : until_leads_through(c, r->history, l->entry)))
            continue;
        TRY(catalog_frames(c, r, l->entry.position, look_at, l));
        *owner = c->histories[r->history].owner;
    }
    return OK;
}

enum err recent_entry_find(const struct catalog *c, struct until *u, size_t *owner)
{
    char entry[MOMENT_TEXT_MAX], time[PROGRESS_TEXT_MAX];
    struct lookup l = {.entry = u->entry};
    enum err e = look_up(c, true, &l, owner);

    if (e == OK)
        e = look_up(c, false, &l, owner);
    if (e == OK && !l.found)
        e = err_set(ERR_INVALID, "the archived log has no entry %s: \"cairn-snapshot log\" lists them",
                    moment_entry_format(l.entry, entry));
    if (e == OK && u->time_ms == INT64_MAX) {
        buf_append_byte(&l.command, '\0');
        printf("--before %s is the change at %s UTC: %s\n", moment_entry_format(l.entry, entry), timestamp_format(l.time_ms, time),
               (const char *)l.command.data);
        u->time_ms = l.time_ms - 1;
        u->before_flush = l.flushes;
    }
    buf_free(&l.command);
    return e;
}

bool recent_entry_is_in(const struct catalog *c, const struct catalog_backup *b, struct moment_entry entry)
{
    for (size_t node = 0; node < b->manifest.count; node++)
        if (b->manifest.nodes[node].position > entry.position && until_leads_through(c, b->histories[node], entry))
            return true;
    return false;
}

static bool warn_of_flush(void *until_ms, const struct frame *f)
{
    msec_t earlier_ms = *(msec_t *)until_ms + 1 - f->head.time_ms;
    char entry[MOMENT_TEXT_MAX];

    if (earlier_ms > 0 && earlier_ms <= FLUSHES_APART_MS_MAX && has_flush(f))
        fprintf(stderr, "warning: another master was flushed %lld ms before that entry, so its keys are not restored. To get them, use "
                        "--before %s\n", (long long)earlier_ms,
                moment_entry_format(moment_entry_of(f->head.history, f->head.start), entry));
    return earlier_ms > 0;
}

void recent_warn_of_flushes(const struct catalog *c, size_t owner, const struct until *u)
{
    msec_t until_ms = u->time_ms, since_ms = until_ms - FLUSHES_APART_MS_MAX;

    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++) {
        lsn_t start;

        if (c->histories[r->history].owner != owner || r->run.reached_ms < since_ms || r->run.begun_ms > until_ms ||
            until_leads_through(c, r->history, u->entry))
            continue;
        if (catalog_position_at(c, r, since_ms, &start) != OK || catalog_frames(c, r, start, warn_of_flush, &until_ms) != OK)
            fprintf(stderr, "warning: cannot check whether another master was flushed before that entry: %s\n", err_text());
    }
}

/* ---- The end of the log ---- */

msec_t recent_round_of(const struct catalog_history *h)
{
    const struct catalog_run *r = h->last_run;
    msec_t due_ms;

    if (r == NULL || r->notes.stepped_down || r->replaced)
        return 0;
    due_ms = r->run.reached_ms + 1000 * (msec_t)(r->notes.interval_s > 0 ? r->notes.interval_s : INTERVAL_S_OF_OLDER_VERSIONS);
    return clock_ms(CLOCK_REALTIME) < due_ms + RECENT_OVERDUE_MS ? due_ms : 0;
}

static bool awaits_successor(const struct catalog *c)
{
    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];

        if (catalog_is_end(c, i) && catalog_ends_in_service(h) && catalog_run_has_data(h->last_run) && h->last_run->notes.stepped_down &&
            llabs(clock_ms(CLOCK_REALTIME) - h->seen_ms) < CATALOG_SUCCESSOR_MS)
            return true;
    }
    return false;
}

enum err recent_read_catalog(struct stored r, struct catalog_options o, struct catalog **out)
{
    const msec_t deadline_ms = clock_steady_ms() + 2 * (msec_t)CATALOG_SUCCESSOR_MS; /* a rolling restart hands over again and again */

    for (;;) {
        TRY(catalog_read_with(r, o, out));
        if (!awaits_successor(*out) || clock_steady_ms() > deadline_ms)
            return OK;
        catalog_free(*out);
        *out = NULL;
        clock_nap_ms(LOOK_MS);
    }
}

msec_t recent_next_round(const struct catalog *c, size_t owner, msec_t time_ms)
{
    msec_t next_ms = 0;

    for (const struct catalog_history *h = c->histories; h < c->histories + c->history_count; h++) {
        const msec_t due_ms = h->owner == owner ? recent_round_of(h) : 0;

        if (due_ms != 0 && h->last_run->run.reached_ms < time_ms && (next_ms == 0 || due_ms < next_ms))
            next_ms = due_ms;
    }
    return next_ms;
}

bool recent_wait(msec_t round_ms, msec_t deadline_ms, bool first)
{
    msec_t now_ms = clock_ms(CLOCK_REALTIME);

    if (round_ms == 0 || round_ms > deadline_ms || now_ms > deadline_ms)
        return false;
    if (first)
        fprintf(stderr, "waiting for the archive to reach that moment\n");
    clock_nap_ms(round_ms > now_ms ? round_ms - now_ms + LOOK_MS : LOOK_MS);
    return true;
}
