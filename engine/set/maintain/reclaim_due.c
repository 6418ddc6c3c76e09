/*
 * reclaim_due.c - decides when deleted data is worth a compaction.
 *
 * (1) Each range of slots counts how far its data has shrunk since its largest size. Growth is subtracted, so a queue or a cache of steady
 *     size never triggers anything: its new rows make RocksDB compact anyway.
 * (2) A range is compacted when that count is a quarter of the size of its files. So a deleted byte pays for rewriting a few bytes at most.
 * (3) A compaction waits until the deletions have paused, but no longer than a minute.
 * (4) A deleted collection counts once more when the reaper has removed its rows. That may be long after the DEL, or after a restart.
 * (5) After a start or a full sync, the counts are the saved ones (reclaim_saved.c), or an estimate from the number of deletions in the
 *     files and in the replayed log if that is higher.
 */
#include "engine/set/maintain/reclaim_priv.h"

#include "base/clock.h"
#include "engine/set/maintain/maintain_priv.h"
#include "engine/set/writer/reclaim_saved.h"
#include "engine/store/damage.h"

enum {
    LOOK_MS = 900, /* a little less than the thread rests on an idle node */
    PATIENCE_MS = 60000,
    DELETED_PART = 4,
    READ_PER_DELETED_MAX = 16, /* the files that a compaction reads reach beyond its ranges */
    PAUSED_PART = 64,          /* of the count: a smaller growth between two looks is a pause */
    JUDGE_PART = 16,           /* of the count: after this much growth the files are looked at again */
};

/* ---- One database ---- */

static void measure_files(struct set *s, unsigned uid, uint64_t bytes[COMPACTION_RANGES])
{
    struct buf rows[COMPACTION_RANGES + 1] = {0};
    struct slice bounds[COMPACTION_RANGES + 1];

    for (unsigned i = 0; i <= COMPACTION_RANGES; i++) {
        row_slot(&rows[i], i * COMPACTION_RANGE_SLOTS);
        bounds[i] = buf_slice(&rows[i]);
    }
    memset(bytes, 0, COMPACTION_RANGES * sizeof *bytes);
    store_range_bytes(s->store, uid, bounds, COMPACTION_RANGES, bytes);
    for (unsigned i = 0; i <= COMPACTION_RANGES; i++)
        buf_free(&rows[i]);
}

/* Takes the deleted rows to be of average size, and evenly spread. */
static void inherit(struct set *s, struct space *space)
{
    struct compaction_rows files = compaction_count_rows(s->store, atomic_load(&space->uid));
    uint64_t deletions = files.deletions + atomic_load(&space->replayed_deletions), bytes[COMPACTION_RANGES], saved[COMPACTION_RANGES];
    double part = deletions < files.rows ? (double)deletions / (double)files.rows : 1;

    reclaim_load(s, space, saved);
    if (files.rows == 0 || (deletions == 0 && !atomic_load(&space->shrunk_is_saved)))
        return;
    measure_files(s, atomic_load(&space->uid), bytes);
    for (unsigned i = 0; i < COMPACTION_RANGES; i++) {
        uint64_t estimate = (uint64_t)((double)bytes[i] * part), known = saved[i] < bytes[i] ? saved[i] : bytes[i];

        atomic_fetch_add(&space->shrunk[i], known > estimate ? known : estimate);
    }
}

static uint64_t shrunk_bytes(struct space *space)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < COMPACTION_RANGES; i++)
        sum += atomic_load_explicit(&space->shrunk[i], memory_order_relaxed);
    return sum;
}

static void judge(struct set *s, struct reclaim *r, struct space *space)
{
    struct compaction part = {.uid = atomic_load(&space->uid)};
    uint64_t bytes[COMPACTION_RANGES], gain = 0;

    measure_files(s, part.uid, bytes);
    for (unsigned i = 0; i < COMPACTION_RANGES; i++) {
        uint64_t shrunk = atomic_load(&space->shrunk[i]);

        part.wanted[i] = shrunk > 0 && shrunk >= bytes[i] / DELETED_PART;
        if (part.wanted[i])
            gain += shrunk < bytes[i] ? shrunk : bytes[i];
    }
    if (gain < RECLAIM_BYTES_MIN || gain < compaction_bytes_left(s->store, &part) / READ_PER_DELETED_MAX)
        return;
    for (unsigned i = 0; i < COMPACTION_RANGES; i++)
        if (part.wanted[i]) {
            atomic_store(&space->owed[i], true);
            atomic_store(&space->shrunk[i], 0);
        }
    reclaim_add(r, &part);
}

/* ---- All databases ---- */

static void inherit_all(struct set *s, struct reclaim_watch *w)
{
    struct space *space;

    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL && !s->stopping;)
        if (db < SET_DATABASES_MAX && !atomic_exchange(&space->shrunk_is_loaded, true)) {
            inherit(s, space);
            w->judged = 0;
        }
}

static uint64_t all_shrunk_bytes(struct set *s)
{
    struct space *space;
    uint64_t sum = 0;

    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;)
        sum += db < SET_DATABASES_MAX ? shrunk_bytes(space) : 0;
    return sum;
}

/* Whether it is time to compare the counts with the files. */
static bool look(struct set *s, struct reclaim_watch *w, msec_t now_ms)
{
    bool reaping = reaper_is_busy(s), paused;
    uint64_t shrunk = all_shrunk_bytes(s);

    paused = !reaping && shrunk <= w->seen + shrunk / PAUSED_PART;
    w->seen = shrunk;
    w->judged = shrunk < w->judged ? shrunk : w->judged;
    if (!reaping && (shrunk < RECLAIM_BYTES_MIN || shrunk - w->judged < shrunk / JUDGE_PART)) {
        w->waits_since_ms = 0;
        return false;
    }
    if (w->waits_since_ms == 0)
        w->waits_since_ms = now_ms;
    return paused || now_ms - w->waits_since_ms >= PATIENCE_MS;
}

void reclaim_plan_due(struct set *s, struct reclaim *r)
{
    struct reclaim_watch *w = &r->watch;
    msec_t now_ms = clock_steady_ms();
    struct space *space;

    if (now_ms < w->look_ms)
        return;
    w->look_ms = now_ms + LOOK_MS;
    if (store_is_damaged(s->store))
        return;
    inherit_all(s, w);
    if (!look(s, w, now_ms))
        return;
    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;)
        if (db < SET_DATABASES_MAX && shrunk_bytes(space) >= RECLAIM_BYTES_MIN)
            judge(s, r, space);
    w->waits_since_ms = 0;
    w->seen = w->judged = all_shrunk_bytes(s);
}
