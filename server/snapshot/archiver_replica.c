/*
 * archiver_replica.c - a replica tells the repository of a takeover by a master that does not archive there.
 *
 * A master that crashes cannot note that it has been replaced. If its successor does not reach the repository either, the archive would
 * look like that of a stopped server, and its end would pass for the latest state.
 *
 * (1) Nothing is written if the successor has begun a run.
 * (2) Only the note "stepped-down" of the predecessor's last run changes. A master that still writes that run takes it back.
 */
#include "server/snapshot/archiver_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "cluster/cluster.h"
#include "persistence/restored.h"
#include "server/replication/repl.h"

#include <stdlib.h>

enum { FIRST_ROUND_MS = 5000 }; /* a new master begins its run at once */

/* The other histories have the same master as the one before them, or belong to another cluster. */
static bool began_with_takeover(const struct history *h)
{
    return h->ancestors_count > 0 && !restored_is_marked(h->replid) && !restored_is_marked_reset(h->replid) &&
           !restored_is_marked_moved(h->replid);
}

static enum err note_replacement(struct archiver *a, const struct archive_run *run)
{
    struct archive_notes notes = {0};
    enum err e = archive_notes_load(a->place.vfs, a->place.dir, run, &notes);

    if (e == OK && !notes.stepped_down) {
        log_event(LOG_WARNING, "archive_not_restorable reason=\"this node's master has taken over, and has not archived here\"");
        notes.stepped_down = true;
        e = archive_notes_save(a->place.vfs, a->place.dir, run, &notes);
    }
    archive_notes_free(&notes);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err check_takeover(struct archiver *a, const struct history *h, const char *repository)
{
    struct archive_run *runs, run;
    size_t count;
    bool is_unarchived;

    TRY(archiver_find_repository(a, repository));
    TRY(archive_runs(a->place.vfs, a->place.dir, &runs, &count));
    is_unarchived = !archiver_last_run(runs, count, h->replid, &run) && archiver_last_run(runs, count, h->ancestors[0].replid, &run);
    free(runs);
    return is_unarchived ? note_replacement(a, &run) : OK;
}

void archiver_watch_master(struct archiver *a, const char *repository)
{
    struct cluster_replication link = {0};
    struct history h;

    if (!node_has_bus(a->node) || !node_is_replica(a->node))
        return;
    repl_report(node_replication(a->node), &link);
    wal_history(node_wal(a->node), &h);
    if (!link.link_up || !began_with_takeover(&h))
        return;
    if (strcmp(h.replid, a->followed_replid) != 0) {
        memcpy(a->followed_replid, h.replid, sizeof a->followed_replid);
        a->watch_ms = clock_steady_ms() + FIRST_ROUND_MS;
    }
    if (a->watch_ms == 0 || clock_steady_ms() < a->watch_ms)
        return;
    a->watch_ms = 0;
    if (check_takeover(a, &h, repository) != OK) /* a standby's repository need not exist yet, and masters report real failures */
        err_clear();
}
