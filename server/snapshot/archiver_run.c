/*
 * archiver_run.c - finds the run of the archive that the log continues, and keeps its notes.
 *
 * A new history (a promotion, a start after a power cut) begins a new run where the archive of the one before it ends.
 */
#include "server/snapshot/archiver_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "server/conf/config.h"
#include "server/node/group_view.h"
#include "server/replication/state/repl_region.h"
#include "server/snapshot/origin.h"

#include <inttypes.h>
#include <stdlib.h>

static void hold_at(struct archiver *a, lsn_t position)
{
    pthread_mutex_lock(&a->lock);
    archive_hold_place(&a->hold, position);
    pthread_mutex_unlock(&a->lock);
}

void archiver_note_uploaded(struct archiver *a, lsn_t first, lsn_t end)
{
    pthread_mutex_lock(&a->lock);
    if (first != a->hold.uploaded || end != first)
        a->hold.uploaded_end = end;
    a->hold.uploaded = first;
    pthread_mutex_unlock(&a->lock);
}

void archiver_note_saved(struct archiver *a, const struct archive_run *run)
{
    a->saved_run = *run;
    hold_at(a, run->reached);
    pthread_mutex_lock(&a->lock);
    a->saved = run->reached;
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

bool archiver_last_run(const struct archive_run *runs, size_t count, const char *replid, struct archive_run *out)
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
        if (archiver_last_run(runs, count, h->ancestors[i].replid, &last)) {
            r->begun = last.reached < h->ancestors[i].end ? last.reached : h->ancestors[i].end;
            r->begun_ms = last.reached_ms;
            if (log_has(a, r->begun))
                return;
            break;
        }
    begin_at_first(a, r);
}

/* The archive lacks this part of the history. Each round finds that again for as long as the repository cannot be written. */
static void note_gap(struct archiver *a, lsn_t from, lsn_t to)
{
    if (a->is_in_gap)
        return;
    a->is_in_gap = true;
    log_event(LOG_WARNING, "archive_gap from=%" PRIu64 " to=%" PRIu64 ": take a backup", from, to);
    archive_audit_count_gap(a->audit);
}

/* ---- The run's notes ---- */

/*
 * The node may have been a replica and become a master again while this thread was not looking. The slots that it had before must not get
 * into the notes of its new history, which may continue another master's data.
 */
void archiver_notice_history(struct archiver *a, const struct history *h)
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

/* A run that has ended keeps its generation, whatever its node has joined since. */
static void generation_add(struct archiver *a)
{
    struct archive_generation generation = slot_record_generation(record_of(a));
    msec_t confirmed_ms = slot_record_confirmed_ms(record_of(a));

    if (a->notes.stepped_down || node_is_replica(a->node))
        return;
    if (generation.number > a->notes.generation.number) {
        a->notes.generation = (struct archive_generation){.number = generation.number, .since_ms = generation.since_ms};
        a->notes_saved = false;
    }
    if (confirmed_ms > ARCHIVE_CONFIRMED_NEVER && confirmed_ms > a->notes.generation.confirmed_ms) {
        a->notes.generation.confirmed_ms = confirmed_ms;
        a->notes_saved = false;
    }
}

/*
 * A removed standby can still be promoted, and only a later confirmation voids that. The notes of a cluster show who its members are, so
 * it needs none. Returns whether the notes have changed, which is no news for the audit.
 */
static bool confirm_removal(struct archiver *a)
{
    const struct archive_generation generation = slot_record_generation(record_of(a));

    if (a->notes.stepped_down || node_is_replica(a->node) || !node_is_group(a->node) || generation.number == 0 ||
        generation.number != a->notes.generation.number || generation.confirmed_ms <= a->notes.generation.confirmed_ms ||
        region_may_have_standby(repl_region(node_replication(a->node))))
        return false;
    a->notes.generation.confirmed_ms = generation.confirmed_ms;
    return true;
}

/*
 * The node may hand over and be promoted again during one round. A promotion begins its history before it changes the record's term, so
 * the term is read first.
 */
static void follow_slot_term(struct archiver *a, const struct archive_run *run)
{
    const uint64_t term = slot_record_term(record_of(a));
    struct history h;

    wal_history(node_wal(a->node), &h);
    if (strcmp(h.replid, run->replid) == 0)
        a->slot_term = term;
}

enum err archiver_save_notes(struct archiver *a, const struct archive_run *run)
{
    uint32_t interval_s = (uint32_t)config_int(node_config(a->node), "archive-interval");
    struct group_view view = {.id = ""};

    if (node_is_group(a->node))
        group_view_get(a->node, &view);
    a->notes_saved = a->notes_saved && a->notes.interval_s == interval_s && strcmp(a->notes.group, view.id) == 0;
    memcpy(a->notes.group, view.id, sizeof a->notes.group);
    a->notes.interval_s = interval_s;
    follow_slot_term(a, run);
    if (slot_record_add_to(record_of(a), a->slot_term, &a->notes, run->reached_ms))
        a->notes_saved = false;
    generation_add(a);
    a->has_news |= !a->notes_saved;
    if (confirm_removal(a))
        a->notes_saved = false;
    if (!a->notes_saved)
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
    return err_set(ERR_INVALID,
                   "the archive contains writes of replication ID %.8s that this node lacks: restart the node so that it "
                   "gets a new ID, and take a backup",
                   h->replid);
}

static bool is_foreign(const struct archiver *a, const struct history *h, lsn_t archived)
{
    return strcmp(h->replid, a->start_replid) == 0 && archived > a->start_tail;
}

/* run: only its beginning is set. Its folder has segments already if the text of an earlier run with this name was lost. */
static enum err run_begin(struct archiver *a, const struct history *h, struct archive_run *run)
{
    lsn_t uploaded = run->begun;
    enum err e;

    memcpy(run->replid, h->replid, sizeof run->replid);
    run->reached = run->begun;
    run->reached_ms = run->begun_ms;
    if ((e = archive_uploaded(a->place.vfs, a->place.dir, run, &uploaded)) != OK && e != ERR_NOT_FOUND)
        return e;
    if (uploaded > run->begun && is_foreign(a, h, uploaded + 1)) /* the last segment begins there, and is not empty */
        return refuse_foreign(a, h);
    TRY(archive_begin(a->place.vfs, a->place.dir, run, h));
    archiver_note_saved(a, run);
    archiver_note_uploaded(a, uploaded, uploaded);
    return archive_resume(a->place.vfs, a->place.dir, run, uploaded);
}

/* The new run must not get the name of the removed one, whose segments may still be in a copy of the repository. */
static enum err run_replace(struct archiver *a, const struct history *h, struct archive_run *run)
{
    lsn_t lost_from = run->begun;

    run->begun = run->reached;
    run->begun_ms = run->reached_ms;
    if (!log_has(a, run->begun))
        begin_at_first(a, run);
    note_gap(a, lost_from, run->begun);
    return run_begin(a, h, run);
}

/* run: the last one of this history. What an interrupted round has uploaded is kept, or a long backlog might never be caught up. */
static enum err run_continue(struct archiver *a, const struct history *h, struct archive_run *run)
{
    lsn_t uploaded;
    enum err e;

    if (is_foreign(a, h, run->reached))
        return refuse_foreign(a, h);
    if ((e = archive_repair(a->place.vfs, a->place.dir, run, h)) != OK)
        return e == ERR_NOT_FOUND ? run_replace(a, h, run) : e;
    TRY(archive_uploaded(a->place.vfs, a->place.dir, run, &uploaded));
    if (is_foreign(a, h, uploaded) || uploaded > wal_tail(node_wal(a->node)))
        uploaded = run->reached;
    archiver_note_uploaded(a, uploaded, uploaded);
    if (log_has(a, run->reached) || log_has(a, uploaded)) {
        archiver_note_saved(a, run);
        return archive_resume(a->place.vfs, a->place.dir, run, uploaded);
    }
    begin_at_first(a, run);
    note_gap(a, run->reached, run->begun);
    return run_begin(a, h, run);
}

/* As when a file server fails over to a replica that lags. A text that cannot be read is written again by this round. */
static bool is_set_back(const struct archiver *a)
{
    struct archive_run there;

    return archive_load(a->place.vfs, a->place.dir, &a->run, &there) == OK && there.reached < a->saved_run.reached;
}

enum err archiver_notice_loss(struct archiver *a)
{
    struct archive_notes there = {0};
    bool has_history = false;

    if (a->run.replid[0] == '\0')
        return OK;
    TRY(archive_has_history(a->place.vfs, a->place.dir, &a->run, &has_history));
    if (!has_history || is_set_back(a))
        a->run.replid[0] = '\0';
    else if (archive_notes_load(a->place.vfs, a->place.dir, &a->run, &there) != OK || there.changes.count != a->notes.changes.count ||
             there.stepped_down != a->notes.stepped_down)
        a->notes_saved = false;
    archive_notes_free(&there);
    if (a->run.replid[0] != '\0')
        archiver_notice_standby_loss(a);
    return OK;
}

enum err archiver_take_run(struct archiver *a, const struct history *h)
{
    struct archive_run *runs, run = {.begun = 0};
    size_t count;
    bool known;

    a->run.replid[0] = '\0';
    if (strcmp(a->foreign, h->replid) == 0)
        return refuse_foreign(a, h);
    archiver_notice_history(a, h);
    a->slot_term = slot_record_term(record_of(a));
    TRY(origin_record(a->node));
    TRY(archive_runs(a->place.vfs, a->place.dir, &runs, &count));
    known = archiver_last_run(runs, count, h->replid, &run);
    if (!known && strcmp(a->saved_run.replid, h->replid) == 0) { /* its text has been removed */
        run = a->saved_run;
        known = true;
    } else if (!known) {
        archiver_note_uploaded(a, 0, 0);
        begin(a, runs, count, h, &run);
    }
    free(runs);
    TRY(known ? run_continue(a, h, &run) : run_begin(a, h, &run));
    TRY(notes_open(a, &run));
    TRY(archiver_load_standby(a, &run));
    a->start_replid[0] = '\0';
    a->run = run;
    a->has_news = true;
    a->generation = h->generation;
    return OK;
}

/* A restore orders the masters by their start, so the notes get the time at which the term began. */
enum err archiver_take_run_of_term(struct archiver *a, const struct archiver_term *term)
{
    memcpy(a->began_replid, term->history.replid, sizeof a->began_replid);
    pthread_mutex_lock(&a->lock);
    a->began_ms = term->began_ms;
    pthread_mutex_unlock(&a->lock);
    TRY(archiver_take_run(a, &term->history));
    if (term->generation.number > a->notes.generation.number)
        a->notes.generation = (struct archive_generation){.number = term->generation.number, .since_ms = term->generation.since_ms};
    return OK;
}
