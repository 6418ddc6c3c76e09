/*
 * archiver.c - one thread: whole frames of the log, in parts, then the text that says how far the archive is.
 *
 * A part is written only if the log had the same history before and after it was read: a full sync may have replaced it meanwhile.
 * A new history (a promotion, a start after a power cut) begins a new run where the archive of the one before it ends.
 */
#include "server/snapshot/archiver.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/spool.h"
#include "base/thread.h"
#include "persistence/archive_notes.h"
#include "persistence/segment.h"
#include "persistence/wal.h"
#include "persistence/wal_reader.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/snapshot/archive_hold.h"
#include "server/snapshot/archive_place.h"
#include "server/snapshot/origin.h"
#include "server/snapshot/slot_record.h"
#include "server/snapshot/snapshots.h"
#include "server/stat/watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

enum { PART_BYTES = 16 << 20, LOOK_MS = 1000, ERROR_BYTES = 256 };

struct archiver {
    struct node *node;
    pthread_t thread;
    /* The thread's own */
    struct archive_place place;
    struct archive_run run; /* replid "": none */
    uint32_t generation;    /* of the log that it continues */
    struct archive_notes notes; /* of the run */
    bool notes_saved;
    char began_replid[HISTORY_ID_BYTES + 1]; /* the history that began_ms is about */
    char start_replid[HISTORY_ID_BYTES + 1]; /* the history at the start, until this process has added to its archive */
    lsn_t start_tail;
    msec_t start_tail_ms; /* the time of the frame that ends at start_tail, once this process has read it */
    char foreign[HISTORY_ID_BYTES + 1]; /* a history whose archive is not this log's; "": none */
    msec_t tried_ms;
    /* Under lock */
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool running, hurried;
    bool finishing, finished; /* the last round is wanted; it is over */
    atomic_bool stopping; /* requests to object storage read it without the lock */
    struct archive_hold hold;
    lsn_t saved; /* how far a restore can read the archive: a segment counts only once the run's metadata includes it */
    msec_t began_ms;   /* unix time since which this master has had a repository; 0: it has nothing to archive */
    msec_t reached_ms; /* unix time; 0: nothing archived yet */
    uint64_t gaps;
    char error[ERROR_BYTES]; /* of the last try; "": it worked */
};

static struct slot_record *record_of(const struct archiver *a)
{
    return snapshots_slot_record(node_snapshots(a->node));
}

/* ---- The log is kept for the repository ---- */

/* There is nothing to archive now. */
static void rest(struct archiver *a)
{
    a->run.replid[0] = '\0';
    a->tried_ms = 0;
    pthread_mutex_lock(&a->lock);
    archive_hold_forget(&a->hold);
    a->began_ms = a->reached_ms = 0;
    a->saved = 0;
    a->error[0] = '\0';
    pthread_mutex_unlock(&a->lock);
}

static void hold_at(struct archiver *a, lsn_t position)
{
    pthread_mutex_lock(&a->lock);
    archive_hold_place(&a->hold, position);
    pthread_mutex_unlock(&a->lock);
}

/* end: the same as `first` if it is not known. */
static void note_uploaded(struct archiver *a, lsn_t first, lsn_t end)
{
    pthread_mutex_lock(&a->lock);
    if (first != a->hold.uploaded || end != first)
        a->hold.uploaded_end = end;
    a->hold.uploaded = first;
    pthread_mutex_unlock(&a->lock);
}

/* The repository's metadata of the run has just been read or written. */
static void note_saved(struct archiver *a, const struct archive_run *run)
{
    hold_at(a, run->reached);
    pthread_mutex_lock(&a->lock);
    a->saved = run->reached;
    pthread_mutex_unlock(&a->lock);
}

/* How much log follows a position. A full sync may have begun the log anew before it. */
static uint64_t log_after(const struct archiver *a, lsn_t position)
{
    lsn_t tail = wal_tail(node_wal(a->node));

    return tail > position ? tail - position : 0;
}

static bool has_repository(const struct archiver *a)
{
    struct buf path = {0};
    bool has = config_string(node_config(a->node), "archive-repository", &path)[0] != '\0';

    buf_free(&path);
    return has;
}

/* On the main thread: the other one may be waiting for a disk that does not answer. */
static void limit_hold(struct archiver *a)
{
    struct archive_hold_rules rules = {.lag_max = (uint64_t)config_int(node_config(a->node), "archive-lag-max"),
                                       .archives = has_repository(a) && !node_is_replica(a->node)};

    pthread_mutex_lock(&a->lock);
    rules.failing = a->error[0] != '\0';
    archive_hold_tick(&a->hold, &rules);
    pthread_mutex_unlock(&a->lock);
}

/* ---- Where to go on ---- */

static bool log_has(struct archiver *a, lsn_t position)
{
    struct wal_figures f;

    hold_at(a, position);
    wal_figures(node_wal(a->node), &f);
    return position >= f.first && position <= f.tail;
}

/* How far the archive of a history is; false: it has nothing of it. */
static bool reached_of(const struct archive_run *runs, size_t count, const char *replid, struct archive_run *out)
{
    bool found = false;

    for (size_t i = 0; i < count; i++)
        if (strcmp(runs[i].replid, replid) == 0 && (!found || runs[i].reached > out->reached)) {
            *out = runs[i];
            found = true;
        }
    return found;
}

/* Everything that the log still has, for the sake of backups that were taken a moment ago. */
static void begin_at_first(struct archiver *a, struct archive_run *r)
{
    struct wal_figures f;

    do { /* until it was not cut meanwhile */
        wal_figures(node_wal(a->node), &f);
        r->begun = f.first;
        r->begun_ms = f.first_ms;
    } while (!log_has(a, r->begun));
}

/* Where the archive of this log's past ends, if the log still reaches that. */
static void begin(struct archiver *a, const struct archive_run *runs, size_t count, const struct history *h, struct archive_run *r)
{
    struct archive_run last;

    for (uint32_t i = 0; i < h->ancestors_count; i++)
        if (reached_of(runs, count, h->ancestors[i].replid, &last)) {
            r->begun = last.reached < h->ancestors[i].end ? last.reached : h->ancestors[i].end;
            r->begun_ms = last.reached_ms;
            if (log_has(a, r->begun))
                return;
            break;
        }
    begin_at_first(a, r);
}

/* The archive has something of this history already, but the log no longer goes on from there. */
static void note_gap(struct archiver *a, lsn_t from, lsn_t to)
{
    log_event(LOG_WARNING, "archive_gap from=%" PRIu64 " to=%" PRIu64 ": take a backup", from, to);
    pthread_mutex_lock(&a->lock);
    a->gaps++;
    pthread_mutex_unlock(&a->lock);
}

/* ---- The run's notes ---- */

/*
 * The node may have been a replica and become a master again while this thread was not looking. The slots that it had before must not get
 * into the notes of its new history, which may continue another master's data.
 */
static void history_notice(struct archiver *a, const struct history *h)
{
    bool other = strcmp(a->began_replid, h->replid) != 0, missed;

    memcpy(a->began_replid, h->replid, sizeof a->began_replid);
    pthread_mutex_lock(&a->lock);
    missed = other && a->began_ms != 0;
    if (other || a->began_ms == 0)
        a->began_ms = clock_ms(CLOCK_REALTIME);
    pthread_mutex_unlock(&a->lock);
    if (missed)
        slot_record_forget(record_of(a));
}

static enum err notes_open(struct archiver *a, const struct archive_run *run)
{
    enum err e;

    archive_notes_free(&a->notes);
    e = archive_notes_load(a->place.vfs, a->place.dir, run, &a->notes);
    a->notes_saved = e == OK && !a->notes.stepped_down;
    a->notes.stepped_down = false;
    if (e == ERR_NOT_FOUND)
        a->notes.started_ms = a->began_ms;
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err notes_save(struct archiver *a, const struct archive_run *run)
{
    uint32_t interval_s = (uint32_t)config_int(node_config(a->node), "archive-interval");

    a->notes_saved = a->notes_saved && a->notes.interval_s == interval_s;
    a->notes.interval_s = interval_s;
    if (slot_record_add_to(record_of(a), &a->notes, run->reached_ms) || !a->notes_saved)
        TRY(archive_notes_save(a->place.vfs, a->place.dir, run, &a->notes));
    a->notes_saved = true;
    slot_record_saved(record_of(a));
    return OK;
}

/* ---- The run ---- */

/* The log was cut, or the disk is a snapshot of another node's. Going on later, when this log is long enough, would mix two histories. */
static enum err refuse_foreign(struct archiver *a, const struct history *h)
{
    if (strcmp(a->foreign, h->replid) != 0)
        TRY(origin_disown(a->node, a->start_tail));
    memcpy(a->foreign, h->replid, sizeof a->foreign);
    return err_set(ERR_INVALID, "the archive contains writes of replication ID %.8s that this node lacks: restart the node so that it "
                                "gets a new ID, and take a backup", h->replid);
}

static bool is_foreign(const struct archiver *a, const struct history *h, lsn_t archived)
{
    return strcmp(h->replid, a->start_replid) == 0 && archived > a->start_tail;
}

/* run: only its beginning is set. */
static enum err run_begin(struct archiver *a, const struct history *h, struct archive_run *run)
{
    memcpy(run->replid, h->replid, sizeof run->replid);
    run->reached = run->begun;
    run->reached_ms = run->begun_ms;
    TRY(archive_begin(a->place.vfs, a->place.dir, run, h));
    note_saved(a, run);
    return OK;
}

/* run: the last one of this history. What an interrupted round has uploaded is kept, or a long backlog might never be caught up. */
static enum err run_continue(struct archiver *a, const struct history *h, struct archive_run *run)
{
    lsn_t uploaded;

    if (is_foreign(a, h, run->reached))
        return refuse_foreign(a, h);
    TRY(archive_uploaded(a->place.vfs, a->place.dir, run, &uploaded));
    if (is_foreign(a, h, uploaded) || uploaded > wal_tail(node_wal(a->node)))
        uploaded = run->reached;
    note_uploaded(a, uploaded, uploaded);
    if (log_has(a, run->reached) || log_has(a, uploaded)) {
        note_saved(a, run);
        return archive_resume(a->place.vfs, a->place.dir, run, uploaded);
    }
    begin_at_first(a, run);
    note_gap(a, run->reached, run->begun);
    return run_begin(a, h, run);
}

static enum err run_take(struct archiver *a, const struct history *h)
{
    struct archive_run *runs, run = {.begun = 0};
    size_t count;
    bool known;

    a->run.replid[0] = '\0';
    if (strcmp(a->foreign, h->replid) == 0)
        return refuse_foreign(a, h);
    history_notice(a, h);
    TRY(origin_record(a->node));
    TRY(archive_runs(a->place.vfs, a->place.dir, &runs, &count));
    known = reached_of(runs, count, h->replid, &run);
    if (!known) {
        note_uploaded(a, 0, 0);
        begin(a, runs, count, h, &run);
    }
    free(runs);
    TRY(known ? run_continue(a, h, &run) : run_begin(a, h, &run));
    TRY(notes_open(a, &run));
    a->start_replid[0] = '\0';
    a->run = run;
    a->generation = h->generation;
    return OK;
}

/* ---- A part ---- */

static bool is_same_log(const struct archiver *a)
{
    struct history h;

    wal_history(node_wal(a->node), &h);
    return h.generation == a->generation && strcmp(h.replid, a->run.replid) == 0;
}

/* Frames from the run's end on: up to `to`, or about PART_BYTES. */
static enum err part_read(struct archiver *a, struct wal_reader *r, lsn_t to, struct buf *frames, struct archive_part *part)
{
    buf_clear(frames);
    (void)buf_reserve(frames, SEGMENT_HEADER_BYTES);
    frames->size = SEGMENT_HEADER_BYTES;
    *part = (struct archive_part){.segment = frames, .end = a->run.reached};
    while (part->end < to && frames->size < PART_BYTES) {
        struct frame f;

        TRY(wal_reader_next(r, &f));
        if (frames->size == SEGMENT_HEADER_BYTES)
            part->history = f.head.history;
        (void)buf_reserve(frames, f.bytes.size);
        if (f.bytes.size > PART_BYTES && spool_check(frames) != OK)
            return err_set(ERR_IO, "the node's disk has no room for a temporary copy of a change of %zu bytes", f.bytes.size);
        buf_append_slice(frames, f.bytes);
        part->time_ms = f.head.time_ms;
        part->end = f.end;
        if (f.end == a->start_tail)
            a->start_tail_ms = f.head.time_ms;
    }
    return OK;
}

static enum err ship(struct archiver *a, lsn_t to)
{
    struct wal_reader *r;
    struct buf frames = {0};
    enum err e = OK;

    if (a->run.reached >= to)
        return OK;
    TRY(wal_reader_open(node_wal(a->node), a->run.reached, &r));
    while (a->run.reached < to && e == OK) {
        lsn_t first = a->run.reached;
        struct archive_part part;

        e = part_read(a, r, to, &frames, &part);
        if (e == OK && !is_same_log(a))
            e = ERR_AGAIN;
        if (e == OK)
            e = archive_add(a->place.vfs, a->place.dir, &a->run, &part);
        if (e == OK)
            note_uploaded(a, first, part.end);
    }
    wal_reader_close(r);
    buf_free(&frames);
    return e;
}

/* ---- A round ---- */

static enum err find_repository(struct archiver *a, const char *path)
{
    struct buf key_file = {0};
    enum err e = archive_place_find(&a->place, path, config_string(node_config(a->node), "archive-key-file", &key_file));

    buf_free(&key_file);
    if (a->place.changed)
        a->run.replid[0] = '\0';
    a->place.changed = false;
    return e;
}

/* The time until which the run is complete. A master must not vouch for a time in which its replica may have taken writes. */
static msec_t complete_until(const struct archiver *a, msec_t round_ms)
{
    msec_t sure_ms;

    if (!slot_record_in_doubt(record_of(a), &sure_ms) || sure_ms > round_ms)
        return round_ms;
    if (sure_ms == 0)
        sure_ms = a->start_tail_ms;
    return sure_ms > a->run.reached_ms ? sure_ms : a->run.reached_ms;
}

static enum err round_run(struct archiver *a, const char *path)
{
    struct wal *wal = node_wal(a->node);
    msec_t now_ms = clock_ms(CLOCK_REALTIME);
    lsn_t tail = wal_tail(wal);
    struct history h;
    enum err e;

    TRY(find_repository(a, path));
    wal_history(wal, &h);
    if (!is_same_log(a)) /* the role changes before the history does, and a master's history is not its replica's to archive */
        TRY(node_is_replica(a->node) ? ERR_AGAIN : run_take(a, &h));
    TRY(wal_sync_to(wal, tail)); /* what a power cut may take back is not archived */
    e = ship(a, tail);
    if (e == OK && !is_same_log(a))
        e = ERR_AGAIN;
    if (e == OK)
        e = notes_save(a, &a->run);
    if (e == OK) {
        a->run.reached_ms = complete_until(a, now_ms);
        e = archive_save(a->place.vfs, a->place.dir, &a->run);
    }
    if (e != OK) { /* the next round looks at what the repository has, and the log */
        a->run.replid[0] = '\0';
        return e;
    }
    note_saved(a, &a->run);
    pthread_mutex_lock(&a->lock);
    a->reached_ms = a->run.reached_ms;
    pthread_mutex_unlock(&a->lock);
    return OK;
}

static void report(struct archiver *a, enum err e)
{
    char text[ERROR_BYTES];

    snprintf(text, sizeof text, "%s", e == OK ? "" : err_text()[0] != '\0' ? err_text() : err_name(e));
    pthread_mutex_lock(&a->lock);
    if (strcmp(text, a->error) != 0 && e != OK)
        log_event(LOG_WARNING, "archive_failed error=\"%s\"", text);
    else if (a->error[0] != '\0' && e == OK)
        log_event(LOG_NOTICE, "archive_works_again position=%" PRIu64, a->saved);
    memcpy(a->error, text, sizeof text);
    pthread_mutex_unlock(&a->lock);
}

/* A master that has become a replica archives the end of its log if it still has it, and notes that its history is over. */
static void step_down(struct archiver *a, const char *path)
{
    struct archive_run run = a->run;

    a->notes.stepped_down = true;
    a->notes_saved = false;
    if ((!is_same_log(a) || round_run(a, path) != OK) && notes_save(a, &run) != OK)
        log_event(LOG_WARNING, "archive_failed error=\"%s\"", err_text());
}

/* A change of slots is archived at the next look: until then no restore knows who owns them. */
static bool is_due(const struct archiver *a)
{
    return (a->error[0] == '\0' && slot_record_has_news(record_of(a))) ||
           clock_steady_ms() - a->tried_ms >= config_int(node_config(a->node), "archive-interval") * 1000 ||
           (a->error[0] == '\0' && a->run.replid[0] != '\0' && wal_tail(node_wal(a->node)) - a->run.reached > PART_BYTES);
}

static void look(struct archiver *a, bool at_once)
{
    struct buf path = {0};
    const char *repository = config_string(node_config(a->node), "archive-repository", &path);
    enum err e;

    if (repository[0] == '\0' || node_is_replica(a->node) || node_loading(a->node, NULL)) {
        if (repository[0] != '\0' && a->run.replid[0] != '\0')
            step_down(a, repository);
        rest(a);
        slot_record_forget(record_of(a));
    } else if (at_once || is_due(a)) {
        struct history h;

        wal_history(node_wal(a->node), &h);
        history_notice(a, &h);
        a->tried_ms = clock_steady_ms();
        err_clear();
        e = round_run(a, repository);
        if (e == ERR_AGAIN)
            a->tried_ms = 0;
        else
            report(a, e);
    }
    buf_free(&path);
}

static void *run(void *context)
{
    struct archiver *a = context;

    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), 10);
    pthread_mutex_lock(&a->lock);
    while (!a->stopping && !a->finished) {
        bool last = a->finishing;

        a->hurried = false;
        pthread_mutex_unlock(&a->lock);
        look(a, last);
        pthread_mutex_lock(&a->lock);
        a->finished = last;
        if (last)
            pthread_cond_broadcast(&a->wake);
        else if (!a->stopping && !a->finishing && !a->hurried)
            (void)thread_wait_until(&a->wake, &a->lock, clock_steady_ms() + LOOK_MS);
    }
    pthread_mutex_unlock(&a->lock);
    return NULL;
}

/* ---- INFO, life ---- */

static void section(void *context, struct buf *out)
{
    struct archiver *a = context;
    bool on = has_repository(a);
    msec_t since_ms;

    pthread_mutex_lock(&a->lock);
    since_ms = a->reached_ms > 0 ? a->reached_ms : a->began_ms; /* an archive that has never worked is late too */
    buf_append_format(out, "archive_enabled:%d\r\narchive_lag_seconds:%lld\r\narchive_lag_bytes:%" PRIu64 "\r\n", on,
                      on && since_ms > 0 ? (long long)(clock_ms(CLOCK_REALTIME) - since_ms) / 1000 : -1,
                      on && since_ms > 0 ? log_after(a, a->saved) : 0);
    buf_append_format(out, "archive_gaps:%" PRIu64 "\r\narchive_last_error:%s\r\n", a->gaps, a->error);
    pthread_mutex_unlock(&a->lock);
}

static void tick(void *context, msec_t now_ms)
{
    struct archiver *a = context;

    (void)now_ms;
    if (!a->running && has_repository(a))
        a->running = thread_start(&a->thread, "archiver", run, a) == OK; /* else the next tick tries again */
    limit_hold(a);
    if (!a->running)
        slot_record_forget(record_of(a));
}

static void hurry(void *context)
{
    struct archiver *a = context;

    pthread_mutex_lock(&a->lock);
    a->hurried = true;
    pthread_cond_broadcast(&a->wake);
    pthread_mutex_unlock(&a->lock);
}

struct archiver *archiver_new(struct node *n)
{
    struct archiver *a = calloc(1, sizeof *a);
    struct history h;

    check(a != NULL);
    wal_history(node_wal(n), &h);
    memcpy(a->start_replid, h.replid, sizeof a->start_replid);
    a->start_tail = wal_tail(node_wal(n));
    a->node = n;
    archive_place_init(&a->place, &a->stopping);
    pthread_mutex_init(&a->lock, NULL);
    thread_cond_init(&a->wake);
    archive_hold_init(&a->hold, node_wal(n));
    limit_hold(a); /* before recovery lets the log go */
    watch_section_add(node_watch(n), "archive", section, a);
    node_add_tick(n, tick, a);
    slot_record_on_hurry(record_of(a), hurry, a);
    return a;
}

void archiver_finish(struct archiver *a, msec_t timeout_ms)
{
    msec_t until_ms = clock_steady_ms() + timeout_ms;

    if (node_is_replica(a->node) || node_loading(a->node, NULL))
        return;
    tick(a, 0); /* the thread may not have been started yet */
    if (!a->running)
        return;
    pthread_mutex_lock(&a->lock);
    a->finishing = true;
    pthread_cond_broadcast(&a->wake);
    while (!a->finished && thread_wait_until(&a->wake, &a->lock, until_ms))
        continue;
    if (!a->finished || a->error[0] != '\0')
        log_event(LOG_WARNING, "archive_incomplete_at_stop behind=%" PRIu64 " error=\"%s\": the next start archives the rest",
                  log_after(a, a->saved), a->finished ? a->error : "shutdown-timeout has passed");
    pthread_mutex_unlock(&a->lock);
}

void archiver_free(struct archiver *a)
{
    if (a == NULL)
        return;
    pthread_mutex_lock(&a->lock);
    a->stopping = true;
    pthread_cond_signal(&a->wake);
    pthread_mutex_unlock(&a->lock);
    if (a->running)
        pthread_join(a->thread, NULL);
    /* The hold ends with the log. If it were released here, the rest of the shutdown could delete what the next start has to archive. */
    archive_place_fini(&a->place);
    archive_notes_free(&a->notes);
    pthread_mutex_destroy(&a->lock);
    pthread_cond_destroy(&a->wake);
    free(a);
}
