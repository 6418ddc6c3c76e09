/*
 * archiver.c - one thread: whole frames of the log, in parts, then the text that says how far the archive is.
 *
 * A part is written only if the log had the same history before and after it was read: a full sync may have replaced it meanwhile.
 */
#include "server/snapshot/archiver.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/spool.h"
#include "base/thread.h"
#include "engine/set/txn/commit.h"
#include "persistence/segment.h"
#include "persistence/wal_reader.h"
#include "server/conf/config.h"
#include "server/node/commit_gate.h"
#include "server/node/group_view.h"
#include "server/replication/repl.h"
#include "server/replication/state/repl_archived.h"
#include "server/snapshot/archiver_priv.h"
#include "server/snapshot/overdue.h"
#include "server/snapshot/standby_watch.h"
#include "server/stat/watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { PART_BYTES = 16 << 20, LOOK_MS = 1000, COMMIT_WAIT_MS = 1000 };
/* A failed round is repeated soon, because a restore takes an overdue master for a stopped one (tools/snapshot/timeline/originals.h). */
enum { RETRY_MS = 5000 };
enum { TURNED_OFF_RETRY_MS_MAX = 15 * 60 * 1000 };

/* What a round archives. */
struct round {
    lsn_t end;
    lsn_t committed; /* a failover of a synchronous shard may take back the frames that end after this position */
    msec_t time_ms;  /* no write after `end` had been acknowledged by this time */
    msec_t frame_ms; /* of the last frame that it has read */
};

/* ---- The log is kept for the repository ---- */

/* There is nothing to archive now. */
static void rest(struct archiver *a)
{
    a->run.replid[0] = a->saved_run.replid[0] = '\0';
    a->tried_ms = 0;
    a->is_in_gap = false;
    archive_audit_rest(a->audit);
    pthread_mutex_lock(&a->lock);
    archive_hold_forget(&a->hold);
    a->began_ms = a->reached_ms = 0;
    a->saved = 0;
    a->error[0] = '\0';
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

static bool is_master(const struct archiver *a)
{
    return !node_is_replica(a->node) && !node_is_witness(a->node);
}

/* On the main thread: the other one may be waiting for a disk that does not answer. */
static void limit_hold(struct archiver *a)
{
    struct archive_hold_rules rules = {.lag_max = (uint64_t)config_int(node_config(a->node), "archive-lag-max"),
                                       .archives = has_repository(a) && is_master(a)};

    pthread_mutex_lock(&a->lock);
    rules.failing = a->error[0] != '\0';
    archive_hold_tick(&a->hold, &rules);
    pthread_mutex_unlock(&a->lock);
}

/* ---- A part ---- */

/* Whether the log still has that history's frames. If it has gone on with a successor's, *end is lowered to where these begin. */
static bool log_has_history(const struct archiver *a, const char *replid, uint32_t generation, lsn_t *end)
{
    struct history h;

    wal_history(node_wal(a->node), &h);
    if (h.generation != generation)
        return false;
    if (h.ancestors_count == 0 || strcmp(h.ancestors[0].replid, replid) != 0 || !node_is_replica(a->node))
        return strcmp(h.replid, replid) == 0;
    if (h.ancestors[0].end < *end)
        *end = h.ancestors[0].end;
    return true;
}

static bool log_has_run(const struct archiver *a, lsn_t *end)
{
    return log_has_history(a, a->run.replid, a->generation, end);
}

/* Frames from the run's end on: up to the round's end, or about PART_BYTES. The first uncommitted frame ends the round. */
static enum err part_read(struct archiver *a, struct wal_reader *r, struct round *round, struct buf *frames, struct archive_part *part)
{
    buf_clear(frames);
    (void)buf_reserve(frames, SEGMENT_HEADER_BYTES);
    frames->size = SEGMENT_HEADER_BYTES;
    *part = (struct archive_part){.segment = frames, .end = a->run.reached};
    while (part->end < round->end && frames->size < PART_BYTES) {
        struct frame f;

        TRY(wal_reader_next(r, &f));
        if (f.end > round->committed) {
            round->end = part->end;
            round->time_ms = f.head.time_ms > a->run.reached_ms ? f.head.time_ms : a->run.reached_ms;
            break;
        }
        if (frames->size == SEGMENT_HEADER_BYTES)
            part->history = f.head.history;
        (void)buf_reserve(frames, f.bytes.size);
        if (f.bytes.size > PART_BYTES && spool_check(frames) != OK)
            return err_set(ERR_IO, "the node's disk has no room for a temporary copy of a change of %zu bytes", f.bytes.size);
        buf_append_slice(frames, f.bytes);
        round->frame_ms = part->time_ms = f.head.time_ms;
        part->end = f.end;
        if (f.end == a->start_tail)
            a->start_tail_ms = f.head.time_ms;
    }
    return OK;
}

static enum err ship(struct archiver *a, struct round *round)
{
    struct wal_reader *r;
    struct buf frames = {0};
    enum err e = OK;

    if (a->run.reached >= round->end)
        return OK;
    TRY(wal_reader_open(node_wal(a->node), a->run.reached, &r));
    while (a->run.reached < round->end && e == OK) {
        lsn_t first = a->run.reached;
        struct archive_part part;

        e = part_read(a, r, round, &frames, &part);
        if (e == OK && !log_has_run(a, &round->end))
            e = ERR_AGAIN;
        if (e != OK || part.end == first)
            break;
        e = archive_add(a->place.vfs, a->place.dir, &a->run, &part);
        if (e == OK)
            archiver_note_uploaded(a, first, part.end);
    }
    wal_reader_close(r);
    buf_free(&frames);
    return e;
}

/* ---- A round ---- */

enum err archiver_find_repository(struct archiver *a, const char *path)
{
    struct buf key_file = {0};
    enum err e = archive_place_find(&a->place, path, config_string(node_config(a->node), "archive-key-file", &key_file));

    buf_free(&key_file);
    if (a->place.changed) {
        a->run.replid[0] = a->saved_run.replid[0] = '\0';
        a->is_in_gap = false;
        archive_audit_rest(a->audit);
    }
    a->place.changed = false;
    return e;
}

/* A valid lease proves that the group has had no later master so far. */
static bool leads_group(const struct archiver *a)
{
    struct commit_view view;

    commit_gate_look(node_commit_gate(a->node), &view);
    return view.mode == COMMIT_MASTER && view.open && group_view_own_term(a->node) != 0;
}

/* A master that is stopping may have ended its term for a successor that then stopped too. */
static lsn_t last_committed(const struct archiver *a)
{
    struct commit_gate *gate = node_commit_gate(a->node);
    const lsn_t committed = commit_gate_position(gate);

    return committed == 0 && (node_is_replica(a->node) || atomic_load(&a->finishing)) ? commit_gate_position_as_master(gate) : committed;
}

/* The last round needs no lease. A replica that has just been elected may never get one, but the repository expects its run. */
static bool has_led_group(const struct archiver *a)
{
    struct history h;

    wal_history(node_wal(a->node), &h);
    return atomic_load(&a->finishing) && (archiver_has_committed_in(a, &h) || node_is_promoted(a->node));
}

/* The time until which the run is complete. A master must not vouch for a time in which its replica may have taken writes. */
static msec_t complete_until(const struct archiver *a, const struct round *round)
{
    msec_t sure_ms = round->frame_ms;
    bool in_doubt = node_is_group(a->node) ? !leads_group(a) : slot_record_in_doubt(record_of(a), &sure_ms);

    if (!in_doubt || sure_ms > round->time_ms)
        return round->time_ms;
    if (sure_ms == 0)
        sure_ms = a->start_tail_ms;
    return sure_ms > a->run.reached_ms ? sure_ms : a->run.reached_ms;
}

/* A healthy shard commits the end of its log in a moment. Otherwise the rest is left to a later round. */
static lsn_t await_committed(const struct archiver *a, lsn_t tail)
{
    struct commit_gate *gate = node_commit_gate(a->node);

    if (commit_gate_await_copy(gate, (struct commit_ticket){commit_gate_era(gate), tail}, clock_steady_ms() + COMMIT_WAIT_MS) == OK)
        return tail;
    err_clear();
    return last_committed(a);
}

static enum err round_run(struct archiver *a, const char *path)
{
    struct wal *wal = node_wal(a->node);
    msec_t now_ms = clock_ms(CLOCK_REALTIME);
    struct round round = {.end = wal_tail(wal), .time_ms = now_ms};
    struct history h;
    bool stands_still = false;
    enum err e;

    if (node_has_bus(a->node) && repl_data_lost(node_replication(a->node))) { /* a restore would take its log for the shard's */
        if (node_is_cluster(a->node) && archiver_find_repository(a, path) == OK)
            (void)!overdue_excuse(a->node, a->place.vfs, a->place.dir); /* the next round tries again */
        return err_set(ERR_INVALID, "this master has lost data, and archives nothing while it waits for a replica to take over");
    }
    if (node_is_group(a->node) && !leads_group(a) && !has_led_group(a) && !log_has_run(a, &round.end))
        return ERR_AGAIN; /* a wiped or replaced node's history is not the group's */
    TRY(archiver_find_repository(a, path));
    TRY(archiver_notice_loss(a));
    wal_history(wal, &h);
    if (!log_has_run(a, &round.end)) /* the role changes before the history does, and a replica must not archive its master's */
        TRY(node_is_replica(a->node) ? ERR_AGAIN : archiver_take_run(a, &h));
    TRY(wal_sync_to(wal, round.end)); /* what a power cut may take back is not archived */
    round.committed = await_committed(a, round.end);
    e = ship(a, &round);
    if (e == OK && !log_has_run(a, &round.end))
        e = ERR_AGAIN;
    if (e == OK)
        e = archiver_save_notes(a, &a->run);
    if (e == OK)
        e = archiver_save_standby(a);
    if (e == OK) {
        const msec_t reached_ms = complete_until(a, &round);

        stands_still = reached_ms == a->run.reached_ms && reached_ms < now_ms;
        a->run.reached_ms = reached_ms;
        e = archive_save(a->place.vfs, a->place.dir, &a->run);
    }
    if (e == OK && stands_still && node_is_cluster(a->node) && is_master(a)) /* for the other masters (overdue.h) */
        e = archive_save_wait(a->place.vfs, a->place.dir, &a->run, now_ms);
    if (e != OK) { /* the next round looks at what the repository has, and the log */
        a->run.replid[0] = '\0';
        return e;
    }
    if (is_master(a))
        repl_archived_note(node_replication(a->node));
    archiver_note_saved(a, &a->run);
    pthread_mutex_lock(&a->lock);
    a->reached_ms = a->run.reached_ms;
    pthread_mutex_unlock(&a->lock);
    if (is_master(a) && !atomic_load(&a->finishing))
        archive_audit_round(a->audit, a->has_news);
    a->has_news = a->is_in_gap = false;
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
    if (archiver_save_successor(a, &run, NULL) != OK) /* archiver_watch_master tries again */
        log_event(LOG_WARNING, "archive_failed error=\"cannot record the other region's takeover: %s\"", err_text());
    if ((!log_has_run(a, &(lsn_t){0}) || round_run(a, path) != OK) && archiver_save_notes(a, &run) != OK)
        log_event(LOG_WARNING, "archive_failed error=\"%s\"", err_text());
}

/* The node is no longer a master. Its last term has no run if it was very short, if it got its lease late, or if its last round failed. */
static void end_terms(struct archiver *a, const char *path)
{
    struct archiver_term term;
    const bool is_missing = archiver_take_ended_term(a, &term) && strcmp(term.history.replid, a->run.replid) != 0;

    if (a->run.replid[0] != '\0')
        step_down(a, path);
    if (!is_missing || !log_has_history(a, term.history.replid, term.history.generation, &(lsn_t){0}))
        return;
    if (archiver_find_repository(a, path) == OK && archiver_take_run_of_term(a, &term) == OK)
        step_down(a, path);
    else
        log_event(LOG_WARNING, "archive_failed error=\"%s\"", err_text());
}

static uint64_t group_members(const struct archiver *a)
{
    struct group_view view;
    uint64_t digest = 0;

    if (!node_is_group(a->node))
        return 0;
    group_view_get(a->node, &view);
    for (unsigned i = 0; i < view.node_count; i++)
        digest ^= view.nodes[i].member ? hash_sum(slice_str(view.nodes[i].id)) : 0;
    return digest;
}

static uint64_t resyncs(const struct archiver *a)
{
    return watch_gauge(node_watch(a->node), "resyncs");
}

static uint64_t standby_changes(const struct archiver *a)
{
    return standby_watch_changes(snapshots_standby_watch(node_snapshots(a->node)));
}

/*
 * A change of slots is archived at the next look: until then no restore knows who owns them. So is a new member of a group, and any replica
 * after a full sync or a rewind: it could not archive the log from before that if it took over.
 * A standby node that falls silent may be promoted, so that is recorded at once too.
 */
static bool is_due(const struct archiver *a)
{
    const msec_t waited_ms = clock_steady_ms() - a->tried_ms;

    if (waited_ms >= config_int(node_config(a->node), "archive-interval") * 1000)
        return true;
    if (a->error[0] != '\0')
        return waited_ms >= RETRY_MS;
    return slot_record_has_news(record_of(a)) || group_members(a) != a->members || resyncs(a) != a->resyncs ||
           standby_changes(a) != a->standby_changes ||
           (a->run.replid[0] != '\0' && wal_tail(node_wal(a->node)) - a->run.reached > PART_BYTES);
}

/* Without the record, a restore after a reboot merely waits longer, and the tool warns that the archive is overdue. */
static void record_stop(struct archiver *a, const struct archive_run *run)
{
    if (run->replid[0] != '\0' && archive_save_stop(a->place.vfs, a->place.dir, run) != OK)
        log_event(LOG_WARNING, "archive_failed error=\"%s\"", err_text());
}

/*
 * This master goes on taking writes. Without that record, a restore after its loss would take the archive's end for the latest state.
 * Operators also turn archiving off because the repository is unreachable, so a failure is retried for a while.
 */
static void record_turned_off(struct archiver *a)
{
    const bool is_first_try = a->saved_run.replid[0] != '\0';

    if (is_first_try) {
        a->left_run = a->saved_run;
        a->left_ms = clock_steady_ms();
    }
    if (a->left_run.replid[0] == '\0' || clock_steady_ms() - a->left_ms > TURNED_OFF_RETRY_MS_MAX)
        return;
    if (archive_save_unarchived(a->place.vfs, a->place.dir, &a->left_run) == OK) {
        record_stop(a, &a->left_run);
        a->left_run.replid[0] = '\0';
    } else if (is_first_try) {
        log_event(LOG_WARNING, "archive_failed error=\"cannot record that archiving is turned off: %s\"", err_text());
    }
}

static void look(struct archiver *a, bool at_once)
{
    const unsigned settings = atomic_load(&a->settings_changed);
    struct buf path = {0};
    const char *repository = config_string(node_config(a->node), "archive-repository", &path);
    enum err e = OK;

    if (repository[0] != '\0')
        a->left_run.replid[0] = '\0';
    if (repository[0] == '\0' || !is_master(a) || node_loading(a->node, NULL)) {
        if (repository[0] != '\0') {
            end_terms(a, repository);
        } else {
            (void)archiver_take_ended_term(a, &(struct archiver_term){0});
            record_turned_off(a);
        }
        rest(a);
        slot_record_forget(record_of(a));
        if (settings != atomic_load(&a->settings_tried))
            a->followed_replid[0] = '\0';
        if (repository[0] != '\0' && !node_loading(a->node, NULL) && !at_once)
            archiver_watch_master(a, repository);
    } else if (at_once || settings != atomic_load(&a->settings_tried) || is_due(a)) {
        struct history h;

        wal_history(node_wal(a->node), &h);
        archiver_notice_history(a, &h);
        a->tried_ms = clock_steady_ms();
        a->members = group_members(a);
        a->resyncs = resyncs(a);
        a->standby_changes = standby_changes(a);
        err_clear();
        e = round_run(a, repository);
        if (e == ERR_AGAIN)
            a->tried_ms = 0;
        else
            report(a, e);
    }
    if (e != ERR_AGAIN)
        atomic_store(&a->settings_tried, settings);
    buf_free(&path);
}

static void run(void *context)
{
    struct archiver *a = context;
    bool was_master;

    (void)background_lower_priority();
    while (!atomic_load(&a->finishing)) {
        look(a, false);
        if (!background_wait(&a->thread, LOOK_MS))
            return;
    }
    was_master = is_master(a);
    look(a, true);
    if (was_master && !is_master(a)) /* the role may have changed too early for that round */
        look(a, true);
    if (a->error[0] == '\0')
        record_stop(a, &a->run);
    pthread_mutex_lock(&a->lock);
    a->finished = true;
    pthread_cond_signal(&a->on_finished);
    pthread_mutex_unlock(&a->lock);
    (void)background_sleep(&a->thread, BACKGROUND_FOREVER); /* if the thread ended, a tick would start it again */
}

/* ---- INFO, life ---- */

static void section(void *context, struct buf *out)
{
    struct archiver *a = context;
    bool on = has_repository(a);
    const bool archives = on && is_master(a); /* the thread notices a change of the role only at its next look */
    msec_t since_ms;

    pthread_mutex_lock(&a->lock);
    since_ms = a->reached_ms > 0 ? a->reached_ms : a->began_ms; /* an archive that has never worked is late too */
    buf_append_format(out, "archive_enabled:%d\r\narchive_lag_seconds:%lld\r\narchive_lag_bytes:%" PRIu64 "\r\n", on,
                      archives && since_ms > 0 ? (long long)(clock_ms(CLOCK_REALTIME) - since_ms) / 1000 : -1,
                      archives && since_ms > 0 ? log_after(a, a->saved) : 0);
    buf_append_format(out, "archive_last_error:%s\r\n", a->error);
    buf_append_format(out, "archive_settings_pending:%d\r\n", on && atomic_load(&a->settings_changed) != atomic_load(&a->settings_tried));
    pthread_mutex_unlock(&a->lock);
    archive_audit_info(a->audit, !on && is_master(a) && repl_archived(node_replication(a->node)), out);
    buf_append_format(out, "archive_interval_seconds:%lld\r\n", (long long)config_int(node_config(a->node), "archive-interval"));
}

static void tick(void *context, msec_t now_ms)
{
    struct archiver *a = context;

    (void)now_ms;
    if (!background_is_running(&a->thread) && has_repository(a))
        (void)!background_start(&a->thread, "archiver", run, a); /* if it fails, the next tick tries again */
    limit_hold(a);
    if (!background_is_running(&a->thread))
        slot_record_forget(record_of(a));
}

static void hurry(void *context)
{
    struct archiver *a = context;

    background_wake(&a->thread);
}

static void configure_marks(const struct archiver *a)
{
    set_mark_deletions(node_set(a->node), has_repository(a) && !node_is_cluster(a->node) && !node_is_group(a->node));
}

static enum err on_setting(void *context, struct config *c)
{
    struct archiver *a = context;

    (void)c;
    configure_marks(a);
    atomic_fetch_add(&a->settings_changed, 1);
    hurry(a);
    return OK;
}

struct archiver *archiver_new(struct node *n)
{
    struct archiver *a = xcalloc(1, sizeof *a);
    struct history h;

    wal_history(node_wal(n), &h);
    memcpy(a->start_replid, h.replid, sizeof a->start_replid);
    a->start_tail = wal_tail(node_wal(n));
    a->node = n;
    a->audit = archive_audit_new(n);
    archive_place_init(&a->place, &a->thread.stopping);
    pthread_mutex_init(&a->lock, NULL);
    thread_cond_init(&a->on_finished);
    archive_hold_init(&a->hold, node_wal(n));
    limit_hold(a); /* before recovery lets the log go */
    configure_marks(a);
    watch_section_add(node_watch(n), "archive", section, a);
    node_add_tick(n, tick, a);
    config_on_change(node_config(n), "archive-repository", CONFIG_APPLY, on_setting, a);
    config_on_change(node_config(n), "archive-key-file", CONFIG_APPLY, on_setting, a);
    config_on_change(node_config(n), "archive-interval", CONFIG_APPLY, on_setting, a); /* the notes say when the next round is due */
    slot_record_on_hurry(record_of(a), hurry, a);
    archiver_watch_terms(a);
    return a;
}

void archiver_finish(struct archiver *a, msec_t timeout_ms)
{
    msec_t until_ms = clock_steady_ms() + timeout_ms;

    if (node_loading(a->node, NULL))
        return;
    tick(a, 0); /* the thread may not have been started yet */
    if (!background_is_running(&a->thread))
        return;
    atomic_store(&a->finishing, true);
    background_wake(&a->thread);
    pthread_mutex_lock(&a->lock);
    while (!a->finished && thread_wait_until(&a->on_finished, &a->lock, until_ms))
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
    background_stop(&a->thread);
    archive_audit_free(a->audit);
    /* The hold ends with the log. If it were released here, the rest of the shutdown could delete what the next start has to archive. */
    archive_place_fini(&a->place);
    archive_notes_free(&a->notes);
    standby_record_fini(&a->standby);
    pthread_mutex_destroy(&a->lock);
    pthread_cond_destroy(&a->on_finished);
    free(a);
}
