/*
 * repl_sync_delay.c - finds out whether the master itself is the reason why a replica seems late (sync-replication.md, rule 8).
 *
 * A beat or a write passes through the feed thread and through the worker that owns the replica's connection, and that worker reads the
 * answer. Either may be waiting for the master's disk or for a processor. While an answer is overdue, each tick therefore wakes these
 * threads, and the time until the next tick counts against replicas only if all of them have completed a round by then.
 */
#include "server/client/clients.h"
#include "server/node/commit_gate.h"
#include "server/replication/sync/repl_sync_priv.h"

enum { TICK_LATE_US = 100000 }; /* after a longer gap between two ticks, this thread or the whole process has stood still */

/* Returns whether the threads that serve synchronous links have all run since the last call, and wakes them for the next. */
static bool probe_threads(struct repl_sync *s)
{
    struct replica_list *list = &s->repl->list;
    bool have_run;

    pthread_mutex_lock(&list->lock);
    have_run = list->feed_rounds != s->feed_rounds_seen;
    s->feed_rounds_seen = list->feed_rounds;
    for (struct replica *p = list->replicas; p != NULL; p = p->next) {
        uint64_t turns;

        if (p->gone || p->sync.term == 0)
            continue;
        turns = client_wake_worker(p->client);
        have_run = have_run && turns != p->sync.worker_turns_seen;
        p->sync.worker_turns_seen = turns;
    }
    pthread_mutex_unlock(&list->lock);
    background_wake(list->feed_thread);
    return have_run;
}

/* Under `lock`, which it releases while it probes. */
static bool is_delaying_replicas(struct repl_sync *s)
{
    bool have_run, has_synced;
    lsn_t awaited;

    if (!sync_peers_overdue(&s->peers, &awaited))
        return false;
    has_synced = wal_durable(s->repl->wal) >= awaited; /* a replica need not be faster than the master's own disk */
    if (!has_synced)
        commit_gate_start_sync(s->gate);
    pthread_mutex_unlock(&s->lock);
    have_run = probe_threads(s);
    pthread_mutex_lock(&s->lock);
    return !have_run || !has_synced;
}

void repl_sync_excuse_own_delay(struct repl_sync *s)
{
    const bool is_own_time = !s->view.leading || is_delaying_replicas(s); /* replicas cannot connect before the master leads */
    const int64_t now_us = commit_gate_now_us(), delay_us = now_us - s->ticked_us - (is_own_time ? 0 : TICK_LATE_US);

    if (delay_us > 0)
        sync_peers_excuse(&s->peers, delay_us, now_us);
    s->ticked_us = now_us;
}
