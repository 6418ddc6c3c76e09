/*
 * witness_recovery.c - see witness_recovery.h.
 *
 * Any majority that counted this node's forgotten answer had another witness in it. So the node is a safe witness of a set again once it
 * has the promises and records of all the others.
 */
#include "cluster/identity/witness_recovery.h"

#include "cluster/bus/message.h"
#include "cluster/failover/failover_state.h"
#include "cluster/ownership/epoch.h"
#include "cluster/region/region.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/witness.h"

enum { FIRST_ANSWERS_MS = 500 }; /* after a start, a witness gives the others so long to report a rollback */

/* Nothing can be learned from a node that was forgotten or wiped, or that belongs to the other region. */
static bool is_source(const struct cluster *c, const struct node *n)
{
    return n != NULL && n != c->myself && !node_is(n, NODE_HANDSHAKE | NODE_NOADDR) && node_is_standby(n) == node_is_standby(c->myself);
}

void witness_recovery_begin(struct cluster *c)
{
    struct identity_state *s = c->identity;

    if (s->recovery_run == s->run)
        return;
    s->recovery_run = s->run;
    s->is_recovering = true;
    for (size_t i = 1; i < c->node_count; i++)
        c->nodes[i]->identity.has_sent_records = false;
    cluster_changed_durable(c);
}

bool witness_recovery_allows(const struct cluster *c, const struct sync_record *record)
{
    const struct identity_state *s = c->identity;
    const bool has_just_started = !c->is_confirmed && s->found.version != 0 && c->now - s->began < FIRST_ANSWERS_MS;

    for (unsigned i = 0; i < record->witness_count && (s->is_recovering || has_just_started); i++) {
        const struct node *n = node_find(c, record->witnesses[i]);

        if (is_source(c, n) && (s->is_recovering ? !n->identity.has_sent_records : identity_is_tracked(n) && n->identity.answered_at == 0))
            return false;
    }
    return true;
}

bool witness_recovery_expects_records(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count && c->identity->is_recovering; i++) {
        const struct node *n = c->nodes[i];

        if (is_source(c, n) && !n->identity.has_sent_records && n->identity.answered_at != 0 && !node_is(n, NODE_PFAIL | NODE_FAIL))
            return true;
    }
    return false;
}

void witness_recovery_send(struct cluster *c, struct link *l, const struct node *to)
{
    for (size_t i = 0; i < c->sync->entry_count; i++) {
        const struct sync_entry *e = c->sync->entries[i];

        if (sync_record_has_witness(&e->record, to->id) || sync_record_find(&e->record, to->id) != NULL)
            message_send_sync(c, l, CODEC_SYNC_ANSWER, &(struct codec_sync){.term = e->promise, .record = e->record});
    }
    l->identity.has_sent_records = true;
}

void witness_recovery_on_record(struct cluster *c, const struct codec_sync *answer)
{
    struct sync_entry *e = c->identity->is_recovering && answer->record.term != 0 ? witness_entry(c, &answer->record) : NULL;

    if (e == NULL)
        return;
    witness_learn(c, e, answer->term, &answer->record);
    if (c->identity->is_rolled_back)
        sync_resume(c, e);
}

void witness_recovery_on_answer(struct cluster *c, struct node *peer, const struct codec_header *h, const struct identity_note *note)
{
    if (!c->identity->is_recovering || peer->identity.has_sent_records || !region_generations_match(h->generation, c->generation))
        return;
    peer->identity.has_sent_records = !identity_knows_me(c, note) || (note->flags & IDENTITY_SENT_RECORDS) != 0;
    if (h->current_epoch > c->current_epoch) { /* this node may have voted in that epoch */
        epoch_see(c, h->current_epoch);
        c->failover->last_vote_epoch = h->current_epoch;
    }
}

void witness_recovery_tick(struct cluster *c)
{
    bool is_complete = true;

    if (!c->identity->is_recovering)
        return;
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (!is_source(c, n) || n->identity.has_sent_records)
            continue;
        is_complete = false;
        if (n->out != NULL && n->ping_sent == 0)
            message_send_ping(c, n->out, CODEC_PING);
    }
    if (!is_complete)
        return;
    c->identity->is_recovering = false;
    cluster_changed(c);
}
