/*
 * repl_ready.c - whether this replica could take over from its master, which a rolling restart must know before it stops that master.
 *
 * A replica that is not meant to take over only has to catch up. Otherwise it would never be ready, and the restart would never end.
 */
#include "base/clock.h"
#include "base/num.h"
#include "server/node/health.h"
#include "server/replication/replica/replica_priv.h"

void repl_ready_begin(struct repl *r, const struct repl_peer_history *master)
{
    pthread_mutex_lock(&r->link.lock);
    r->replica->lag = (struct replica_lag){.master_end = master->tail};
    r->replica->has_heard_log_end = false;
    if (master->tail < r->replica->complete_at) /* a successor may have less than the master that sent the checkpoint */
        r->replica->complete_at = master->tail;
    r->replica->master_is_replica = master->is_replica;
    (void)replica_lag_update(&r->replica->lag, wal_tail(r->wal), clock_steady_ms());
    pthread_mutex_unlock(&r->link.lock);
}

enum err repl_ready_message(struct repl *r, const struct slice *argv, size_t argc)
{
    lsn_t master_end;

    if (argc < 3 || !slice_is(argv[0], "replconf") || !slice_is(argv[1], REPL_LOG_END))
        return ERR_NOT_FOUND;
    if (!num_parse_u64(argv[2], &master_end))
        return err_set(ERR_PROTOCOL, "the master sent a malformed end of its log");
    pthread_mutex_lock(&r->link.lock);
    if (!r->replica->has_heard_log_end) /* the position from the handshake is out of date after a full sync */
        r->replica->lag = (struct replica_lag){0};
    r->replica->has_heard_log_end = true;
    last_writes_on_log_end(&r->replica->last_writes, argc > 3 && slice_is(argv[3], REPL_IDLE));
    r->replica->lag.master_end = master_end;
    (void)replica_lag_update(&r->replica->lag, wal_tail(r->wal), clock_steady_ms());
    pthread_mutex_unlock(&r->link.lock);
    return OK;
}

const char *repl_why_not_ready(struct repl *r)
{
    const msec_t now_ms = clock_steady_ms();
    bool has_caught_up, is_candidate;
    msec_t down_ms;

    if (!node_is_replica(r->node))
        return NULL;
    pthread_mutex_lock(&r->link.lock);
    has_caught_up = replica_lag_update(&r->replica->lag, wal_tail(r->wal), now_ms);
    is_candidate = !r->replica->master_is_replica && !atomic_load(&r->settings.no_failover);
    down_ms = repl_link_state(r) == REPL_LINK_CONNECTED ? 0 : now_ms - r->replica->down_since_ms;
    pthread_mutex_unlock(&r->link.lock);
    if (!has_caught_up)
        return "catching up";
    if (!is_candidate)
        return NULL;
    if (repl_sync_awaits_membership(r))
        return "not in sync";
    if (!node_has_bus(r->node))
        return NULL;
    if (node_health(r->node) != 0)
        return "sick";
    /* By now it would have replaced a dead master if it could, and it has missed the writes of one that lives. */
    return down_ms > 2 * atomic_load(&r->settings.node_timeout_ms) ? "disconnected" : NULL;
}
