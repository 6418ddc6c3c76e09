/*
 * round.c - sending SYNC_ASK and SYNC_STORE, and counting the answers.
 *
 * (1) An answer counts only for the round whose id it repeats. What it tells of promise and record is believed in any case.
 * (2) A node gets requests only if the record lists it or it has shown that it understands them (rule 19).
 */
#include "cluster/sync/round.h"

#include "cluster/bus/message.h"
#include "cluster/model/node.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"
#include "cluster/sync/witness.h"

enum { REPEAT_MS = 200, REPEAT_FAILING_MS = 1000 };

static void begin(struct cluster *c, enum round_kind kind, struct round r)
{
    r.id = ++c->sync->last_round;
    r.began = c->now;
    c->sync->rounds[kind] = r;
    c->sync->send_due = true;
}

void round_ask(struct cluster *c)
{
    begin(c, ROUND_TERM, (struct round){0});
}

void round_store(struct cluster *c)
{
    begin(c, ROUND_TERM, (struct round){.store = true});
}

void round_probe(struct cluster *c, bool to_voters)
{
    begin(c, ROUND_PROBE, (struct round){.to_voters = to_voters});
}

void round_end(struct cluster *c, enum round_kind kind)
{
    c->sync->rounds[kind].id = 0;
}

/* ---- Sending ---- */

static bool is_addressed(const struct cluster *c, const struct round *r, const struct node *n)
{
    const struct sync_record *record = &c->sync->own->record;

    if (sync_record_has_witness(record, n->id) || sync_record_find(record, n->id) != NULL)
        return true;
    if (!n->sync.capable)
        return false;
    return n->master == c->myself || sync_in_shard(c, n) || (r->to_voters && node_is_voter(n)) || sync_has_bug(c, SYNC_BUG_WITNESS_FORGETS);
}

/*
 * Until the record is marked on, a replica leaves the set for any master with a greater epoch than it knows of its own. So its answer lasts
 * only if it knew this master's present epoch: a master that beats that one never adopts the record.
 */
bool round_awaits_adoption(const struct cluster *c, const struct node *n)
{
    if (n->master != c->myself && !node_same_shard(n, c->myself))
        return false;
    return !n->sync.keeps || (!sync_is_on(c) && !(n->sync.follows && n->sync.followed_epoch == c->myself->config_epoch));
}

static bool is_due(const struct cluster *c, enum round_kind kind, const struct node *n)
{
    const struct round *r = &c->sync->rounds[kind];
    /* A node of the shard that did not follow this master yet has answered as a mere witness. */
    bool must_adopt = r->store && sync_is_active(c) && round_awaits_adoption(c, n);

    if (n->out == NULL || !n->out->connected || node_is(n, NODE_HANDSHAKE) || (n->sync.rounds[kind].answered == r->id && !must_adopt))
        return false;
    if (n->sync.rounds[kind].sent == r->id && n->sync.rounds[kind].link == n->out->id &&
        c->now - n->sync.rounds[kind].sent_at < (node_is(n, NODE_PFAIL | NODE_FAIL) ? REPEAT_FAILING_MS : REPEAT_MS))
        return false;
    return is_addressed(c, r, n);
}

static void send_round(struct cluster *c, enum round_kind kind)
{
    const struct round *r = &c->sync->rounds[kind];
    const struct codec_sync request = {
        .request = r->id,
        .term = kind == ROUND_TERM && !r->store ? c->sync->term.number : 0,
        .record = c->sync->own->record,
    };

    for (size_t i = 1; i < c->node_count; i++) {
        struct node *n = c->nodes[i];

        if (!is_due(c, kind, n))
            continue;
        n->sync.rounds[kind].sent = r->id;
        n->sync.rounds[kind].link = n->out->id;
        n->sync.rounds[kind].sent_at = c->now;
        message_send_sync(c, n->out, r->store ? CODEC_SYNC_STORE : CODEC_SYNC_ASK, &request);
    }
}

void round_send(struct cluster *c)
{
    for (enum round_kind kind = 0; kind < ROUND_KINDS && c->sync->send_due; kind++)
        if (c->sync->rounds[kind].id != 0)
            send_round(c, kind);
    c->sync->send_due = false;
}

/* ---- Answers ---- */

static void count(struct cluster *c, enum round_kind kind, struct node *n, const struct codec_header *h, enum codec_verdict verdict)
{
    const struct round *r = &c->sync->rounds[kind];

    n->sync.rounds[kind].answered = r->id;
    if (n->sync.heard_us < r->began)
        n->sync.heard_us = r->began;
    if (kind == ROUND_PROBE) {
        n->sync.master_gone_at = verdict == CODEC_VERDICT_ACCEPTED ? r->began : 0;
        return;
    }
    if (verdict != CODEC_VERDICT_REFUSED)
        n->sync.rounds[kind].granted = r->id;
    else if (!r->store && sync_record_has_witness(&c->sync->own->record, n->id))
        term_on_refusal(c);
    if (!r->store)
        return;
    n->sync.keeps = verdict == CODEC_VERDICT_ADOPTED;
    n->sync.follows = strcmp(h->master, c->myself->id) == 0;
    n->sync.followed_epoch = h->config_epoch;
}

void round_on_answer(struct cluster *c, struct node *sender, const struct codec_header *h, const struct codec_sync *answer)
{
    struct sync_entry *own = c->sync->own;

    if (own == NULL)
        return;
    if (answer->record.term != 0 && sync_record_same_set(&answer->record, &own->record)) {
        if (answer->term > own->promise) /* the node that has this promise may still be waiting for its lease */
            term_yield(c, SYNC_LEASE_MAX_MS + 2 * CLUSTER_TICK_MS);
        witness_learn(c, own, answer->term, &answer->record);
    }
    for (enum round_kind kind = 0; kind < ROUND_KINDS; kind++)
        if (answer->request != 0 && answer->request == c->sync->rounds[kind].id)
            count(c, kind, sender, h, answer->verdict);
}

bool round_is_granted_by(const struct cluster *c, const struct node *n)
{
    uint64_t id = c->sync->rounds[ROUND_TERM].id;

    return n != NULL && id != 0 && (n == c->myself || n->sync.rounds[ROUND_TERM].granted == id);
}

bool round_has_majority(const struct cluster *c, const struct sync_record *record)
{
    unsigned granted = 0;

    for (unsigned i = 0; i < record->witness_count; i++)
        granted += round_is_granted_by(c, node_find(c, record->witnesses[i]));
    return 2 * granted > record->witness_count;
}

bool round_heard_since(const struct cluster *c, const struct sync_record *record, msec_t time)
{
    unsigned heard = 0;

    for (unsigned i = 0; i < record->witness_count; i++) {
        const struct node *n = node_find(c, record->witnesses[i]);

        heard += n != NULL && (n == c->myself || n->sync.heard_us >= time);
    }
    return 2 * heard > record->witness_count;
}

bool round_reaches(const struct cluster *c, const struct node *n)
{
    if (n == NULL || n == c->myself)
        return n != NULL;
    /* FAIL stays on a master for a while after it has come back. */
    return n->out != NULL && n->out->pongs > 0 && !node_is(n, NODE_PFAIL | NODE_HANDSHAKE) && !node_is_silent(c, n) &&
           (!node_is(n, NODE_FAIL) || n->answered > n->fail_time);
}

unsigned round_reachable(const struct cluster *c, const struct sync_record *record)
{
    unsigned reachable = 0;

    for (unsigned i = 0; i < record->witness_count; i++)
        reachable += round_reaches(c, node_find(c, record->witnesses[i]));
    return reachable;
}

bool round_is_hopeless(const struct cluster *c, const struct sync_record *record)
{
    unsigned left = 0;

    for (unsigned i = 0; i < record->witness_count; i++) {
        const struct node *n = node_find(c, record->witnesses[i]);

        left += n != NULL && (!node_is(n, NODE_PFAIL | NODE_FAIL) || round_reaches(c, n));
    }
    return 2 * left <= record->witness_count;
}
