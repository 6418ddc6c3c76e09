/*
 * election.c - a replica replaces its failed master (docs/internals/cluster.md, V).
 *
 *                 plan                        begin: epoch + 1,            on_ack: quorum
 *      no election ------------> waiting -----> request to all ----> asking ------------> master, claims the slots
 *           ^                     | ^   rank grows: later              | |  not answered: asks again, same epoch
 *           |                     | '------ the round is lost ---------' |
 *           +---------------------+--------------------------------------+
 *             master is back, or no quorum in time (then a new plan)
 *
 * (1) Only votes of the present round count. A round that was given up is never won: voters rely on that (ballot.h).
 * (2) A replica whose data is not whole never stands; one whose data is too old stands only if an operator asks.
 * (3) What the master stopped claiming is another's, of whom the winner may not have heard. It claims that openly (claim.h), by
 *     basis 0: only if nobody else has it.
 * (4) Faster than Redis where it is safe: a candidate that knows itself to be the best of its shard, because every other
 *     reachable replica told it so after the master failed (as newer Valkey does), does not wait; and it asks again
 *     those who have not voted, so that a voter that hears of the failure after the request loses no round.
 * (5) Candidates of different shards take turns (turn.h). If they meet all the same, the loser starts a new round at once, provided
 *     that enough voters would vote in it.
 * (6) In a synchronous shard only members stand, and (2) does not apply: a member has every committed write. The winner of the votes
 *     takes over when it has won the term too. A master without slots is replaced without votes, and so is one that most voters have
 *     long held as gone (sync_role.h). Where the witnesses take the place of the voters, there are no votes at all (quorum.h).
 */
#include "cluster/failover/election.h"

#include "cluster/bus/message.h"
#include "cluster/failover/ballot.h"
#include "cluster/failover/manual.h"
#include "cluster/failover/resign.h"
#include "cluster/failover/role.h"
#include "cluster/failover/turn.h"
#include "cluster/identity/identity_state.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/arrival.h"
#include "cluster/ownership/claim.h"
#include "cluster/ownership/departure.h"
#include "cluster/ownership/epoch.h"
#include "cluster/ownership/logged_claim.h"
#include "cluster/region/holder.h"
#include "cluster/region/region_state.h"
#include "cluster/sync/quorum.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"

enum {
    DELAY_MS = 500,      /* FAIL should reach the voters before the request does */
    DELAY_RANDOM_MS = 500,
    DELAY_RANK_MS = 1000,
    WAIT_FACTOR = 2,     /* x node timeout: for the votes; voters do not vote again earlier either */
    WAIT_MIN_MS = 2000,
    ASK_AGAIN_MS = 100,  /* doubles each time */
    RETRIES_AT_ONCE = 3, /* lost rounds that are repeated without delay */
    RETRY_DELAY_MS = 50, /* then a random delay up to this, which doubles each time */
    RETRIES_MAX = 10,    /* then the round runs out, and a new plan is made */
};

/* ---- The candidate ---- */

static bool is_sibling(const struct cluster *c, const struct node *n)
{
    return n != c->myself && n->master != NULL && n->master == c->myself->master;
}

static bool is_competitor(const struct cluster *c, const struct node *n)
{
    return is_sibling(c, n) && !node_is(n, NODE_NOFAILOVER | NODE_STANDBY) && sync_is_electable(c, n);
}

/*
 * Positive if n is the better candidate, and negative if this node is. Health comes first, except that an asynchronous replica which is
 * merely impaired goes ahead with newer data: as a master it can pass that data on in a planned failover.
 */
static int compare(const struct cluster *c, const struct node *n)
{
    enum health_grade mine = health_grade_of(node_sickness(c->myself)), theirs = health_grade_of(node_sickness(n));
    int by_health = (int)mine - (int)theirs, by_data = (n->repl_offset > cluster_my_offset(c)) - (n->repl_offset < cluster_my_offset(c));
    bool health_first = sync_is_active(c) || mine == HEALTH_GRADE_UNABLE || theirs == HEALTH_GRADE_UNABLE;

    return by_health != 0 && (health_first || by_data == 0) ? by_health : by_data;
}

/* Replicas of the same master that are better candidates (docs/internals/cluster.md, V5). */
static unsigned rank(const struct cluster *c)
{
    unsigned better = 0;

    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        better += is_competitor(c, n) && compare(c, n) > 0;
    }
    return better;
}

/* Every other replica of the shard that could stand holds the master as failed too, and none of them is better. */
static bool known_best(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (!is_competitor(c, n) || node_is(n, NODE_PFAIL | NODE_FAIL))
            continue;
        if (!n->master_failed || compare(c, n) > 0 || (compare(c, n) == 0 && memcmp(n->id, c->myself->id, CLUSTER_ID_SIZE) < 0))
            return false;
    }
    return true;
}

static bool data_too_old(const struct cluster *c)
{
    msec_t timeout = c->config.node_timeout_ms, age = c->now - c->repl_heard;

    if (holder_lacks_slots(c)) /* a slot move waits for the target's replicas, but not for those in the standby */
        return true;
    if (c->config.replica_validity_factor <= 0)
        return false;
    if (age > timeout)
        age -= timeout;
    return age > c->config.repl_ping_period_ms + timeout * c->config.replica_validity_factor;
}

bool election_is_barred(const struct cluster *c)
{
    return c->yielded || identity_is_copy(c) || (node_is_standby(c->myself) && !region_has_bug(c, REGION_BUG_STANDBY_STANDS));
}

bool election_is_eligible(const struct cluster *c)
{
    if (election_is_barred(c))
        return false;
    if (sync_is_active(c))
        return sync_role_may_take_over(c);
    return c->repl_whole && !c->config.replica_no_failover && !cluster_is_damaged(c) && !data_too_old(c);
}

/* The voters are asked to vote although the master is up. */
static bool is_forced(const struct cluster *c)
{
    return c->failover->manual.may_start || sync_role_is_usurped(c);
}

static bool member_may_stand(const struct cluster *c)
{
    if (!sync_is_electable(c, c->myself))
        return false;
    if (c->failover->manual.may_start)
        return true;
    return (node_is(c->myself->master, NODE_FAIL) || sync_role_is_usurped(c) || sync_role_is_orphaned(c)) && sync_role_may_take_over(c) &&
           !term_is_yielding(c);
}

static bool may_stand(const struct cluster *c)
{
    const struct node *me = c->myself, *master = me->master;

    if (!c->replication || node_is_master(me) || master == NULL || election_is_barred(c))
        return false;
    if (sync_is_active(c))
        return member_may_stand(c);
    if (master->slot_count == 0)
        return false;
    if (!c->repl_whole && !(c->repl_unconfirmed && c->failover->manual.may_start) && (c->planted_bugs & CLUSTER_BUG_HALF_FULL_ELECTED) == 0)
        return false;
    if (c->failover->manual.may_start)
        return !c->failover->manual.resigned || c->now <= c->failover->manual.end;
    return node_is(master, NODE_FAIL) && !c->config.replica_no_failover && !cluster_is_damaged(c) && !data_too_old(c);
}

msec_t election_wait_ms(const struct cluster *c)
{
    msec_t wait = c->config.node_timeout_ms * WAIT_FACTOR;

    return wait > WAIT_MIN_MS ? wait : WAIT_MIN_MS;
}

/* Voters may vote again when the first round is over; Redis waits as long once more. */
static msec_t retry_ms(const struct cluster *c)
{
    return (c->planted_bugs & CLUSTER_REDIS_SCHEDULE) != 0 ? election_wait_ms(c) * 2 : election_wait_ms(c);
}

static void plan(struct cluster *c)
{
    struct own_election *e = &c->failover->election;

    *e = (struct own_election){.at = c->now};
    if (!c->failover->manual.may_start) {
        e->rank = rank(c);
        e->delay_ms = DELAY_MS + (msec_t)rng_below(&c->rng, DELAY_RANDOM_MS);
        e->at += e->delay_ms + (msec_t)e->rank * DELAY_RANK_MS;
        c->tell_siblings = true;
    }
    action_log(c, LOG_NOTICE, "Start of election delayed for %lld milliseconds (rank #%u, offset %llu).",
               (long long)(e->at - c->now), e->rank, (unsigned long long)c->repl_offset);
}

static void adjust(struct cluster *c)
{
    struct own_election *e = &c->failover->election;
    unsigned now_rank = rank(c);

    if (now_rank > e->rank) {
        e->at += (msec_t)(now_rank - e->rank) * DELAY_RANK_MS;
        e->rank = now_rank;
        action_log(c, LOG_NOTICE, "Replica rank updated to #%u", now_rank);
    }
    if (e->at > c->now && (c->planted_bugs & CLUSTER_REDIS_SCHEDULE) == 0 && known_best(c))
        e->at = c->now;
}

/* To all, then again to those who did not vote; always in the election's epoch, or a vote could count twice. */
static void ask(struct cluster *c)
{
    struct own_election *e = &c->failover->election;

    for (size_t i = 1; i < c->node_count; i++) {
        struct node *n = c->nodes[i];

        if (e->ask_interval_ms == 0 || (node_is_voter(n) && n->vote_epoch != e->epoch))
            message_send_plain(c, n, CODEC_AUTH_REQUEST, is_forced(c) ? CODEC_MFLAG_FORCE_ACK : 0);
    }
    e->ask_interval_ms = e->ask_interval_ms == 0 ? ASK_AGAIN_MS : e->ask_interval_ms * 2;
    e->ask_again = c->now + e->ask_interval_ms;
}

static bool needs_no_votes(const struct cluster *c)
{
    if (quorum_record(c, c->myself) != NULL)
        return true;
    return sync_is_active(c) && (c->failover->manual.takeover || c->myself->master->slot_count == 0 || sync_role_is_orphaned(c));
}

/* No peer would vote for such a process. If it is a clone, a new epoch would make the peers refuse it without ever telling it why. */
static bool awaits_admission(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (identity_has_admitted(c, c->nodes[i]))
            return false;
    return c->identity->is_checking;
}

static void begin(struct cluster *c)
{
    struct own_election *e = &c->failover->election;

    if (needs_no_votes(c)) {
        *e = (struct own_election){.at = c->now, .won = true};
        return;
    }
    if (awaits_admission(c))
        return;
    epoch_see(c, c->current_epoch + 1);
    e->epoch = c->current_epoch;
    if (c->failover->lost_since == 0)
        c->failover->lost_since = e->epoch;
    e->sent = true;
    e->contested = false;
    e->ask_interval_ms = 0;
    e->at = e->asked = e->answered = c->now;
    action_log(c, LOG_NOTICE, "Starting a failover election for epoch %llu.", (unsigned long long)e->epoch);
    ask(c);
}

/* ---- Rounds that are lost ---- */

void election_on_rival(struct cluster *c, const struct node *candidate, const struct codec_header *h)
{
    turn_on_request(c, candidate, h->current_epoch);
    if (c->failover->election.sent && h->current_epoch == c->failover->election.epoch && !is_sibling(c, candidate))
        c->failover->election.contested = true;
}

void election_on_denial(struct cluster *c, struct node *voter, uint64_t epoch)
{
    struct own_election *e = &c->failover->election;

    if (!e->sent || epoch != e->epoch || voter->vote_epoch == epoch || voter->denied_epoch == epoch)
        return;
    voter->denied_epoch = epoch;
    e->answered = c->now;
    e->contested = true;
}

/* Whether the voter would answer a new round. Redis votes only once in 2 x node timeout to replace a master. */
static bool would_vote(const struct cluster *c, const struct node *n)
{
    return node_is_voter(n) && !node_is(n, NODE_PFAIL | NODE_FAIL) && n->refused_epoch != c->failover->election.epoch &&
           (node_has(n, CODEC_FEATURE_TURNS) || n->vote_time == 0 || c->now - n->vote_time > c->config.node_timeout_ms * VOTE_PAUSE_FACTOR);
}

/*
 * Whether this round is lost, and a new one could be won. Denials prove it. Without enough of them (Redis sends
 * none, and a voter may have died) it is assumed when no answer has come for a whole turn, or for longer after several retries.
 */
static bool should_retry(const struct cluster *c)
{
    const struct own_election *e = &c->failover->election;
    unsigned willing = 0, undecided = 0, quorum;

    if ((!e->contested && c->current_epoch == e->epoch) || e->retries == RETRIES_MAX)
        return false;
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (!would_vote(c, n))
            continue;
        willing++;
        undecided += n->vote_epoch != e->epoch && n->denied_epoch != e->epoch && n->config_epoch < e->epoch; /* not elected since */
    }
    quorum = node_quorum(c);
    return willing >= quorum && (e->votes + undecided < quorum || c->now - e->answered > turn_length_ms(c) * (1 + e->retries));
}

/* Planned failovers do not take turns, so only a random delay keeps them from meeting again. */
static void retry(struct cluster *c)
{
    struct own_election *e = &c->failover->election;

    action_log(c, LOG_NOTICE, "The failover election for epoch %llu is lost. Trying again.",
               (unsigned long long)e->epoch);
    e->sent = false;
    e->votes = 0;
    e->retry_at = c->now;
    if (c->failover->manual.may_start)
        e->retry_at += 1 + (msec_t)rng_below(&c->rng, (uint64_t)RETRY_DELAY_MS * (1 + e->retries));
    else if (e->retries >= RETRIES_AT_ONCE)
        e->retry_at += (msec_t)rng_below(&c->rng, (uint64_t)RETRY_DELAY_MS << (e->retries - RETRIES_AT_ONCE));
    e->retries++;
}

/* ---- The schedule ---- */

/* A replica that may not be its shard's best keeps its delay ahead of it, or it would stand together with the best when the turn comes. */
static bool waits_for_turn(struct cluster *c)
{
    struct own_election *e = &c->failover->election;

    if (is_forced(c) || c->myself->master->slot_count == 0 || cluster_features(c) == 0 || turn_is_mine(c))
        return false;
    if (e->retries == 0 && !known_best(c))
        e->at = c->now + e->delay_ms + (msec_t)e->rank * DELAY_RANK_MS;
    return true;
}

/* Votes count only as long as the voters expect the election to last (ballot.h). */
bool election_is_won(const struct cluster *c)
{
    const struct own_election *e = &c->failover->election;

    if (!e->won || !sync_is_active(c) || !may_stand(c))
        return false;
    return e->sent ? c->now - e->at <= election_wait_ms(c) : needs_no_votes(c);
}

void election_run(struct cluster *c)
{
    struct own_election *e = &c->failover->election;

    if (election_is_won(c))
        return;
    if (e->won)
        election_cancel(c);
    if (!may_stand(c)) {
        if (e->at != 0 && !e->sent)
            *e = (struct own_election){0};
        return;
    }
    if (e->at == 0 || c->now - e->at > retry_ms(c))
        plan(c);
    if (e->sent && cluster_features(c) != 0 && should_retry(c))
        retry(c);
    if (!e->sent && !c->failover->manual.may_start)
        adjust(c);
    if ((!e->sent && waits_for_turn(c)) || c->now < e->at || c->now < e->retry_at)
        return;
    if (!e->sent)
        begin(c);
    else if (c->now >= e->ask_again && c->current_epoch == e->epoch && (c->planted_bugs & CLUSTER_REDIS_SCHEDULE) == 0)
        ask(c);
}

void election_cancel(struct cluster *c)
{
    c->failover->election = (struct own_election){0};
}

/* ---- The winner ---- */

static void take_over(struct cluster *c, bool by_force)
{
    struct node *me = c->myself, *old = me->master;
    uint64_t basis;
    bool goes_on; /* with an open claim of the master's */

    check(old != NULL);
    check(c->repl_whole || c->repl_unconfirmed || sync_is_active(c) || (c->planted_bugs & CLUSTER_BUG_HALF_FULL_ELECTED) != 0);
    c->failover->failovers++;
    resign_on_takeover(c);
    manual_reset(c);
    arrival_found(c);
    logged_claim_apply_losses(c);
    if (by_force)
        logged_claim_apply_gains(c);
    role_promote(c);
    goes_on = old->open_count > 0;
    basis = goes_on ? old->claim_basis : 0;
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        bool open = bit_get(c->claimed, slot), given_up = slots_unclaimed(c, (slot_t)slot);

        if (c->owner[slot] != old)
            continue;
        /* There is one claim at a time. And without votes, the old master may have been the only voter that knew the new owner. */
        if (given_up && (goes_on || by_force)) {
            slots_unassign(c, (slot_t)slot);
            bit_set(c->ownership->forgone, slot);
            continue;
        }
        slots_assign(c, (slot_t)slot, me);
        if (open || given_up)
            claim_open(c, (slot_t)slot, basis);
    }
    departure_on_promotion(c);
    c->pong_all = true;
    claim_begin(c);
}

void election_conclude(struct cluster *c, bool by_force)
{
    const struct own_election *e = &c->failover->election;

    c->failover->lost_since = 0; /* durable with the promotion */
    if (c->myself->master == NULL) {
        role_promote(c);
        c->pong_all = true;
        return;
    }
    if (by_force || !e->sent) {
        epoch_bump_above(c, c->myself->master->config_epoch); /* a former master may have the same one, from a collision */
    } else {
        action_log(c, LOG_NOTICE, "Failover election won: I'm the new master. configEpoch set to %llu after %u votes",
                   (unsigned long long)e->epoch, e->votes);
        node_set_config_epoch(c, c->myself, e->epoch);
    }
    take_over(c, by_force);
}

/* Those of this election that count. */
static unsigned votes(const struct cluster *c)
{
    uint64_t epoch = c->failover->election.epoch;
    unsigned count = 0;

    for (size_t i = 1; i < c->node_count; i++)
        count += node_is_voter(c->nodes[i]) && c->nodes[i]->vote_epoch == epoch && c->nodes[i]->refused_epoch != epoch;
    return count;
}

void election_on_ack(struct cluster *c, struct node *voter, const struct codec_header *h)
{
    struct own_election *e = &c->failover->election;
    unsigned needed = (c->planted_bugs & CLUSTER_BUG_MINORITY_WINS) != 0 ? 1 : node_quorum(c);

    /* A voter answers in the epoch of the request: any other epoch is not this election's. */
    if (!e->sent || !may_stand(c) || !node_is_voter(voter) || h->current_epoch != e->epoch ||
        voter->vote_epoch == e->epoch || c->now - e->at > election_wait_ms(c))
        return;
    voter->vote_epoch = e->epoch;
    voter->vote_time = e->answered = c->now;
    if (voter->heard_us < e->asked)
        voter->heard_us = e->asked;
    if (h->mflags & CODEC_MFLAG_BALLOTS)
        ballot_read(c, h->slots, e->epoch);
    e->votes = votes(c);
    if (e->votes < needed)
        return;
    if (sync_is_active(c))
        e->won = true;
    else
        election_conclude(c, false);
}
