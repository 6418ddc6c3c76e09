/*
 * repl_replica.c - opens the replica's side, and reports it to the cluster core and in INFO.
 */
#include "server/replication/replica/repl_replica.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/machine.h"
#include "base/thread.h"
#include "cluster/cluster.h"
#include "engine/store/damage.h"
#include "server/conf/config.h"
#include "server/replication/replica/full_sync_receive.h"
#include "server/replication/replica/repl_apply_threads.h"
#include "server/replication/replica/repl_rewind.h"
#include "server/replication/replica/replica_priv.h"
#include "server/stat/watch.h"

void repl_replica_open(struct repl *r)
{
    r->replica = xcalloc(1, sizeof *r->replica);
    r->replica->link_fd = -1;
    r->replica->down_since_ms = clock_steady_ms();
    atomic_init(&r->replica->copy_total, -1);
    thread_cond_init(&r->replica->link_idle);
    r->replica->cores_lanes = repl_lanes_by_cores(machine_here().cores);
    r->replica->receive = receive_open(r);
    repl_rewind_open(r);
    repl_lost_open(r);
}

void repl_replica_close(struct repl *r)
{
    receive_close(r->replica->receive);
    repl_rewind_close(r);
    pthread_cond_destroy(&r->replica->link_idle);
    free(r->replica);
}

void repl_report(struct repl *r, struct cluster_replication *out)
{
    msec_t now = clock_steady_ms();
    struct copy_verdict verdict;
    bool is_behind_sync;

    pthread_mutex_lock(&r->link.lock);
    verdict = repl_verdict_locked(r);
    if (!node_is_replica(r->node) || (verdict.is_complete && wal_tail(r->wal) >= r->replica->complete_at))
        r->replica->complete_at = 0;
    is_behind_sync = r->replica->complete_at != 0;
    *out = (struct cluster_replication){
        .offset = wal_tail(r->wal),
        .whole = verdict.is_complete && !is_behind_sync,
        .unconfirmed = verdict.is_complete ? is_behind_sync : verdict.lead == COPY_LEAD_BY_OPERATOR,
        .health = store_is_damaged(node_store(r->node)) && verdict.lead != COPY_LEAD_YES ? HEALTH_DAMAGED : 0,
        .probe = atomic_load(&r->replica->probe),
        .has_replicas = atomic_load(&r->list.listed) > 0,
        .link_up = repl_link_state(r) == REPL_LINK_CONNECTED,
    };
    out->master = r->link.primary_id[0] != '\0' ? r->link.primary_id : NULL;
    out->age_ms = !out->link_up ? now - r->replica->down_since_ms : now > r->replica->last_io_ms ? now - r->replica->last_io_ms : 0;
    pthread_mutex_unlock(&r->link.lock);
    repl_sync_report(r, out);
}

/* ---- INFO ---- */

void repl_replica_add_gauges(struct repl *r)
{
    watch_gauge_add(node_watch(r->node), "total_net_repl_input_bytes", repl_read_counter, &r->replica->input_bytes);
}

static void copy_lines(struct repl *r, msec_t now, msec_t last_io, struct buf *out)
{
    long long total = atomic_load(&r->replica->copy_total), read = (long long)atomic_load(&r->replica->copy_bytes);

    REPL_LINE(out, "master_sync_total_bytes:%lld", total >= 0 ? total : 0);
    REPL_LINE(out, "master_sync_read_bytes:%lld", read);
    REPL_LINE(out, "master_sync_left_bytes:%lld", total >= 0 ? total - read : -1);
    REPL_LINE(out, "master_sync_perc:%.2f", total > 0 ? 100.0 * (double)read / (double)total : 0.0);
    REPL_LINE(out, "master_sync_last_io_seconds_ago:%lld", repl_seconds(last_io, now));
}

void repl_replica_info(struct repl *r, msec_t now, struct buf *out)
{
    enum repl_link_state state = repl_link_state(r);
    char host[REPL_HOST_MAX], error[REPL_ERROR_MAX];
    msec_t last_io, down_since;
    int port;

    pthread_mutex_lock(&r->link.lock);
    memcpy(host, r->link.host, sizeof host);
    port = r->link.port;
    last_io = r->replica->last_io_ms;
    down_since = r->replica->down_since_ms;
    memcpy(error, r->replica->link_error, sizeof error);
    pthread_mutex_unlock(&r->link.lock);
    REPL_LINE(out, "master_host:%s", host);
    REPL_LINE(out, "master_port:%d", port);
    REPL_LINE(out, "master_link_status:%s", state == REPL_LINK_CONNECTED ? "up" : "down");
    REPL_LINE(out, "master_last_io_seconds_ago:%lld", state == REPL_LINK_CONNECTED ? repl_seconds(last_io, now) : -1);
    REPL_LINE(out, "master_sync_in_progress:%d", state == REPL_LINK_SYNC);
    REPL_LINE(out, "slave_read_repl_offset:%llu", (unsigned long long)wal_tail(r->wal));
    REPL_LINE(out, "slave_repl_offset:%llu", (unsigned long long)wal_tail(r->wal));
    if (state == REPL_LINK_SYNC)
        copy_lines(r, now, last_io, out);
    REPL_LINE(out, "master_sync_resumed:%llu", (unsigned long long)receive_resumed(r->replica->receive));
    if (state != REPL_LINK_CONNECTED) {
        REPL_LINE(out, "master_link_down_since_seconds:%lld", repl_seconds(down_since, now));
        REPL_LINE(out, "master_link_last_error:%s", error);
    }
    REPL_LINE(out, "slave_apply_threads:%zu", repl_apply_threads(r));
    REPL_LINE(out, "slave_apply_waves:%llu", (unsigned long long)atomic_load(&r->replica->waves));
    REPL_LINE(out, "slave_apply_wave_commands:%llu", (unsigned long long)atomic_load(&r->replica->wave_commands));
    REPL_LINE(out, "slave_commands_not_applied:%llu", (unsigned long long)atomic_load(&r->unapplied.commands));
    REPL_LINE(out, "slave_priority:%lld", repl_is_incomplete(r) ? 0 : (long long)atomic_load(&r->settings.priority)); /* 0: never promote */
    REPL_LINE(out, "slave_read_only:%d", config_bool(node_config(r->node), "replica-read-only"));
    REPL_LINE(out, "replica_announced:%d", atomic_load(&r->settings.announced));
}
