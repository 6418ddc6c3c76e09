/*
 * repl_master.c - opens, starts and stops the master's side, and reports it in INFO.
 */
#include "server/replication/master/repl_master.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "engine/store/damage.h"
#include "server/replication/master/full_sync_checkpoint.h"
#include "server/replication/master/idle_notice.h"
#include "server/replication/master/master_priv.h"
#include "server/stat/watch.h"

void repl_master_open(struct repl *r)
{
    r->master = xcalloc(1, sizeof *r->master);
    r->master->backlog_hold = -1;
    for (int i = 0; i < AUDIENCES; i++)
        r->master->audiences[i].repl = r;
    r->list.feed_thread = &r->master->audiences[AUDIENCE_LOCAL].feed_thread;
    r->master->ship.helds = helds_open(r);
    r->master->idle_notices = idle_notices_new(r);
    repl_rewind_serve_open(r);
}

void repl_audience_start(struct repl *r, int audience)
{
    struct audience *a = &r->master->audiences[audience];

    check(background_start(&a->feed_thread, audience == AUDIENCE_LOCAL ? "repl-feed" : "standby-feed", repl_feed_run, a) == OK);
    check(background_start(&a->copy_thread, audience == AUDIENCE_LOCAL ? "repl-copy" : "standby-copy", repl_copy_run, a) == OK);
}

void repl_master_start(struct repl *r)
{
    repl_feed_start(r);
    repl_audience_start(r, AUDIENCE_LOCAL);
    check(background_start(&r->master->ship.thread, "repl-ship", ship_run, r) == OK);
}

void repl_copy_wake(struct repl *r)
{
    for (int i = 0; i < AUDIENCES; i++)
        background_wake(&r->master->audiences[i].copy_thread);
    background_wake(&r->master->ship.thread);
}

void repl_master_stop(struct repl *r)
{
    for (int i = 0; i < AUDIENCES; i++)
        background_stop(&r->master->audiences[i].copy_thread);
    background_stop(&r->master->ship.thread);
    repl_rewind_serve_stop(r);
    repl_feed_stop(r);
}

void repl_master_close(struct repl *r)
{
    repl_feed_close(r);
    idle_notices_free(r->master->idle_notices);
    helds_close(r->master->ship.helds);
    repl_rewind_serve_close(r);
    free(r->master);
}

/* ---- INFO ---- */

void repl_master_add_gauges(struct repl *r)
{
    struct watch *w = node_watch(r->node);

    watch_gauge_add(w, "sync_full", repl_read_counter, &r->master->sync_full);
    watch_gauge_add(w, "sync_partial_ok", repl_read_counter, &r->master->sync_partial_ok);
    watch_gauge_add(w, "sync_partial_err", repl_read_counter, &r->master->sync_partial_err);
    watch_gauge_add(w, "resyncs", repl_read_counter, &r->master->resyncs);
    watch_gauge_add(w, "total_net_repl_output_bytes", repl_read_counter, &r->master->output_bytes);
}

static void ship_lines(struct repl *r, struct buf *out)
{
    struct ship *s = &r->master->ship;
    size_t running = 0, waiting = 0, checkpoints;
    uint64_t checkpoint_bytes;

    helds_figures(s->helds, &checkpoints, &checkpoint_bytes);
    pthread_mutex_lock(&r->list.lock);
    for (int i = 0; i < AUDIENCES; i++)
        running += r->master->audiences[i].ships_running;
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next)
        waiting += !p->gone && p->state == REPLICA_WAITS && !p->in_copy;
    pthread_mutex_unlock(&r->list.lock);
    REPL_LINE(out, "copies_running:%zu", running);
    REPL_LINE(out, "copies_waiting:%zu", waiting);
    REPL_LINE(out, "copies_by_files:%llu", (unsigned long long)atomic_load(&s->copies));
    REPL_LINE(out, "copies_resumed:%llu", (unsigned long long)atomic_load(&s->resumed));
    REPL_LINE(out, "copies_refused:%llu", (unsigned long long)atomic_load(&s->refused));
    REPL_LINE(out, "copies_blocked_by_damage:%d", store_data_is_damaged(node_store(r->node)));
    REPL_LINE(out, "copy_checkpoints:%zu", checkpoints);
    REPL_LINE(out, "copy_checkpoint_bytes:%llu", (unsigned long long)checkpoint_bytes);
}

void repl_master_info(struct repl *r, msec_t now, struct buf *out)
{
    static const char *const names[] = {"wait_bgsave", "send_bulk", "online"};
    size_t count = 0, at = 0;

    pthread_mutex_lock(&r->list.lock);
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next)
        count += replica_counts(p);
    REPL_LINE(out, "connected_slaves:%zu", count);
    if (atomic_load(&r->settings.min_replicas) > 0)
        REPL_LINE(out, "min_slaves_good_slaves:%zu", atomic_load(&r->list.good));
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next) {
        char ip[REPL_IP_MAX];
        int port;

        if (!replica_counts(p))
            continue;
        replica_address(p, ip, &port);
        REPL_LINE(out, "slave%zu:ip=%s,port=%d,state=%s,offset=%llu,lag=%lld", at++, ip, port, names[p->state],
                  (unsigned long long)p->acked, p->state == REPLICA_ONLINE ? repl_seconds(p->acked_ms, now) : 0);
    }
    pthread_mutex_unlock(&r->list.lock);
    ship_lines(r, out);
}
