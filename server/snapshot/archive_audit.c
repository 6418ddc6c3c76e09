/*
 * archive_audit.c - an audit reads the metadata of all shards, so a master runs one only when it has a reason.
 *
 * The reasons are news in its own run, a failover, another master's run that has stopped, and a bad result, which is checked again at
 * growing intervals and after each backup. One master of a cluster also audits periodically, for what else happens to the repository.
 */
#include "server/snapshot/archive_audit.h"

#include "base/alloc.h"
#include "base/background.h"
#include "base/clock.h"
#include "base/log.h"
#include "persistence/timeline/ranges.h"
#include "persistence/wal.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/replication/state/repl_backup_times.h"
#include "server/snapshot/archive_place.h"
#include "server/snapshot/overdue.h"
#include "server/snapshot/replacement.h"
#include "server/snapshot/slot_record.h"
#include "server/snapshot/snapshots.h"

#include <stdio.h>
#include <stdlib.h>

enum { LOOK_MS = 1000, RETRY_FIRST_MS = 2000, PERIOD_MS = 15 * 60 * 1000, RECENT_BACKUPS = 4 };
enum { PAUSE_FACTOR = 20 }; /* the thread works for at most this fraction of the time */

enum restorable { RESTORABLE_UNKNOWN = -1, RESTORABLE_NO, RESTORABLE_YES }; /* as INFO shows it */

struct result {
    enum restorable restorable;
    bool is_gap;      /* it is not restorable although there is a backup, and this region still counts */
    bool is_replaced; /* the repository shows a promotion of the other region */
    bool settled;     /* it is restorable, and no later audit is needed to be sure */
    msec_t backup_ms; /* the newest backup that had been reported before the audit */
    char problem[LACK_REASON_MAX];
};

struct archive_audit {
    struct node *node;
    struct background thread;
    /* The thread's own */
    struct archive_place place;
    msec_t ended_ms, retry_ms;
    struct overdue_watch watch;
    uint64_t watched_era;
    uint64_t standby_returns;
    msec_t masters_changed_ms; /* of the last change that it has audited */
    /* Under lock */
    pthread_mutex_t lock;
    bool archives, has_news;
    uint64_t era; /* changes when the result of a running audit would be outdated */
    struct result result;
    bool gap_counted;
    uint64_t gaps;
    msec_t last_gap_ms; /* a Unix time */
};

/* ---- One audit ---- */

static void judge_own(const struct catalog *c, const char *replid, struct result *r)
{
    const size_t history = catalog_history_find(c, replid);
    const struct catalog_history *h = history != CATALOG_NONE ? &c->histories[history] : NULL;
    enum err e;

    r->restorable = RESTORABLE_UNKNOWN;
    r->settled = r->is_gap = r->is_replaced = false;
    snprintf(r->problem, sizeof r->problem, "%s", c->log_damage != NULL ? c->log_damage : "");
    if (c->log_damage != NULL || h == NULL || h->last_run == NULL)
        return;
    if (h->last_run->notes.node[0] != '\0' && h->last_run->notes.changes.count == 0) { /* it has never had a slot */
        r->settled = true;
        return;
    }
    r->is_replaced = h->superseded_ms != 0;
    if (r->is_replaced)
        e = err_set(ERR_INVALID, "the other region has been promoted, so restores ignore this one");
    else
        e = ranges_check_running(c, h->owner, &r->settled);
    r->restorable = e == OK ? RESTORABLE_YES : RESTORABLE_NO;
    r->settled &= e == OK;
    r->is_gap = e != OK && !r->is_replaced && c->owners[h->owner].newest != NULL;
    snprintf(r->problem, sizeof r->problem, "%s", e == OK ? "" : err_text());
}

/* The newest backups are usually enough for a good result. A bad one is confirmed with all of them. */
static enum err read_and_judge(struct archive_audit *a, struct stored stored, struct result *r)
{
    struct catalog_options options = {.outline = true, .backups_max = RECENT_BACKUPS};
    struct history h;

    wal_history(node_wal(a->node), &h);
    for (bool again = true; again; options.backups_max = 0) {
        struct catalog *c;
        enum err e;

        TRY(catalog_read_with(stored, options, &c));
        e = replacement_record_others(snapshots_slot_record(node_snapshots(a->node)), c, h.replid);
        if (e == OK)
            e = overdue_record(&a->watch, a->node, c, h.replid);
        judge_own(c, h.replid, r);
        again = r->restorable == RESTORABLE_NO && options.backups_max != 0 && c->backup_count == options.backups_max;
        if (e == OK && r->restorable == RESTORABLE_NO && !again) /* the backup that is missing may only be unreadable for now */
            e = catalog_check_whole(c);
        catalog_free(c);
        TRY(e);
    }
    return OK;
}

static void audit(struct archive_audit *a, struct result *r)
{
    struct buf path = {0}, key_file = {0};
    const char *repository = config_string(node_config(a->node), "archive-repository", &path);

    if (archive_place_find(&a->place, repository, config_string(node_config(a->node), "archive-key-file", &key_file)) != OK ||
        read_and_judge(a, archive_place_stored(&a->place, repository), r) != OK) {
        *r = (struct result){.restorable = RESTORABLE_UNKNOWN, .backup_ms = r->backup_ms};
        snprintf(r->problem, sizeof r->problem, "%s", err_text());
    }
    for (char *at = r->problem; *at != '\0'; at++) /* it becomes a line of INFO */
        if ((unsigned char)*at < ' ')
            *at = '?';
    buf_free(&path);
    buf_free(&key_file);
}

/* ---- The thread ---- */

static msec_t newest_backup_ms(const struct archive_audit *a)
{
    return repl_backup_times_get(node_replication(a->node), BACKUP_SAVED);
}

/* Under lock. */
static bool is_due(const struct archive_audit *a, msec_t backup_ms, bool is_first_master)
{
    if (!a->archives || a->has_news)
        return a->archives;
    if (a->result.settled && !is_first_master)
        return false;
    return backup_ms != a->result.backup_ms || clock_steady_ms() - a->ended_ms >= (a->result.settled ? PERIOD_MS : a->retry_ms);
}

/* Under lock. */
static void gap_count(struct archive_audit *a)
{
    a->gaps++;
    a->gap_counted = true;
    a->last_gap_ms = clock_ms(CLOCK_REALTIME);
}

/* Under lock. A repository that cannot be read once may be busy, but if that lasts, a restore fails too. */
static void publish(struct archive_audit *a, struct result *r)
{
    if (r->restorable == RESTORABLE_UNKNOWN && r->problem[0] != '\0' && a->result.problem[0] != '\0')
        r->restorable = RESTORABLE_NO;
    if (r->restorable == RESTORABLE_NO && a->result.restorable != RESTORABLE_NO)
        log_event(LOG_WARNING, "archive_not_restorable reason=\"%s\"", r->problem);
    if (r->is_gap && !a->gap_counted)
        gap_count(a);
    a->gap_counted &= r->restorable != RESTORABLE_YES;
    a->result = *r;
}

/* A new era may have another repository, and begins with an audit. */
static void others_watch(struct archive_audit *a)
{
    uint64_t era;

    pthread_mutex_lock(&a->lock);
    era = a->era;
    pthread_mutex_unlock(&a->lock);
    if (era != a->watched_era)
        overdue_fini(&a->watch);
    a->watched_era = era;
    if (a->place.vfs == NULL || !overdue_look(&a->watch, a->node, a->place.vfs, a->place.dir))
        return;
    pthread_mutex_lock(&a->lock);
    a->has_news = true;
    pthread_mutex_unlock(&a->lock);
}

/* Returns how long it has worked. */
static msec_t look(struct archive_audit *a)
{
    struct slot_record *record = snapshots_slot_record(node_snapshots(a->node));
    const bool is_first_master = slot_record_is_first_master(record);
    const uint64_t standby_returns = slot_record_standby_returns(record);
    const msec_t began_ms = clock_steady_ms(), masters_changed_ms = slot_record_masters_changed_ms(record);
    struct result r = {.backup_ms = newest_backup_ms(a)};
    uint64_t era;

    pthread_mutex_lock(&a->lock);
    a->has_news |= is_first_master && standby_returns != a->standby_returns;
    a->standby_returns = standby_returns;
    if (masters_changed_ms != a->masters_changed_ms && began_ms - masters_changed_ms >= CATALOG_SUCCESSOR_MS) {
        a->has_news = true;
        a->masters_changed_ms = masters_changed_ms;
    }
    if (!is_due(a, r.backup_ms, is_first_master)) {
        pthread_mutex_unlock(&a->lock);
        return 0;
    }
    a->retry_ms = a->has_news || a->result.settled ? RETRY_FIRST_MS : a->retry_ms < PERIOD_MS / 2 ? 2 * a->retry_ms : PERIOD_MS;
    a->has_news = false;
    era = a->watched_era = a->era;
    pthread_mutex_unlock(&a->lock);
    audit(a, &r);
    if (r.is_replaced)
        slot_record_dispute(record);
    a->ended_ms = clock_steady_ms();
    pthread_mutex_lock(&a->lock);
    if (era == a->era && !node_is_replica(a->node) && !background_is_stopping(&a->thread))
        publish(a, &r);
    pthread_mutex_unlock(&a->lock);
    return a->ended_ms - began_ms;
}

/* Short audits may follow each other at once, until they have used up a credit of one minute. */
static void run(void *context)
{
    enum { CREDIT_MS = 60000 };
    struct archive_audit *a = context;
    msec_t paid_ms = 0;

    (void)background_lower_priority();
    while (background_wait(&a->thread, LOOK_MS)) {
        const msec_t now_ms = clock_steady_ms();
        msec_t cost_ms;

        if (paid_ms > now_ms + CREDIT_MS)
            continue;
        others_watch(a);
        cost_ms = PAUSE_FACTOR * look(a);
        paid_ms = (paid_ms > now_ms ? paid_ms : now_ms) + (cost_ms < PERIOD_MS ? cost_ms : PERIOD_MS);
    }
}

/* ---- For the archiver ---- */

void archive_audit_round(struct archive_audit *a, bool has_news)
{
    pthread_mutex_lock(&a->lock);
    a->has_news |= has_news || !a->archives;
    a->archives = true;
    pthread_mutex_unlock(&a->lock);
    (void)!background_start(&a->thread, "archive-audit", run, a); /* if it fails, the next round tries again */
    background_wake(&a->thread);
}

void archive_audit_rest(struct archive_audit *a)
{
    pthread_mutex_lock(&a->lock);
    a->era++;
    a->archives = a->gap_counted = false;
    a->result = (struct result){.restorable = RESTORABLE_UNKNOWN};
    pthread_mutex_unlock(&a->lock);
}

void archive_audit_count_gap(struct archive_audit *a)
{
    archive_audit_rest(a); /* until the new run is in the repository */
    pthread_mutex_lock(&a->lock);
    gap_count(a);
    pthread_mutex_unlock(&a->lock);
}

void archive_audit_info(struct archive_audit *a, bool lacks_repository, struct buf *out)
{
    const msec_t backup_ms = newest_backup_ms(a);
    bool is_outdated;

    pthread_mutex_lock(&a->lock);
    is_outdated = a->result.restorable == RESTORABLE_NO && a->result.backup_ms != backup_ms;
    buf_append_format(out, "archive_gaps:%" PRIu64 "\r\narchive_last_gap_time:%lld\r\n", a->gaps, (long long)a->last_gap_ms / 1000);
    if (lacks_repository)
        buf_append_format(out, "archive_restorable:%d\r\narchive_restore_problem:%s\r\n", RESTORABLE_NO,
                          "this master has no archive-repository, although its data was archived before");
    else
        buf_append_format(out, "archive_restorable:%d\r\narchive_restore_problem:%s\r\n",
                          is_outdated ? RESTORABLE_UNKNOWN : a->result.restorable, is_outdated ? "" : a->result.problem);
    pthread_mutex_unlock(&a->lock);
}

struct archive_audit *archive_audit_new(struct node *n)
{
    struct archive_audit *a = xcalloc(1, sizeof *a);

    a->node = n;
    a->result.restorable = RESTORABLE_UNKNOWN;
    archive_place_init(&a->place, &a->thread.stopping);
    pthread_mutex_init(&a->lock, NULL);
    return a;
}

void archive_audit_free(struct archive_audit *a)
{
    background_stop(&a->thread);
    overdue_fini(&a->watch);
    archive_place_fini(&a->place);
    pthread_mutex_destroy(&a->lock);
    free(a);
}
