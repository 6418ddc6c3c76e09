/*
 * successor.c - see successor.h.
 */
#include "cluster/identity/successor.h"

#include "cluster/failover/failover_state.h"
#include "cluster/model/action.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"

enum {
    HANDOVER_ASK_MS = 5000, /* how long a replica is asked to take over */
    HANDOVER_END_MS = 5000, /* the replica then gives up its last attempt */
};

bool successor_is_possible(const struct cluster *c)
{
    return c->identity->is_checking && node_is_voter(c->myself) && !c->failover->stepdown.lost &&
           !identity_has_bug(c, IDENTITY_BUG_REPLICA_IGNORED);
}

static bool is_ahead(const struct cluster *c, const struct node *n)
{
    const struct identity_state *s = c->identity;
    const struct identity_note *note = &n->identity.note;

    if (!node_is_active_replica(n, c->myself) || c->now - n->data_received > c->config.node_timeout_ms || !sync_is_electable(c, n))
        return false;
    for (unsigned i = 0; i < CLUSTER_HISTORIES_MAX && note->history != 0; i++)
        if (s->histories[i] == note->history)
            return note->log_end > s->found.log_position;
    return false;
}

/* The replica that is furthest ahead, unless the time for a handover ended more than `extra_ms` ago. */
static struct node *best_successor(const struct cluster *c, msec_t extra_ms)
{
    const struct identity_state *s = c->identity;
    struct node *best = NULL;

    if (!successor_is_possible(c) || (s->handover_at != 0 && c->now - s->handover_at > HANDOVER_ASK_MS + extra_ms))
        return NULL;
    for (size_t i = 1; i < c->node_count; i++)
        if (is_ahead(c, c->nodes[i]) && (best == NULL || c->nodes[i]->identity.note.log_end > best->identity.note.log_end))
            best = c->nodes[i];
    return best;
}

/* What a member has not synced was never committed. The watermark of an unconfirmed one stands still, and so does not tell. */
static bool has_synced_gap(const struct node *n, const struct log_gap *gap)
{
    const struct identity_note *note = &n->identity.note;

    return (note->history & EPOCH_MAX) == gap->history &&
           ((note->flags & IDENTITY_CONFIRMED) != 0 ? note->own.log_position : note->log_end) > gap->start;
}

/* A member that has the missing writes, or has not answered since the start; NULL if there is none. */
static const struct node *holder_of_gap(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (sync_is_electable(c, n) && !node_is(n, NODE_NOADDR) && (!identity_has_admitted(c, n) || has_synced_gap(n, &c->identity->gap)))
            return n;
    }
    return NULL;
}

/* The gap is saved, because the member may be down after this node's next start, and expiries may have made the log longer by then. */
static void review_gap(struct cluster *c)
{
    struct identity_state *s = c->identity;
    const bool applies = successor_is_possible(c) && sync_is_on(c) && sync_is_member(c) && !identity_has_bug(c, IDENTITY_BUG_GAP_IGNORED);
    const struct node *holder;

    for (size_t i = 1; i < c->node_count && applies && s->gap.history == 0; i++) {
        const struct log_gap gap = {c->nodes[i]->identity.note.history & EPOCH_MAX, s->found.log_position};

        if (is_ahead(c, c->nodes[i]) && has_synced_gap(c->nodes[i], &gap)) {
            s->gap = gap;
            cluster_changed_durable(c);
        }
    }
    if (s->gap.history == 0)
        return;
    holder = applies ? holder_of_gap(c) : NULL;
    if (holder == NULL) {
        s->gap = (struct log_gap){0};
        cluster_changed_durable(c);
    } else if (!s->has_logged_gap && c->now - s->began > HANDOVER_ASK_MS) {
        s->has_logged_gap = true;
        action_log(c, LOG_WARNING,
                   "node_awaits_replica: this master's log ends at offset %llu, and node %s may have acknowledged writes beyond that. The "
                   "shard waits until a replica has taken over. If that node is gone for good, "
                   "SYNCSET RESET FORCE gives those writes up",
                   (unsigned long long)s->gap.start, holder->id);
    }
}

/* Any member has every committed write, so another one may succeed where the first has failed. */
static struct node *member_in_turn(const struct cluster *c)
{
    const struct sync_record *record = &c->sync->own->record;
    const uint64_t turn = (uint64_t)(c->now - c->identity->handover_at) / HANDOVER_ASK_MS;

    for (unsigned i = 0; i < record->member_count; i++) {
        struct node *n = node_find(c, record->members[(turn + i) % record->member_count].node);

        if (n != NULL && node_is_active_replica(n, c->myself) && n->identity.note.history != 0 && !node_is(n, NODE_PFAIL | NODE_FAIL))
            return n;
    }
    return NULL;
}

struct node *successor_to_ask(const struct cluster *c)
{
    struct node *best;

    if (c->identity->handover_at == 0 || term_is_yielding(c))
        return NULL;
    best = best_successor(c, 0);
    return best == NULL && c->identity->gap.history != 0 && sync_is_on(c) ? member_in_turn(c) : best;
}

bool successor_review(struct cluster *c)
{
    review_gap(c);
    return c->identity->gap.history != 0 || best_successor(c, HANDOVER_END_MS) != NULL;
}
