/*
 * overdue.c - polls the text of each other master's run, which costs far less than an audit.
 */
#include "server/snapshot/overdue.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "persistence/segment_dir.h"
#include "persistence/timeline/unarchived.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/snapshot/slot_record.h"
#include "server/snapshot/snapshots.h"

#include <stdlib.h>

/* A run is read four times in its interval within these limits, and less often in a cluster with many masters. */
enum { READ_MS_MIN = 4000, READ_MS_MAX = 60000, READ_MS_PER_RUN = 2000 };
enum { FAILURE_SPREAD_MS = 5000 }; /* beyond two node timeouts, until every master knows of a failure */

struct overdue_run {
    struct archive_run run;
    char node[ARCHIVE_NODE_ID_BYTES + 1];
    msec_t interval_ms;
    lsn_t uploaded;            /* a round that has not ended has uploaded at least this far */
    msec_t waited_ms;          /* the Unix time of a round that could not advance */
    msec_t moved_ms, read_ms;  /* by the steady clock: when this node last saw progress, and when it last looked */
    bool is_late, is_recorded; /* is_late: an audit has to record it */
};

void overdue_fini(struct overdue_watch *w)
{
    free(w->runs);
    *w = (struct overdue_watch){.count = 0};
}

/* Whether its master has served for long enough since its round was due. */
static bool is_out_of_time(const struct overdue_run *o, struct node *n, msec_t now_ms)
{
    const msec_t failure_ms = 2 * config_int(node_config(n), "cluster-node-timeout") + FAILURE_SPREAD_MS;
    const msec_t patience_ms = failure_ms > CATALOG_OVERDUE_MS ? failure_ms : CATALOG_OVERDUE_MS;
    struct slot_record *record = snapshots_slot_record(node_snapshots(n));

    return now_ms - o->moved_ms > o->interval_ms + patience_ms && slot_record_serving_ms(record, o->node) > patience_ms &&
           !slot_record_in_doubt(record, &(msec_t){0});
}

/* 0: there is none. */
static lsn_t last_segment_start(const struct overdue_run *o, struct vfs *vfs, const char *dir)
{
    char path[VFS_PATH_MAX];
    struct segment_dir d;
    lsn_t start;

    archive_path(&o->run, dir, path);
    if (segment_dir_read(vfs, path, ARCHIVE_GENERATION, false, &d) != OK)
        return 0;
    start = d.count > 0 ? d.first[d.count - 1] : 0;
    segment_dir_free(&d);
    return start;
}

/* A long round uploads segments before it changes the text. A stalled synchronous shard says that it has nothing to archive. */
static bool is_at_work(struct overdue_run *o, struct vfs *vfs, const char *dir)
{
    const lsn_t uploaded = last_segment_start(o, vfs, dir) + 1;
    msec_t waited_ms = 0;
    bool has_moved;

    if (archive_load_wait(vfs, dir, &o->run, &waited_ms) != OK)
        err_clear(); /* the audit reports that */
    has_moved = (uploaded > o->run.reached && uploaded > o->uploaded) || (waited_ms > o->run.reached_ms && waited_ms != o->waited_ms);
    o->uploaded = uploaded > o->uploaded ? uploaded : o->uploaded;
    o->waited_ms = waited_ms > o->run.reached_ms ? waited_ms : o->waited_ms;
    return has_moved;
}

static bool has_new_text(struct overdue_run *o, struct vfs *vfs, const char *dir)
{
    struct archive_notes notes = {0};
    struct archive_run there;

    if (archive_load(vfs, dir, &o->run, &there) != OK || (there.reached == o->run.reached && there.reached_ms == o->run.reached_ms))
        return false;
    o->run = there;
    if (archive_notes_load(vfs, dir, &o->run, &notes) == OK && notes.interval_s > 0)
        o->interval_ms = notes.interval_s * INT64_C(1000);
    archive_notes_free(&notes);
    return true;
}

static msec_t read_period_ms(const struct overdue_watch *w, const struct overdue_run *o)
{
    const msec_t least_ms = (msec_t)w->count * READ_MS_PER_RUN > READ_MS_MIN ? (msec_t)w->count * READ_MS_PER_RUN : READ_MS_MIN;
    const msec_t share_ms = o->interval_ms / 4 < READ_MS_MAX ? o->interval_ms / 4 : READ_MS_MAX;

    return share_ms > least_ms ? share_ms : least_ms;
}

bool overdue_look(struct overdue_watch *w, struct node *n, struct vfs *vfs, const char *dir)
{
    bool has_news = false;

    for (struct overdue_run *o = w->runs; o != w->runs + w->count; o++) {
        const msec_t now_ms = clock_steady_ms();
        const bool is_suspect = !o->is_recorded && is_out_of_time(o, n, now_ms);

        if (now_ms - o->read_ms < read_period_ms(w, o) && (!is_suspect || o->is_late))
            continue;
        o->read_ms = now_ms;
        if (has_new_text(o, vfs, dir) || ((is_suspect || o->is_recorded) && is_at_work(o, vfs, dir))) {
            has_news |= o->is_recorded;
            o->moved_ms = clock_steady_ms();
            o->is_late = o->is_recorded = false;
        } else {
            o->is_late = is_suspect;
            has_news |= is_suspect;
        }
    }
    err_clear();
    return has_news;
}

static bool is_watched(const struct catalog *c, const struct catalog_run *r, size_t own)
{
    if (r->history == own || c->histories[r->history].owner != c->histories[own].owner || r->notes.node[0] == '\0' ||
        r->notes.interval_s == 0 || r->replaced || !unarchived_is_open_end(c, r))
        return false;
    for (const struct catalog_run *later = c->runs; later != c->runs + c->run_count; later++)
        if (later->run.reached_ms > r->run.reached_ms && strcmp(later->notes.node, r->notes.node) == 0)
            return false;
    return true;
}

/* A run keeps what is known about it for as long as it stays the same. */
static struct overdue_run watched_run(const struct overdue_watch *w, const struct catalog_run *r)
{
    struct overdue_run o = {.run = r->run, .interval_ms = r->notes.interval_s * INT64_C(1000), .moved_ms = clock_steady_ms()};

    o.read_ms = o.moved_ms;
    memcpy(o.node, r->notes.node, sizeof o.node);
    for (const struct overdue_run *known = w->runs; known != w->runs + w->count; known++)
        if (strcmp(known->run.replid, r->run.replid) == 0 && known->run.reached == r->run.reached &&
            known->run.reached_ms == r->run.reached_ms && known->interval_ms == o.interval_ms)
            o = *known;
    o.is_recorded = r->unarchived;
    return o;
}

enum err overdue_record(struct overdue_watch *w, struct node *n, struct catalog *c, const char *replid)
{
    const size_t own = catalog_history_find(c, replid);
    const bool counts = own != CATALOG_NONE && c->histories[own].superseded_ms == 0;
    struct overdue_watch next = {.count = 0};
    enum err e = OK;

    if (c->log_damage != NULL)
        return OK;
    for (struct catalog_run *r = c->runs; counts && r != c->runs + c->run_count; r++) {
        struct overdue_run o;

        if (!is_watched(c, r, own))
            continue;
        o = watched_run(w, r);
        if (e == OK && o.is_late && !o.is_recorded && is_out_of_time(&o, n, clock_steady_ms())) {
            log_event(LOG_WARNING, "archive_not_restorable reason=\"node %s serves its slots and no longer archives here\"", o.node);
            e = archive_save_unarchived(c->vfs, c->log_dir, &r->run);
            o.is_recorded = r->unarchived = e == OK;
        }
        ALLOC_GROW_BY_COUNT(next.runs, next.count);
        next.runs[next.count++] = o;
    }
    overdue_fini(w);
    *w = next;
    return e;
}

/* An existing record stays, because it is about writes from before the loss. */
enum err overdue_excuse(struct node *n, struct vfs *vfs, const char *dir)
{
    struct archive_run *runs, last = {.reached_ms = 0};
    bool is_recorded;
    size_t count;

    TRY(archive_runs(vfs, dir, &runs, &count));
    for (size_t i = count; i-- > 0;) {
        struct archive_notes notes = {0};

        if (runs[i].reached_ms > last.reached_ms && archive_notes_load(vfs, dir, &runs[i], &notes) == OK &&
            slot_record_is_myself(snapshots_slot_record(node_snapshots(n)), notes.node))
            last = runs[i];
        archive_notes_free(&notes);
    }
    free(runs);
    if (last.reached_ms == 0)
        return OK;
    TRY(archive_is_unarchived(vfs, dir, &last, &is_recorded));
    return is_recorded ? OK : archive_save_wait(vfs, dir, &last, clock_ms(CLOCK_REALTIME));
}
