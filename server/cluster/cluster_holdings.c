/*
 * cluster_holdings.c - the service's part of cluster/region/holder.h: it logs the marks that the core asks for, reports this node's
 * holdings, and passes verdicts on to the link. All but the notification runs under the service's lock.
 */
#include "base/alloc.h"
#include "base/clock.h"
#include "server/cluster/cluster_service_priv.h"
#include "server/cluster/write_hold.h"
#include "server/replication/state/repl_holdings.h"
#include "server/replication/state/repl_state.h"

struct cluster_holdings {
    struct holdings_event event;
    struct region_event wrapper;
    bool is_reported; /* the core has seen `event` */
};

static void on_change(void *service)
{
    if (cluster_service_started(service))
        cluster_service_report(service);
}

void cluster_holdings_open(struct cluster_service *s)
{
    s->holdings = xcalloc(1, sizeof *s->holdings);
    s->holdings->wrapper.holdings = &s->holdings->event;
    if (s->repl != NULL)
        repl_holdings_on_change(s->repl, on_change, s);
}

static void refresh(struct cluster_service *s)
{
    if (!repl_holdings_have_news(s->repl))
        return;
    repl_holdings_report(s->repl, &s->holdings->event);
    s->holdings->is_reported = false;
}

const struct region_event *cluster_holdings_news(struct cluster_service *s)
{
    refresh(s);
    if (s->holdings->is_reported)
        return NULL;
    s->holdings->is_reported = true;
    return &s->holdings->wrapper;
}

void cluster_holdings_mark(struct cluster_service *s)
{
    struct holder_log log = {.last = &s->holdings->event.applied, .unix_ms = clock_ms(CLOCK_REALTIME)};
    struct holdings mark;
    size_t bytes;
    bool is_due;

    if (s->repl == NULL || node_is_replica(s->node))
        return;
    refresh(s);
    log.is_paused = write_hold_active(s->hold) || !repl_may_mark(s->repl) || repl_is_stopping(s->repl) || wal_space_gone(node_wal(s->node));
    pthread_mutex_lock(&s->core_lock);
    is_due = holder_next_mark(s->core, &log, &mark);
    pthread_mutex_unlock(&s->core_lock);
    if (!is_due)
        return;
    bytes = repl_holdings_append(s->repl, &mark);
    pthread_mutex_lock(&s->core_lock);
    cluster_note_mark(s->core, bytes);
    pthread_mutex_unlock(&s->core_lock);
}

void cluster_holdings_answer(struct cluster_service *s)
{
    if (holder_verdict(s->core)->wait != RELEASE_NONE)
        repl_holdings_answer(s->repl, holder_verdict(s->core));
}

void cluster_holdings_forget(struct cluster_service *s)
{
    if (s->repl != NULL)
        repl_holdings_forget(s->repl);
}
