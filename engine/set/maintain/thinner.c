/*
 * thinner.c - the thread that has files rewritten where reads pass over many deleted rows (engine/store/dense.c): of a collection that
 * has shrunk, of a slot whose keys came and went; and has them merged where reads ask many (engine/store/level0.c).
 *
 * It also gives the space of deleted data back (reclaim.c). It works for a quarter of its time at most, however many such places there are.
 * It takes no pauses while it removes deleted rows on a node without writes, or runs a compaction that an operator has asked for.
 */
#include "engine/set/maintain/maintain_priv.h"

#include "base/clock.h"
#include "base/duty_cycle.h"
#include "base/log.h"
#include "engine/set/copy/range.h"
#include "engine/set/maintain/reclaim_priv.h"
#include "engine/set/writer/quiet.h"

enum { LOOK_MS = 50, WORK_PERCENT = 25, REST_MS_MAX = 60000 };

static void thin_out(struct set *s)
{
    enum err e = set_flush_memtables(s); /* the deletions may still be in them */

    if (e == OK)
        e = store_thin_out(s->store);
    if (e != OK && e != ERR_AGAIN) /* the next walk reports it again */
        log_event(LOG_WARNING, "store: cannot reclaim the space of deleted data yet: %s", err_text());
}

static void merge(struct set *s)
{
    enum err e = store_merge(s->store);

    if (e != OK && e != ERR_AGAIN) /* reads go on without */
        log_event(LOG_WARNING, "store: cannot compact the database files: %s", err_text());
}

/* A database was flushed inside a transaction. */
static void compact_flushed(struct set *s)
{
    struct space *space;
    uint64_t freed;

    for (unsigned i = 0, db; (space = set_space_next(s, &i, &db)) != NULL;) {
        if (db >= SET_DATABASES_MAX || !atomic_exchange(&space->compact_wanted, false))
            continue;
        if (range_compact(s, db, 0, SLOTS - 1, &freed) != OK)
            log_event(LOG_WARNING, "store: cannot reclaim the space of flushed database %u yet: %s", db, err_text());
    }
}

/* Does one piece of work. False: there was none. */
static bool work(struct set *s, struct reclaim *reclaim)
{
    if (atomic_exchange(&s->databases.compact_wanted, false))
        compact_flushed(s);
    else if (store_is_dense(s->store))
        thin_out(s);
    else if (reclaim_has_work(s, reclaim))
        reclaim_step(s, reclaim);
    else if (store_merge_pays(s->store))
        merge(s);
    else
        return false;
    return true;
}

void thinner_run(void *set)
{
    struct set *s = set;
    struct reclaim reclaim = {0};
    struct quiet quiet = {0};
    struct duty_cycle duty = {.percent = WORK_PERCENT, .rest_ms_max = REST_MS_MAX};

    while (!s->stopping) {
        int64_t now = clock_ms(CLOCK_MONOTONIC);
        bool idle = quiet_look(&quiet, s);

        if (reclaim_is_urgent(s) || (idle && reclaim_has_work(s, &reclaim))) {
            reclaim_step(s, &reclaim);
        } else if ((duty_cycle_may_work(&duty, now) || (idle && store_is_dense(s->store))) && work(s, &reclaim)) {
            duty_cycle_charge(&duty, now, clock_ms(CLOCK_MONOTONIC));
            (void)background_sleep(&s->maintenance->thinner, LOOK_MS);
        } else {
            (void)background_wait(&s->maintenance->thinner, idle ? QUIET_REST_MS : LOOK_MS);
        }
    }
    reclaim_fini(&reclaim);
}
