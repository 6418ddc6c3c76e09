/*
 * repl_holdings.c - remembers the recent marks, keeps the file `holdings` near the end of the log, and passes waits and verdicts between
 * the link thread and the cluster service.
 *
 * (1) The log is kept from the file's position on, so a start finds the last mark (holdings_recovery.h).
 * (2) Holdings are reported as durable only when the file exists and the log is synced through their mark.
 * (3) A mark is remembered before its frame can be seen in the log.
 * (4) The cluster service never waits for the disk here, except to forget. A background thread writes and syncs the marks.
 */
#include "server/replication/state/repl_holdings.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/background.h"
#include "persistence/atomic_file.h"
#include "server/conf/config.h"
#include "server/replication/state/holdings_recovery.h"
#include "server/replication/state/repl_copy_state.h"
#include "server/replication/state/repl_region.h"
#include "server/replication/state/repl_state.h"

enum {
    RECENT_MARKS_MAX = 1024,
    UNSAVED_LOG_BYTES_MAX = 16 << 20, /* that a start reads to find the last mark */
    LOOK_MS = 1000,
};

struct recent_mark {
    lsn_t end;
    struct buf text;
};

struct repl_holdings {
    /* Set once */
    void (*notify)(void *context);
    void *notify_context;
    struct background thread;

    atomic_bool in_use, has_news;
    bool reported_incomplete; /* the cluster service's */

    /* Under file_lock, which also keeps the thread away from the log while a full sync begins that anew. It comes before slot locks. */
    pthread_mutex_t file_lock;
    struct holdings_file file;
    bool has_file, is_failing;
    int log_hold;

    /* Under lock, which comes before the locks of the log only */
    pthread_mutex_t lock;
    struct holdings_event event;
    struct holder_verdict verdict;
    struct background *waiter;
    struct recent_mark recent[RECENT_MARKS_MAX];
    uint64_t mark_count;
};

/* ---- Recent marks; under lock ---- */

static void changed(struct repl_holdings *h)
{
    atomic_store(&h->has_news, true);
    background_wake(&h->thread);
}

static void set_wait(struct repl_holdings *h, enum release_wait wait, uint64_t id, const struct holdings *next)
{
    if (h->event.note.wait == wait && h->event.note.id == id)
        return;
    h->event.note.wait = wait;
    h->event.note.id = id;
    h->event.note.next = next != NULL ? *next : (struct holdings){0};
    h->verdict = (struct holder_verdict){.wait = wait, .id = id};
    changed(h);
}

static void remember(struct repl_holdings *h, const struct holdings *mark, lsn_t end)
{
    struct recent_mark *m = &h->recent[h->mark_count++ % RECENT_MARKS_MAX];

    m->end = end;
    buf_clear(&m->text);
    holdings_print(mark, &m->text);
    h->event.applied = *mark;
    atomic_store(&h->in_use, true);
    changed(h);
}

/* Empty if the position lies before all recent marks. */
static struct slice text_at(const struct repl_holdings *h, lsn_t position)
{
    for (uint64_t age = 1; age <= h->mark_count && age <= RECENT_MARKS_MAX; age++) {
        const struct recent_mark *m = &h->recent[(h->mark_count - age) % RECENT_MARKS_MAX];

        if (m->end <= position)
            return buf_slice(&m->text);
    }
    return SLICE_LITERAL("");
}

/* Under file_lock instead. The node has new data, which is durable. */
static void begin_at(struct repl_holdings *h, const struct holdings *mark, lsn_t position)
{
    pthread_mutex_lock(&h->lock);
    h->mark_count = 0;
    remember(h, mark, position);
    h->event.note.held = *mark;
    h->event.note.partners = h->file.partners;
    set_wait(h, RELEASE_NONE, 0, NULL);
    pthread_mutex_unlock(&h->lock);
}

/* ---- The file; under file_lock ---- */

static void hold_log(struct repl *r, lsn_t position)
{
    struct repl_holdings *h = r->holdings;

    if (h->log_hold >= 0)
        wal_hold_move(r->wal, h->log_hold, position);
    else
        h->log_hold = wal_hold(r->wal, position);
}

static enum err write_file(struct repl *r)
{
    struct repl_holdings *h = r->holdings;
    struct buf text = {0};
    enum err e;

    holdings_file_print(&h->file, &text);
    e = atomic_file_write(vfs_posix(), node_dir(r->node), HOLDINGS_FILE, buf_slice(&text));
    buf_free(&text);
    if (e != OK && !h->is_failing)
        log_event(LOG_WARNING, "holdings_save_failed error=\"%s\"", err_text());
    h->is_failing = e != OK;
    h->has_file |= e == OK;
    if (e == OK || wal_space_low(r->wal)) /* a full disk must be able to shed its log */
        hold_log(r, h->file.base.position);
    return e;
}

/* This part of the log is held, so it must not be long where the operator wants a short log. */
static uint64_t unsaved_bytes_max(struct repl *r)
{
    const uint64_t segment_bytes = (uint64_t)config_int(node_config(r->node), "wal-segment-bytes");

    return segment_bytes < UNSAVED_LOG_BYTES_MAX ? segment_bytes : UNSAVED_LOG_BYTES_MAX;
}

/* A history forgets its oldest ancestors, so the file follows each new replication id. */
static bool is_outdated(struct repl *r)
{
    const struct repl_holdings *h = r->holdings;
    struct history history;

    wal_history(r->wal, &history);
    return !h->has_file || h->is_failing || history.generation != h->file.log_generation ||
           strcmp(history.replid, h->file.base.replid) != 0 || wal_tail(r->wal) - h->file.base.position > unsaved_bytes_max(r);
}

/* Makes the holdings at the end of the log durable. */
static enum err settle(struct repl *r, bool must_write)
{
    struct repl_holdings *h = r->holdings;
    struct holdings_at at = {.position = 0};
    struct history history;

    pthread_mutex_lock(&h->lock);
    at.position = wal_tail(r->wal);
    (void)!holdings_parse(text_at(h, at.position), &at.holdings); /* nothing is held before the first mark */
    pthread_mutex_unlock(&h->lock);
    TRY(wal_sync_to(r->wal, at.position));
    if (must_write || is_outdated(r)) {
        wal_history(r->wal, &history);
        memcpy(at.replid, history.replid, sizeof at.replid);
        h->file.log_generation = history.generation;
        h->file.copy_id = control_get(r->control).copy_id;
        h->file.base = at;
        TRY(write_file(r));
    }
    pthread_mutex_lock(&h->lock);
    h->event.note.held = at.holdings;
    atomic_store(&h->has_news, true);
    pthread_mutex_unlock(&h->lock);
    return OK;
}

static void run(void *context)
{
    struct repl *r = context;
    struct repl_holdings *h = r->holdings;

    while (background_wait(&h->thread, LOOK_MS)) {
        const bool is_standby = repl_region(r).standby;

        pthread_mutex_lock(&h->file_lock);
        if (atomic_load(&h->in_use)) /* write_file logs its failure, and a failure of the log ends the process */
            (void)!(is_standby || is_outdated(r) ? settle(r, false) : wal_write(r->wal));
        pthread_mutex_unlock(&h->file_lock);
        if (is_standby && h->notify != NULL)
            h->notify(h->notify_context);
    }
}

/* ---- Life ---- */

void repl_holdings_open(struct repl *r)
{
    r->holdings = xcalloc(1, sizeof *r->holdings);
    r->holdings->log_hold = -1;
    pthread_mutex_init(&r->holdings->file_lock, NULL);
    pthread_mutex_init(&r->holdings->lock, NULL);
}

enum err repl_holdings_load(struct repl *r)
{
    struct repl_holdings *h = r->holdings;
    struct holdings last;
    enum err e = holdings_recover(r->wal, node_dir(r->node), &h->file, &last);

    if (e == ERR_NOT_FOUND)
        return OK;
    if (e == OK && !node_has_bus(r->node))
        e = err_set(ERR_CORRUPT, "this node is no longer part of a cluster or a group");
    if (e == ERR_CORRUPT) {
        log_event(LOG_WARNING, "holdings_unknown reason=\"%s\"", err_text());
        atomic_store(&h->in_use, true);
        repl_holdings_forget(r);
        return OK;
    }
    TRY(e);
    h->has_file = true;
    hold_log(r, h->file.base.position);
    begin_at(h, &last, wal_tail(r->wal));
    if (h->file.staged.prepared_id != 0)
        set_wait(h, RELEASE_PREPARED, h->file.staged.prepared_id, &h->file.staged.at.holdings);
    return OK;
}

void repl_holdings_tick(struct repl *r)
{
    struct repl_holdings *h = r->holdings;

    if (atomic_load(&h->in_use) && !background_is_running(&h->thread))
        check(background_start(&h->thread, "repl-holdings", run, r) == OK);
}

void repl_holdings_stop(struct repl *r)
{
    background_stop(&r->holdings->thread);
}

void repl_holdings_close(struct repl *r)
{
    struct repl_holdings *h = r->holdings;

    for (size_t i = 0; i < RECENT_MARKS_MAX; i++)
        buf_free(&h->recent[i].text);
    pthread_mutex_destroy(&h->file_lock);
    pthread_mutex_destroy(&h->lock);
    free(h);
}

/* ---- For any thread ---- */

struct repl_holdings_status repl_holdings_status(struct repl *r)
{
    struct repl_holdings *h = r->holdings;
    struct repl_holdings_status status = {0};
    uint8_t slots[SLOT_BYTES];

    if (repl_is_incomplete(r))
        return status;
    pthread_mutex_lock(&h->lock);
    status.data_time_ms = holdings_newest(&h->event.applied).unix_ms;
    status.slots = holdings_slots(&h->event.applied, slots);
    status.waiting_slots = h->verdict.needed_count;
    memcpy(status.reason, h->verdict.reason, sizeof status.reason);
    pthread_mutex_unlock(&h->lock);
    return status;
}

lsn_t repl_holdings_position(struct repl *r)
{
    struct repl_holdings *h = r->holdings;
    lsn_t position;

    pthread_mutex_lock(&h->lock);
    position = h->mark_count > 0 ? h->recent[(h->mark_count - 1) % RECENT_MARKS_MAX].end : 0;
    pthread_mutex_unlock(&h->lock);
    return position;
}

void repl_holdings_describe(struct repl *r, lsn_t position, struct buf *out)
{
    struct slice text;

    pthread_mutex_lock(&r->holdings->lock);
    text = text_at(r->holdings, position);
    if (text.size > 0) {
        buf_append_format(out, HOLDINGS_LINE "%zu\r\n", text.size);
        buf_append_slice(out, text);
    }
    pthread_mutex_unlock(&r->holdings->lock);
}

/* ---- For the cluster service ---- */

void repl_holdings_on_change(struct repl *r, void (*notify)(void *context), void *context)
{
    r->holdings->notify = notify;
    r->holdings->notify_context = context;
}

bool repl_holdings_have_news(struct repl *r)
{
    struct repl_holdings *h = r->holdings;

    return atomic_load(&h->has_news) || (atomic_load(&h->in_use) && repl_is_incomplete(r) != h->reported_incomplete);
}

void repl_holdings_report(struct repl *r, struct holdings_event *out)
{
    struct repl_holdings *h = r->holdings;
    const bool was_incomplete = repl_is_incomplete(r); /* a full sync may end meanwhile */

    pthread_mutex_lock(&h->lock);
    atomic_store(&h->has_news, false);
    *out = h->event;
    pthread_mutex_unlock(&h->lock);
    h->reported_incomplete = was_incomplete || repl_is_incomplete(r);
    if (h->reported_incomplete)
        out->applied = out->note.held = (struct holdings){0};
}

size_t repl_holdings_append(struct repl *r, const struct holdings *mark)
{
    struct buf command = {0};
    size_t bytes = 0;

    holdings_mark_print(mark, &command);
    pthread_mutex_lock(&r->role.publish_lock);
    pthread_mutex_lock(&r->holdings->lock);
    if (!node_is_replica(r->node)) {
        bytes = command.size;
        remember(r->holdings, mark, repl_append_mark(r, buf_slice(&command)) + bytes);
    }
    pthread_mutex_unlock(&r->holdings->lock);
    pthread_mutex_unlock(&r->role.publish_lock);
    buf_free(&command);
    return bytes;
}

void repl_holdings_answer(struct repl *r, const struct holder_verdict *verdict)
{
    struct repl_holdings *h = r->holdings;

    pthread_mutex_lock(&h->lock);
    if (verdict->wait == h->verdict.wait && verdict->id == h->verdict.id) {
        if (verdict->verdict != h->verdict.verdict && h->waiter != NULL)
            background_wake(h->waiter);
        h->verdict = *verdict;
    }
    pthread_mutex_unlock(&h->lock);
}

static enum err remove_file(struct repl *r)
{
    struct vfs *vfs = vfs_posix();
    char path[VFS_PATH_MAX];
    enum err e;

    vfs_path(path, node_dir(r->node), HOLDINGS_FILE);
    e = vfs->unlink(vfs->context, path);
    return e == OK || e == ERR_NOT_FOUND ? vfs->sync_dir(vfs->context, node_dir(r->node)) : e;
}

void repl_holdings_forget(struct repl *r)
{
    struct repl_holdings *h = r->holdings;

    if (!atomic_load(&h->in_use))
        return;
    pthread_mutex_lock(&h->file_lock);
    if (remove_file(r) != OK) {
        log_event(LOG_WARNING, "cluster: cannot remove " HOLDINGS_FILE ": %s. Stopping, because other nodes would rely on it.", err_text());
        abort();
    }
    if (h->log_hold >= 0)
        wal_hold_drop(r->wal, h->log_hold);
    h->log_hold = -1;
    h->has_file = false;
    memset(&h->file, 0, sizeof h->file);
    begin_at(h, &h->file.base.holdings, 0);
    atomic_store(&h->in_use, false);
    pthread_mutex_unlock(&h->file_lock);
}

/* ---- For the link thread ---- */

void repl_holdings_get(struct repl *r, struct holdings *out)
{
    const bool is_incomplete = repl_is_incomplete(r);

    pthread_mutex_lock(&r->holdings->lock);
    *out = is_incomplete ? (struct holdings){0} : r->holdings->event.applied;
    pthread_mutex_unlock(&r->holdings->lock);
}

/* A start ignores the marks in the log unless the file exists. After a failure, which write_file logs, the thread tries again. */
static void create_file(struct repl *r)
{
    pthread_mutex_lock(&r->holdings->file_lock);
    (void)!settle(r, true);
    pthread_mutex_unlock(&r->holdings->file_lock);
}

void repl_holdings_note(struct repl *r, const struct holdings *mark, lsn_t end)
{
    if (!atomic_load(&r->holdings->in_use))
        create_file(r);
    pthread_mutex_lock(&r->holdings->lock);
    remember(r->holdings, mark, end);
    set_wait(r->holdings, RELEASE_NONE, 0, NULL);
    pthread_mutex_unlock(&r->holdings->lock);
}

enum err repl_holdings_wait(struct repl *r, enum release_wait wait, uint64_t id, const struct holdings *next, struct background *waiter)
{
    struct repl_holdings *h = r->holdings;
    enum err e;

    pthread_mutex_lock(&h->file_lock);
    e = settle(r, false);
    pthread_mutex_unlock(&h->file_lock);
    TRY(e);
    pthread_mutex_lock(&h->lock);
    h->waiter = waiter;
    set_wait(h, wait, id, next);
    pthread_mutex_unlock(&h->lock);
    return OK;
}

enum release_verdict repl_holdings_verdict(struct repl *r)
{
    enum release_verdict verdict;

    pthread_mutex_lock(&r->holdings->lock);
    verdict = r->holdings->verdict.verdict;
    pthread_mutex_unlock(&r->holdings->lock);
    return verdict;
}

/* After a failure the file may have either state, so the copy counts as prepared, and the next wait saves the file again. */
enum err repl_holdings_prepare(struct repl *r, const struct staged_copy *copy)
{
    enum err e;

    pthread_mutex_lock(&r->holdings->file_lock);
    r->holdings->file.staged = *copy;
    e = settle(r, true);
    pthread_mutex_unlock(&r->holdings->file_lock);
    return e;
}

bool repl_holdings_prepared(struct repl *r, struct staged_copy *out)
{
    bool is_prepared;

    pthread_mutex_lock(&r->holdings->file_lock);
    is_prepared = r->holdings->file.staged.prepared_id != 0;
    if (is_prepared && out != NULL)
        *out = r->holdings->file.staged;
    pthread_mutex_unlock(&r->holdings->file_lock);
    return is_prepared;
}

enum err repl_holdings_cancel(struct repl *r)
{
    struct repl_holdings *h = r->holdings;
    uint64_t prepared_id;
    enum err e = OK;

    pthread_mutex_lock(&h->file_lock);
    prepared_id = h->file.staged.prepared_id;
    h->file.staged.prepared_id = 0;
    if (prepared_id != 0 && (e = settle(r, true)) != OK)
        h->file.staged.prepared_id = prepared_id;
    pthread_mutex_unlock(&h->file_lock);
    TRY(e);
    pthread_mutex_lock(&h->lock);
    set_wait(h, RELEASE_NONE, 0, NULL);
    pthread_mutex_unlock(&h->lock);
    return OK;
}

enum err repl_holdings_switch(struct repl *r, const struct staged_copy *copy, enum err (*commit)(void *context), void *context)
{
    struct repl_holdings *h = r->holdings;
    struct history history;
    enum err e;

    if (!atomic_load(&h->in_use) && holdings_newest(&copy->at.holdings).generation == 0)
        return commit(context);
    pthread_mutex_lock(&h->file_lock);
    atomic_store(&h->in_use, true);
    pthread_mutex_lock(&h->lock);
    if (copy->prepared_id != 0)
        h->file.partners = h->verdict.partners;
    pthread_mutex_unlock(&h->lock);
    h->file.staged = *copy;
    if ((e = settle(r, true)) == OK)
        e = commit(context);
    wal_history(r->wal, &history);
    if (history.generation != h->file.log_generation) { /* a commit can also fail after the switch */
        memset(&h->file.staged, 0, sizeof h->file.staged);
        hold_log(r, copy->at.position);
        begin_at(h, &copy->at.holdings, copy->at.position);
    }
    pthread_mutex_unlock(&h->file_lock);
    return e;
}
