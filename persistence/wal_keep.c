/*
 * wal_keep.c - the log's background: the sync of every second, sealing, retention, the disk's free space; and the
 * changes of history, which like those happen seldom.
 *
 * Two threads, so that compression never delays a sync: `syncer` (every second) and `keeper` (when a segment is left,
 * and every second, at low priority).
 */
#include "base/check.h"
#include "base/log.h"
#include "persistence/seal.h"
#include "persistence/wal_priv.h"

#include <inttypes.h>
#include <time.h>
#include <unistd.h>

enum { PAUSE_MS = 1000, PRESENCE_SEGMENTS = 8 };

/* ---- Free space ---- */

void wal_space_ask(struct wal *wal)
{
    uint64_t bytes, reserve = atomic_load(&wal->space_reserve);

    if (wal->vfs->free_space(wal->vfs->context, wal->dir, &bytes) != OK) {
        log_event(LOG_WARNING, "log_free_space_unknown dir=%s %s", wal->dir, err_text());
        atomic_store(&wal->space_left, INT64_MAX); /* not knowing is no reason to refuse writes */
        return;
    }
    if (bytes > INT64_MAX)
        bytes = INT64_MAX;
    atomic_store(&wal->space_left, (int64_t)bytes - (int64_t)reserve);
    bool low = bytes < reserve;

    if (atomic_exchange(&wal->space_low, low) != low)
        log_event(LOG_WARNING, "log_space_low=%d dir=%s free=%" PRIu64, low, wal->dir, bytes);
}

bool wal_space_affords(const struct wal *wal, uint64_t kept_bytes)
{
    const int64_t left = atomic_load(&wal->space_left);

    return left >= 0 && kept_bytes <= (uint64_t)left;
}

/* ---- Sealing ---- */

/* The oldest full segment beyond the newest raw_bytes of full ones. Under load most segments are dropped within seconds:
 * compressing them too was a fifth of the processor time of INCR. */
static bool seal_pick(struct wal *wal, struct wal_segment *out)
{
    msec_t now = wal->vfs->now_ms(wal->vfs->context);
    uint64_t raw = 0;
    bool found = false;

    pthread_mutex_lock(&wal->files_lock);
    for (size_t i = wal->segments_count - 1; i-- > 0;) {
        const struct wal_segment *s = &wal->segments[i];

        if (s->sealed || s->damaged)
            continue;
        raw += s->raw_bytes;
        if (raw > wal->options.raw_bytes && now - s->time_ms >= wal->options.seal_age_ms) {
            *out = *s;
            found = true;
        }
    }
    pthread_mutex_unlock(&wal->files_lock);
    return found;
}

static void seal_mark(struct wal *wal, lsn_t first, bool sealed, uint64_t bytes)
{
    pthread_mutex_lock(&wal->files_lock);
    for (size_t i = 0; i < wal->segments_count; i++) {
        struct wal_segment *s = &wal->segments[i];

        if (s->first != first)
            continue;
        s->sealed = sealed;
        s->damaged = !sealed;
        if (sealed)
            s->bytes = bytes;
    }
    pthread_mutex_unlock(&wal->files_lock);
}

void wal_stop_sealing(struct wal *wal)
{
    atomic_store(&wal->seals_no_more, true);
}

/* Not fatal: the raw file is still there. False: no use to go on now. */
static bool seal_one(struct wal *wal)
{
    struct wal_segment s;
    char name[SEGMENT_NAME_MAX];
    uint64_t bytes;
    enum err e;

    if (atomic_load(&wal->seals_no_more) || atomic_load(&wal->failed) || !seal_pick(wal, &s))
        return false;
    segment_name(name, wal->history.generation, s.first);
    if (!s.synced && wal_sync_to(wal, s.end) != OK) /* a sealed segment is a durable one, also under appendfsync no */
        return false;
    e = seal_segment(wal->vfs, wal->dir, name, s.end, &bytes);
    if (e != OK)
        log_event(LOG_WARNING, "log_seal_failed file=%s/%s error=%s %s", wal->dir, name, err_name(e), err_text());
    if (e != OK && e != ERR_CORRUPT)
        return false; /* tried again in the next round */
    if (e == ERR_CORRUPT)
        atomic_store(&wal->suspect, true);
    seal_mark(wal, s.first, e == OK, bytes);
    return true;
}

/* ---- Retention ---- */

static bool standby_needs(struct wal *wal, const struct wal_segment *s)
{
    return atomic_load(&wal->standby_bytes_max) > 0 && s->end > atomic_load(&wal->standby_from);
}

/* Whether the first segment may go; then *next is where the log begins without it. */
static bool drop_pick(struct wal *wal, struct wal_segment *out, lsn_t *next)
{
    msec_t now = wal->vfs->now_ms(wal->vfs->context), age = atomic_load(&wal->retain_ms);
    uint64_t bytes = 0;
    bool drop;

    pthread_mutex_lock(&wal->files_lock);
    *out = wal->segments[0];
    drop = wal->segments_count > 1 && out->synced && out->end < atomic_load(&wal->floor);
    for (int i = 0; i < WAL_HOLDS_MAX; i++)
        drop = drop && out->end <= wal->holds[i];
    for (size_t i = 0; i < wal->segments_count; i++)
        bytes += wal->segments[i].bytes;
    drop = drop && (bytes > atomic_load(&wal->retain_bytes) || (age > 0 && now - out->time_ms > age) ||
                    wal_space_low(wal)); /* a replica's comfort is not worth refusing writes */
    drop = drop && (!standby_needs(wal, out) || bytes > atomic_load(&wal->standby_bytes_max) || !wal_space_affords(wal, bytes));
    drop = drop || (wal->segments_count > 1 && out->synced && out->end < atomic_load(&wal->floor) &&
                    out->first < atomic_load(&wal->damaged_end));
    if (drop)
        *next = wal->segments[1].first;
    pthread_mutex_unlock(&wal->files_lock);
    return drop;
}

/*
 * Warns at the first of a series of deleted segments that the standby needs. That segment does not always contain the standby's position,
 * because a node that has not learned the position since its start uses 0.
 */
static void report_standby_release(struct wal *wal, const struct wal_segment *s, lsn_t next)
{
    const bool was_needed = standby_needs(wal, s);

    if (was_needed && (!wal->standby_released || s->first <= atomic_load(&wal->standby_from)))
        log_event(LOG_WARNING, "standby_log_released position=%" PRIu64 ": a standby node before this position needs a full sync", next);
    wal->standby_released = was_needed;
}

/* The history file says first that the log begins later; a file that survives the unlink is removed by the next start. */
static bool drop_one(struct wal *wal)
{
    struct wal_segment s;
    struct history h;
    char name[SEGMENT_NAME_MAX], path[VFS_PATH_MAX];
    lsn_t next;
    enum err e;

    if (atomic_load(&wal->failed) || !drop_pick(wal, &s, &next))
        return false;
    wal_history(wal, &h);
    h.first = next;
    segment_name(name, h.generation, s.first);
    vfs_path(path, wal->dir, name);
    e = wal_history_save(wal, &h);
    if (e != OK) {
        log_event(LOG_WARNING, "log_retention_failed dir=%s error=%s %s", wal->dir, err_name(e), err_text());
        return false;
    }
    pthread_mutex_lock(&wal->files_lock);
    wal->history.first = next;
    wal->segments_count--;
    memmove(wal->segments, wal->segments + 1, wal->segments_count * sizeof *wal->segments);
    pthread_mutex_unlock(&wal->files_lock);
    if ((e = wal->vfs->unlink(wal->vfs->context, path)) != OK && e != ERR_NOT_FOUND)
        log_event(LOG_WARNING, "log_unlink_failed file=%s %s", path, err_text());
    report_standby_release(wal, &s, next);
    if (wal_space_low(wal) || standby_needs(wal, &s))
        wal_space_ask(wal);
    return true;
}

void wal_drop_unneeded(struct wal *wal)
{
    pthread_mutex_lock(&wal->keep_lock);
    while (drop_one(wal))
        continue;
    pthread_mutex_unlock(&wal->keep_lock);
}

void wal_keep(struct wal *wal)
{
    pthread_mutex_lock(&wal->keep_lock);
    while (drop_one(wal) || seal_one(wal)) /* dropping comes first: it saves compression, and sealing may never catch up */
        continue;
    pthread_mutex_unlock(&wal->keep_lock);
}

void wal_trim(struct wal *wal, lsn_t floor)
{
    lsn_t old = atomic_load(&wal->floor);

    while (old < floor && !atomic_compare_exchange_weak(&wal->floor, &old, floor))
        continue;
}

void wal_retention_set(struct wal *wal, uint64_t retain_bytes, msec_t retain_ms)
{
    atomic_store(&wal->retain_bytes, retain_bytes);
    atomic_store(&wal->retain_ms, retain_ms);
}

void wal_standby_retention_set(struct wal *wal, lsn_t from, uint64_t bytes_max)
{
    atomic_store(&wal->standby_from, from);
    atomic_store(&wal->standby_bytes_max, bytes_max);
}

int wal_hold(struct wal *wal, lsn_t lsn)
{
    int hold = -1;

    check(lsn != UINT64_MAX);
    pthread_mutex_lock(&wal->files_lock);
    for (int i = 0; i < WAL_HOLDS_MAX && hold < 0; i++)
        if (wal->holds[i] == UINT64_MAX)
            hold = i;
    if (hold >= 0)
        wal->holds[hold] = lsn;
    pthread_mutex_unlock(&wal->files_lock);
    return hold;
}

void wal_hold_move(struct wal *wal, int hold, lsn_t lsn)
{
    check(hold >= 0 && hold < WAL_HOLDS_MAX);
    pthread_mutex_lock(&wal->files_lock);
    wal->holds[hold] = lsn;
    pthread_mutex_unlock(&wal->files_lock);
}

void wal_hold_drop(struct wal *wal, int hold)
{
    wal_hold_move(wal, hold, UINT64_MAX);
}

/* ---- Damage ---- */

bool wal_take_suspicion(struct wal *wal)
{
    return atomic_exchange(&wal->suspect, false);
}

enum err wal_give_up(struct wal *wal, lsn_t position, lsn_t *end)
{
    struct wal_segment current;
    enum err e = OK;

    pthread_mutex_lock(&wal->write_lock);
    current = wal_current_segment(wal);
    if (position >= current.first && current.end > current.first &&
        (e = wal_segment_begin(wal, current.end, wal->written_history, wal->written_db)) != OK)
        e = wal_fail(wal, e);
    pthread_mutex_lock(&wal->files_lock);
    *end = wal->segments[wal->segments_count - 1].first;
    for (size_t i = wal->segments_count; i-- > 0 && wal->segments[i].first > position;)
        *end = wal->segments[i].first;
    if (*end > atomic_load(&wal->damaged_end))
        atomic_store(&wal->damaged_end, *end);
    pthread_mutex_unlock(&wal->files_lock);
    pthread_mutex_unlock(&wal->write_lock);
    return e == OK ? wal_sync_files(wal) : e;
}

lsn_t wal_damaged_end(struct wal *wal)
{
    lsn_t end = atomic_load(&wal->damaged_end);

    return end > 0 && end > wal_trimmed(wal) ? end : 0;
}

/* ---- Threads ---- */

static void syncer_run(void *context)
{
    struct wal *wal = context;

    while (background_wait(&wal->syncer, PAUSE_MS)) {
        lsn_t tail = wal_tail(wal);
        enum err e = wal_fsync_policy(wal) == WAL_FSYNC_NO ? wal_write_to(wal, tail) : wal_sync_to(wal, tail);

        if (e != OK)
            break; /* the hook was told */
        wal_space_ask(wal);
    }
}

static void keeper_run(void *context)
{
    struct wal *wal = context;

    if (!background_lower_priority())
        log_event(LOG_VERBOSE, "log_keeper_priority_unchanged");
    while (background_wait(&wal->keeper, PAUSE_MS)) {
        if (wal_check_presence(wal, PRESENCE_SEGMENTS) != OK)
            log_event(LOG_WARNING, "log_damaged error=\"%s\"", err_text());
        wal_keep(wal);
    }
}

enum err wal_threads_start(struct wal *wal)
{
    enum err e;

    TRY(wal_spare_start(wal)); /* it outlives the others: closing the log writes once more */
    TRY(background_start(&wal->syncer, "log-sync", syncer_run, wal));
    if ((e = background_start(&wal->keeper, "log-keeper", keeper_run, wal)) != OK)
        background_stop(&wal->syncer);
    return e;
}

void wal_threads_stop(struct wal *wal)
{
    if (!background_is_running(&wal->keeper))
        return;
    wal_stop_sealing(wal);
    background_request_stop(&wal->keeper);
    background_stop(&wal->syncer);
    background_stop(&wal->keeper);
}
