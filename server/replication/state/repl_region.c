/*
 * repl_region.c - the status of this node's region, and the position from which it keeps its log for the standby region.
 *
 * A master computes the position (master/repl_standby.c) and sends it to all its replicas, because each of them may have to feed the
 * standby after a failover, or take part in a rewind after a promotion. It is not stored: a node that starts keeps its whole log until it
 * learns the position again.
 */
#include "server/replication/state/repl_region.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "server/conf/config.h"
#include "server/replication/state/repl_state.h"

struct repl_region {
    pthread_mutex_t lock;
    struct region_status status;
    /* Without the lock */
    atomic_bool is_reported;
    _Atomic lsn_t log_needed;
};

void repl_region_open(struct repl *r)
{
    r->region = xcalloc(1, sizeof *r->region);
    pthread_mutex_init(&r->region->lock, NULL);
}

void repl_region_close(struct repl *r)
{
    pthread_mutex_destroy(&r->region->lock);
    free(r->region);
}

void repl_region_set(struct repl *r, const struct region_status *status)
{
    bool is_other_generation;

    pthread_mutex_lock(&r->region->lock);
    is_other_generation = !region_generations_match(r->region->status.generation, status->generation);
    r->region->status = *status;
    pthread_mutex_unlock(&r->region->lock);
    atomic_store(&r->region->is_reported, true);
    if (is_other_generation)
        repl_drop_replicas(r);
}

struct region_status repl_region(struct repl *r)
{
    struct region_status status;

    pthread_mutex_lock(&r->region->lock);
    status = r->region->status;
    pthread_mutex_unlock(&r->region->lock);
    return status;
}

lsn_t repl_region_log_needed(struct repl *r)
{
    return atomic_load(&r->region->log_needed);
}

void repl_region_set_log_needed(struct repl *r, lsn_t position)
{
    atomic_store(&r->region->log_needed, position);
}

void repl_region_tick(struct repl *r)
{
    int64_t bytes_max = 0;

    if (!atomic_load(&r->region->is_reported))
        return;
    if (repl_region(r).standby_nodes > 0 && repl_region(r).dormant[0] == '\0')
        bytes_max = config_int(node_config(r->node), "region-log-retention-bytes");
    wal_standby_retention_set(r->wal, repl_region_log_needed(r), (uint64_t)bytes_max);
}
