/*
 * health.c - joins the causes from their sources. The log and the store keep their own flags, which are read here without a delay.
 */
#include "server/node/health.h"

#include "engine/store/damage.h"
#include "persistence/wal.h"
#include "server/node/node_priv.h"

struct health_state *node_health_state(struct node *n)
{
    return &n->health;
}

unsigned node_health_measured(const struct node *n)
{
    unsigned causes = atomic_load(&n->health.watchdog_causes);

    if (wal_space_low(n->wal))
        causes |= HEALTH_DISK_FULL;
    if (store_is_damaged(n->store))
        causes |= HEALTH_DAMAGED;
    return causes;
}

unsigned node_health(const struct node *n)
{
    return node_health_measured(n) | atomic_load(&n->health.core_causes);
}

bool node_health_is_stalled(const struct node *n)
{
    return (atomic_load(&n->health.watchdog_causes) & HEALTH_STALLED) != 0;
}
