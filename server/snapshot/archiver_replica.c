/*
 * archiver_replica.c - a replica records a takeover by a master that does not archive (replacement.h).
 *
 * It looks at growing intervals, until the repository has a run of its master or none of that master's predecessors.
 */
#include "server/snapshot/archiver_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "cluster/cluster.h"
#include "persistence/restored.h"
#include "server/replication/repl.h"
#include "server/snapshot/replacement.h"

#include <stdlib.h>

enum { PAUSE_FIRST_MS = 2000, PAUSE_MS_MAX = 60000 };

/* The other histories have the same master as the one before them, or belong to another cluster. */
static bool began_with_takeover(const char *replid)
{
    return !restored_is_marked(replid) && !restored_is_marked_reset(replid) && !restored_is_marked_moved(replid);
}

/* Finds the last run of the nearest predecessor that has one. False: there is none, or the history itself is archived. */
static bool find_replaced_run(const struct archive_run *runs, size_t count, const struct history *h, struct archive_run *out)
{
    const char *successor = h->replid;

    if (archiver_last_run(runs, count, h->replid, out))
        return false;
    for (uint32_t i = 0; i < h->ancestors_count && began_with_takeover(successor); successor = h->ancestors[i++].replid)
        if (archiver_last_run(runs, count, h->ancestors[i].replid, out))
            return true;
    return false;
}

/* Returns ERR_AGAIN while the record is needed, because a last round of the old master would void it. */
static enum err check_takeover(struct archiver *a, const struct history *h, const char *repository)
{
    struct archive_run *runs, run;
    size_t count;
    bool is_replaced, is_recorded;

    TRY(archiver_find_repository(a, repository));
    TRY(archive_runs(a->place.vfs, a->place.dir, &runs, &count));
    is_replaced = find_replaced_run(runs, count, h, &run);
    free(runs);
    if (!is_replaced)
        return OK;
    TRY(archive_is_replaced(a->place.vfs, a->place.dir, &run, &is_recorded));
    if (!is_recorded) {
        log_event(LOG_WARNING, "archive_not_restorable reason=\"this node's master has taken over, and has not archived here\"");
        TRY(archive_save_replacement(a->place.vfs, a->place.dir, &run));
    }
    TRY(archiver_save_successor(a, &run, h));
    return ERR_AGAIN;
}

void archiver_watch_master(struct archiver *a, const char *repository)
{
    struct cluster_replication link = {0};
    struct history h;
    enum err e;

    if (!node_has_bus(a->node) || !node_is_replica(a->node))
        return;
    repl_report(node_replication(a->node), &link);
    wal_history(node_wal(a->node), &h);
    if (strcmp(h.replid, a->followed_replid) != 0) {
        if (!link.link_up || h.ancestors_count == 0 || !began_with_takeover(h.replid))
            return;
        memcpy(a->followed_replid, h.replid, sizeof a->followed_replid);
        a->watch_ms = clock_steady_ms() + CATALOG_SUCCESSOR_MS;
        a->watch_pause_ms = PAUSE_FIRST_MS;
    }
    if (a->watch_ms == 0 || clock_steady_ms() < a->watch_ms)
        return;
    e = check_takeover(a, &h, repository);
    if (e != OK && e != ERR_AGAIN && a->watch_pause_ms < PAUSE_MS_MAX)
        log_event(LOG_NOTICE, "archive_unchecked error=\"%s\"", err_text());
    a->watch_ms = e == OK ? 0 : clock_steady_ms() + a->watch_pause_ms;
    a->watch_pause_ms = 2 * a->watch_pause_ms < PAUSE_MS_MAX ? 2 * a->watch_pause_ms : PAUSE_MS_MAX;
}
