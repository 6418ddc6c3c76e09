/*
 * cluster_health.c - see cluster_health.h.
 */
#include "server/cluster/cluster_health.h"

#include "base/clock.h"
#include "cluster/failover/standing.h"
#include "server/cluster/cluster_service_priv.h"
#include "server/conf/config.h"
#include "server/node/health.h"
#include "server/node/health_state.h"
#include "server/node/node.h"

void cluster_health_report(struct cluster_service *s, struct cluster_replication *r)
{
    const msec_t proof_ms = atomic_load(&node_health_state(s->node)->proof_ms);

    /* Replication has already said whether damage keeps this copy from leading. */
    r->health |= node_health_measured(s->node) & ~(unsigned)HEALTH_DAMAGED;
    r->proven = proof_ms != 0;
    r->proof_age_ms = r->proven ? clock_steady_ms() - proof_ms : 0;
}

static msec_t replaceable_from(const struct cluster_service *s)
{
    const msec_t now_ms = clock_steady_ms(), timeout_ms = config_int(node_config(s->node), "cluster-node-timeout");
    msec_t lease_end_ms;

    if (!cluster_has_successor(s->core))
        return 0;
    lease_end_ms = cluster_writes_until(s->core);
    return lease_end_ms - now_ms < timeout_ms ? lease_end_ms : now_ms + timeout_ms;
}

void cluster_health_note_successor(struct cluster_service *s)
{
    struct health_state *state = node_health_state(s->node);

    if (atomic_load(&state->replaceable_ms) == 0 && cluster_has_successor(s->core))
        atomic_store(&state->replaceable_ms, replaceable_from(s));
}

void cluster_health_publish(struct cluster_service *s)
{
    struct health_state *state = node_health_state(s->node);
    const struct cluster_health health = cluster_health(s->core);

    atomic_store(&state->core_causes, health.causes & ~(unsigned)(HEALTH_STALLED | HEALTH_DISK_FULL | HEALTH_DAMAGED));
    atomic_store(&state->proof_wanted, health.proof_wanted);
    atomic_store(&state->hold_down_ms, health.hold_down_ms);
    atomic_store(&state->takeovers, health.takeovers);
    atomic_store(&state->replaceable_ms, replaceable_from(s));
}
