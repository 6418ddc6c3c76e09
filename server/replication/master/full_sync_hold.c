/*
 * full_sync_hold.c - keeps the log for replicas that have a full sync or a rewind to load, and then the writes of that time to apply.
 *
 * Those writes may exceed wal-retention-bytes, and the replica would then begin one full sync after another. A replica is no longer waited
 * for when it has caught up, when its lag has doubled since it came online, or when the disk is nearly full. If its link breaks, it has
 * repl-copy-hold-seconds to come back.
 */
#include "base/clock.h"
#include "server/replication/master/master_priv.h"

enum { LOADING_MS_MAX = 3600 * 1000 }; /* from the end of the transfer to the first acknowledgement */

static lsn_t position_of(const struct replica *p)
{
    return p->acked > p->backlog.from ? p->acked : p->backlog.from;
}

static uint64_t lag_of(struct repl *r, const struct replica *p)
{
    lsn_t tail = wal_tail(r->wal);

    return tail > position_of(p) ? tail - position_of(p) : 0;
}

static bool needs_log(struct repl *r, struct replica *p, msec_t now_ms)
{
    uint64_t lag = lag_of(r, p);

    if (p->no_acks || p->rdb_only || wal_space_low(r->wal) || repl_standby_costs_too_much(r, p, position_of(p)))
        return false;
    if (p->state == REPLICA_ONLINE)
        return lag > REPL_FEED_PENDING_MAX && lag <= 2 * p->backlog.first_lag;
    p->backlog.first_lag = lag;
    return p->wants_ack ? now_ms - p->acked_ms < LOADING_MS_MAX : !p->gone;
}

/* Replicas that leave later share the time of the first, so that a flapping link cannot keep an old position for ever. */
static void await_return(struct repl *r, struct replica *p, msec_t now_ms)
{
    if (r->master->departed.until_ms <= now_ms) {
        r->master->departed.until_ms = now_ms + atomic_load(&r->settings.copy_hold_ms);
        r->master->departed.from = UINT64_MAX;
    }
    if (position_of(p) < r->master->departed.from) {
        r->master->departed.from = position_of(p);
        r->master->departed.first_lag = p->backlog.first_lag;
    }
    p->backlog.held = false;
}

void repl_hold_update(struct repl *r)
{
    msec_t now_ms = clock_steady_ms();
    lsn_t least = UINT64_MAX;

    for (struct replica *p = r->list.replicas; p != NULL; p = p->next) {
        p->backlog.held = p->backlog.held && needs_log(r, p, now_ms);
        if (p->backlog.held && p->gone)
            await_return(r, p, now_ms);
        if (p->backlog.held && position_of(p) < least)
            least = position_of(p);
    }
    if (r->master->departed.until_ms > now_ms && r->master->departed.from < least && !wal_space_low(r->wal))
        least = r->master->departed.from;
    if (least != UINT64_MAX && r->master->backlog_hold >= 0) {
        wal_hold_move(r->wal, r->master->backlog_hold, least);
    } else if (least != UINT64_MAX) {
        r->master->backlog_hold = wal_hold(r->wal, least);
    } else if (r->master->backlog_hold >= 0) {
        wal_hold_drop(r->wal, r->master->backlog_hold);
        r->master->backlog_hold = -1;
    }
}

void repl_hold_begin(struct repl *r, struct replica *p)
{
    bool continues = p->state == REPLICA_ONLINE;

    p->backlog.held = !continues || r->master->departed.until_ms > clock_steady_ms();
    p->backlog.from = p->from;
    p->backlog.first_lag = continues ? r->master->departed.first_lag : lag_of(r, p);
    repl_hold_update(r);
}
