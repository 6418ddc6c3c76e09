/*
 * repl_catch_up.c - waits until all replicas have acknowledged a position, such as the end of the log of a master that stops.
 *
 * The request (REPLCONF GETACK) is part of the stream, and Redis answers it with the offset before it. So the target is the end of the
 * log before the request.
 */
#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "server/client/clients.h"
#include "server/replication/master/master_priv.h"

enum { LOOK_US = 200 };

static bool acknowledges(const struct replica *p)
{
    return replica_counts(p) && p->state == REPLICA_ONLINE && !p->no_acks;
}

static size_t count_lagging(struct repl *r, struct repl_catch_up *state)
{
    size_t lagging = 0;

    state->replicas = 0;
    pthread_mutex_lock(&r->list.lock);
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next) {
        state->replicas += acknowledges(p);
        lagging += acknowledges(p) && p->acked < state->target;
    }
    pthread_mutex_unlock(&r->list.lock);
    return lagging;
}

/* Under role.lock. */
static void ask(struct repl *r, struct repl_catch_up *state)
{
    const struct slice text = REPL_GETACK;

    state->target = repl_append_mark(r, text);
    state->seen = state->target + text.size;
    state->asked = true;
}

bool repl_catch_up(struct repl *r, struct repl_catch_up *state)
{
    size_t lagging = 0;

    pthread_mutex_lock(&r->role.lock);
    state->replicas = 0;
    if (!node_is_replica(r->node)) {
        lsn_t tail = wal_tail(r->wal);

        if (tail != state->seen)
            *state = (struct repl_catch_up){.may_ask = state->may_ask, .target = tail, .seen = tail};
        lagging = count_lagging(r, state);
        if (lagging > 0 && !state->asked && state->may_ask)
            ask(r, state);
        if (lagging > 0 && wal_write(r->wal) != OK)
            log_event(LOG_WARNING, "replica_ping_failed error=\"%s\"", err_text());
    }
    pthread_mutex_unlock(&r->role.lock);
    return lagging == 0;
}

void repl_catch_up_report(struct repl *r, const struct repl_catch_up *state)
{
    pthread_mutex_lock(&r->list.lock);
    for (const struct replica *p = r->list.replicas; p != NULL && state->replicas > 0; p = p->next)
        if (acknowledges(p) && p->acked < state->target)
            log_event(LOG_WARNING, "shutdown_replica_lags address=%s bytes=%" PRIu64, client_address(p->client), state->target - p->acked);
    pthread_mutex_unlock(&r->list.lock);
}

bool repl_all_have(struct repl *r, lsn_t lsn, msec_t deadline_ms)
{
    struct repl_catch_up state = {.target = lsn};

    if (count_lagging(r, &state) == 0)
        return true;
    repl_mark(r, REPL_GETACK);
    while (count_lagging(r, &state) > 0) {
        if (clock_steady_ms() >= deadline_ms || node_is_stopping(r->node))
            return false;
        clock_nap_us(LOOK_US);
    }
    return true;
}

size_t repl_acknowledging(struct repl *r)
{
    struct repl_catch_up state = {.target = 0};

    (void)count_lagging(r, &state);
    return state.replicas;
}
