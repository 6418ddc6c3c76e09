/*
 * archiver_term.c - remembers the node's last term as a master, which may begin and end between two looks of the archiver.
 *
 * An asynchronous successor archives such a term in its first round, even if it stops at once. A synchronous successor archives only what
 * it has committed itself, which is nothing if all nodes stop together. So the former master has to archive the term.
 */
#include "server/snapshot/archiver_priv.h"

#include "base/clock.h"
#include "server/node/commit_gate.h"

static void on_role(void *context, bool replica)
{
    struct archiver *a = context;
    struct archiver_term term = {.generation = slot_record_generation(record_of(a))};

    wal_history(node_wal(a->node), &term.history);
    pthread_mutex_lock(&a->lock);
    if (replica) {
        term.began_ms = a->master_since_ms;
        a->ended_term = term;
    } else {
        a->master_since_ms = clock_ms(CLOCK_REALTIME);
    }
    pthread_mutex_unlock(&a->lock);
}

void archiver_watch_terms(struct archiver *a)
{
    a->master_since_ms = clock_ms(CLOCK_REALTIME);
    node_set_role_hook(a->node, on_role, a);
}

bool archiver_has_committed_in(const struct archiver *a, const struct history *h)
{
    return commit_gate_position_as_master(node_commit_gate(a->node)) > (h->ancestors_count > 0 ? h->ancestors[0].end : 0);
}

bool archiver_take_ended_term(struct archiver *a, struct archiver_term *out)
{
    pthread_mutex_lock(&a->lock);
    *out = a->ended_term;
    a->ended_term.began_ms = 0;
    pthread_mutex_unlock(&a->lock);
    return out->began_ms != 0 && archiver_has_committed_in(a, &out->history);
}
