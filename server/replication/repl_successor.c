/*
 * repl_successor.c - chooses the target of FAILOVER outside a cluster.
 *
 * Without TO, only the replicas in the best condition are candidates, and the first of them that has the whole log takes over.
 */
#include <string.h>

#include "base/clock.h"
#include "cluster/model/health.h"
#include "server/replication/repl_priv.h"

enum { SILENT_MS = 2500 }; /* a replica acknowledges every second */

/* From the best to the worst. */
enum rank { RANK_HEALTHY, RANK_UNKNOWN, RANK_IMPAIRED, RANK_UNABLE, RANK_INCOMPLETE, RANK_EXCLUDED };

static bool has_address(const struct replica *p, const char *host, int port)
{
    char own_ip[REPL_IP_MAX];
    int own_port;

    replica_address(p, own_ip, &own_port);
    return own_port == port && strcmp(own_ip, host) == 0;
}

static enum rank rank_of(struct repl *r, const struct replica *p, msec_t now_ms)
{
    const struct repl_failover *f = r->failover;
    const enum health_grade grade = health_grade_of(p->condition.health);

    if (!replica_counts(p) || p->state != REPLICA_ONLINE || !repl_sync_may_take_over(r, p) ||
        (f->port != 0 && !has_address(p, f->host, f->port)))
        return RANK_EXCLUDED;
    if (p->condition.is_incomplete)
        return RANK_INCOMPLETE;
    if (grade == HEALTH_GRADE_UNABLE || now_ms - p->acked_ms > SILENT_MS)
        return RANK_UNABLE;
    if (grade == HEALTH_GRADE_IMPAIRED)
        return RANK_IMPAIRED;
    if (p->condition.is_known)
        return RANK_HEALTHY;
    return has_address(p, f->refused_host, f->refused_port) ? RANK_UNABLE : RANK_UNKNOWN;
}

bool repl_successor_find(struct repl *r, bool force, char ip[REPL_IP_MAX], int *port)
{
    const lsn_t tail = wal_tail(r->wal);
    const msec_t now_ms = clock_steady_ms();
    enum rank best = RANK_INCOMPLETE;
    bool found = false;

    if (!force && !repl_sync_is_settled(r)) /* held replies would be lost with the term */
        return false;
    pthread_mutex_lock(&r->list.lock);
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next) {
        const enum rank rank = rank_of(r, p, now_ms);

        if (rank > best || (rank == best && found))
            continue;
        best = rank;
        found = force || p->acked >= tail;
        replica_address(p, ip, port);
    }
    pthread_mutex_unlock(&r->list.lock);
    return found;
}
