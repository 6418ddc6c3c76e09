/*
 * term.c - the candidate's side of a term. The witness's side is witness.c.
 *
 *                 a master without a term, or a                   promises of a majority of the witnesses,
 *                 replica that has won its election               and its last lease is over
 *      TERM_NONE ----------------------------------> TERM_STANDING ----------------------------------------> TERM_HELD
 *          ^                                              |                                                     |
 *          +----------------------------------------------+-----------------------------------------------------+
 *                              a greater promise or a newer record, or the node's role has changed
 *
 * (1) The candidate promises the term to itself first, durably. So it never asks for the same term twice, and its driver has stopped
 *     acknowledging the old master before any witness hears of the new term.
 * (2) A candidate that gets no answers keeps asking for the same term. Being cut off does not drive its promise up.
 * (3) Only a report that the driver made after it had seen the promise tells when the last lease ends.
 */
#include "cluster/sync/term.h"

#include "cluster/bus/message.h"
#include "cluster/failover/election.h"
#include "cluster/failover/resign.h"
#include "cluster/failover/stepdown.h"
#include "cluster/identity/identity_state.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/region/region_state.h"
#include "cluster/sync/roster.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/sync_shard.h"

#include <stdio.h>

enum {
    REFUSED_WAIT_MS = 300, /* after a refusal, for the other witnesses */
    RETRY_RANDOM_MS = 300,
    RESET_LEAP = 1000, /* SYNCSET RESET cannot ask which terms were promised while this node was cut off */
};

void term_yield(struct cluster *c, msec_t ms)
{
    if (c->sync->term.yield_until < c->now + ms)
        c->sync->term.yield_until = c->now + ms;
}

void term_start(struct cluster *c)
{
    struct sync_entry *own = c->sync->own;

    if (!sync_is_last_master(c)) {
        /* The master of the newest term has granted no lease since it won: a replica saves a term before it takes its stream. */
        if (!sync_has_bug(c, SYNC_BUG_LEASE_FORGOTTEN))
            c->sync->term.old_lease_end = c->now + SYNC_LEASE_MAX_MS;
        if (node_is_master(c->myself))
            term_yield(c, c->config.node_timeout_ms);
    } else if (!sync_is_active(c)) {
        round_store(c); /* the witnesses may not have heard that the mode is off */
    } else if (sync_has_bug(c, SYNC_BUG_RESUME) && node_is_master(c->myself) && sync_is_member(c) && own->promise == own->record.term) {
        term_hold(c, &own->record);
        c->sync->roster.stored = own->record;
    }
}

void term_on_replication(struct cluster *c, const struct cluster_replication *r)
{
    struct own_term *t = &c->sync->term;

    t->lease_promise = r->promise;
    t->lease_end = c->now + r->lease_ms;
    snprintf(t->lease_to, sizeof t->lease_to, "%s", r->lease_to != NULL ? r->lease_to : "");
}

/* ---- The end ---- */

void term_end(struct cluster *c, const char *reason)
{
    struct own_term *t = &c->sync->term;

    if (t->phase == TERM_NONE)
        return;
    if (reason != NULL)
        action_log(c, LOG_NOTICE, "%s term %llu, because %s", t->phase == TERM_HELD ? "Stopped leading in" : "Stopped asking for",
                   (unsigned long long)t->number, reason);
    if (t->phase == TERM_STANDING)
        t->retry_at = c->now + (msec_t)rng_below(&c->rng, RETRY_RANDOM_MS);
    t->phase = TERM_NONE;
    /* The operator has been told that the mode will end, so the wish outlives the term. */
    c->sync->roster = (struct roster){.turn_off = c->sync->roster.turn_off};
    round_end(c, ROUND_TERM);
    round_end(c, ROUND_PROBE);
    c->sync->view_due = true;
}

void term_on_news(struct cluster *c, bool new_master)
{
    const struct sync_entry *own = c->sync->own;
    struct own_term *t = &c->sync->term;

    c->sync->view_due = true;
    if (t->phase == TERM_NONE)
        round_end(c, ROUND_TERM);
    else if (sync_record_compare(&own->record, &t->basis) > 0)
        term_end(c, "there is a newer record");
    else if (own->promise > t->number)
        term_end(c, "a later term has been promised");
    if (new_master) {
        struct node *master = node_find(c, own->record.members[0].node);

        term_yield(c, c->config.node_timeout_ms);
        if (master != NULL && master != c->myself->master && master->out != NULL) /* its PONG tells its role and its slots */
            message_send_ping(c, master->out, CODEC_PING);
    }
}

void term_on_refusal(struct cluster *c)
{
    if (c->sync->term.refused_at == 0)
        c->sync->term.refused_at = c->now;
}

/* ---- Standing and winning ---- */

static bool wants_term(const struct cluster *c)
{
    if (!sync_is_active(c) || !c->replication || node_is_standby(c->myself) || c->yielded)
        return false;
    if (c->sync->term.reset)
        return true;
    if (!sync_is_electable(c, c->myself) || !identity_may_act(c) || region_is_undecided(c))
        return false;
    return node_is_master(c->myself) ? !term_is_yielding(c) && !resign_is_fenced(c) : election_is_won(c);
}

static void stand(struct cluster *c)
{
    struct sync_entry *own = c->sync->own;
    struct own_term *t = &c->sync->term;
    uint64_t step = t->reset ? RESET_LEAP : 1;

    if (own->promise > SYNC_TERM_MAX - step)
        return;
    own->promise += step;
    own->promised_to[0] = '\0';
    cluster_changed_durable(c);
    t->phase = TERM_STANDING;
    t->number = own->promise;
    t->basis = own->record;
    t->refused_at = 0;
    t->lease_promise = 0;
    c->sync->view_due = true;
    action_log(c, LOG_NOTICE, "Asking for term %llu of the in-sync set", (unsigned long long)t->number);
    if (!t->reset)
        round_ask(c);
}

/* Rule 3. A holder that has promised the new term has stopped using its lease. */
static bool lease_is_over(const struct cluster *c)
{
    const struct own_term *t = &c->sync->term;

    if (sync_has_bug(c, SYNC_BUG_LEASE_IGNORED))
        return true;
    if (t->lease_promise < t->number || c->now < t->old_lease_end)
        return false;
    return c->now >= t->lease_end || (t->lease_to[0] != '\0' && round_is_granted_by(c, node_find(c, t->lease_to)));
}

void term_hold(struct cluster *c, const struct sync_record *first)
{
    c->sync->term.phase = TERM_HELD;
    c->sync->term.number = first->term;
    c->sync->term.turned_off = false;
    round_end(c, ROUND_PROBE);
    node_set_shard_id(c, c->myself, first->shard);
    for (size_t i = 1; i < c->node_count; i++)
        c->nodes[i]->sync.keeps = false;
    roster_begin(c, first);
}

/* Some nodes may have heard the claim of this master's successor, and may be the only ones that still know that node. */
static void regain(struct cluster *c)
{
    action_add(c, CLUSTER_TERM_REGAINED);
    (void)sync_role_resist(c, c->current_epoch);
}

static void win(struct cluster *c)
{
    struct own_term *t = &c->sync->term;
    struct sync_record first = c->sync->own->record;
    struct sync_member self = sync_self(c);
    bool was_replaced = !sync_is_last_master(c);

    if (t->reset) {
        sync_record_init(&first, t->basis.shard, t->basis.origin, &self);
        first.mark = t->basis.mark;
        action_log(c, LOG_WARNING, "This node is now the only member and witness of its in-sync set (user request).");
    } else if (sync_has_bug(c, SYNC_BUG_OUTSIDER_STANDS) && !sync_record_add(&first, &self)) {
        return;
    }
    sync_record_begin_term(&first, t->number, self.node);
    action_log(c, LOG_NOTICE, "Won term %llu of the in-sync set", (unsigned long long)t->number);
    term_hold(c, &first);
    if (!node_is_master(c->myself))
        election_conclude(c, t->reset);
    else if (t->reset)
        (void)stepdown_accept_loss(c);
    else if (was_replaced)
        regain(c);
    t->reset = false;
}

void term_run(struct cluster *c)
{
    struct own_term *t = &c->sync->term;

    if (t->phase == TERM_HELD)
        return;
    if (!wants_term(c)) {
        t->reset = false;
        term_end(c, "this node is no longer a candidate");
        return;
    }
    if (t->phase == TERM_NONE && c->now >= t->retry_at)
        stand(c);
    if (t->phase != TERM_STANDING)
        return;
    if (t->reset || round_has_majority(c, &t->basis)) {
        if (lease_is_over(c))
            win(c);
    } else if (t->refused_at != 0 && c->now - t->refused_at >= REFUSED_WAIT_MS) {
        term_end(c, "a witness has promised it to another node");
    }
}
