/*
 * reelection.c - the master's side of a re-election. The voter's side is in vote.c.
 *
 * (1) The master of a synchronous shard needs no votes. Storing its record again proves that no candidate has won a later term.
 * (2) Any other master needs the votes of half of the voters, not counting its own. Every majority in which a successor takes its place
 *     includes one of them, and a voter that has heard of a successor refuses.
 * (3) It does not stand while slots are leaving it, because its new epoch could take them back.
 */
#include "cluster/failover/reelection.h"

#include "cluster/bus/message.h"
#include "cluster/failover/ballot.h"
#include "cluster/failover/election.h"
#include "cluster/failover/standing.h"
#include "cluster/model/action.h"
#include "cluster/ownership/epoch.h"
#include "cluster/sync/roster.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/sync_shard.h"

enum { ASK_AGAIN_MS = 500 };

void reelection_on_doubt(struct cluster *c, uint64_t epoch)
{
    struct reelection *r = &c->failover->reelection;

    if (epoch <= c->myself->config_epoch || epoch > c->current_epoch)
        return;
    r->doubted_epoch = epoch;
    r->doubted_at = c->now;
}

static bool is_due(const struct cluster *c)
{
    const struct reelection *r = &c->failover->reelection;
    const struct node *me = c->myself;

    if (!node_is_voter(me) || r->doubted_epoch <= me->config_epoch || c->now - r->doubted_at > c->config.node_timeout_ms)
        return false;
    return c->migrating_count + me->open_count == 0 && !epoch_is_held(c) && c->failover->manual.end == 0 && !cluster_data_lost(c) &&
           health_grade_of(node_sickness(me)) != HEALTH_GRADE_UNABLE;
}

static bool is_standing(const struct cluster *c)
{
    const struct reelection *r = &c->failover->reelection;

    return r->epoch > c->myself->config_epoch && c->now - r->began <= election_wait_ms(c);
}

static bool may_vote(const struct cluster *c, const struct node *n)
{
    return node_is_voter(n) && node_share(c, n, CODEC_FEATURE_PLACEMENT) && ballot_epoch_of(c, n) == n->config_epoch;
}

static bool could_win(const struct cluster *c)
{
    unsigned votes = 0;

    for (size_t i = 1; i < c->node_count; i++)
        votes += may_vote(c, c->nodes[i]) && round_reaches(c, c->nodes[i]);
    return 2 * votes >= node_voters(c);
}

/* The random part of the wait keeps two masters from splitting the votes of every epoch. */
static void begin(struct cluster *c)
{
    struct reelection *r = &c->failover->reelection;

    r->retry_at = c->now + election_wait_ms(c) + (msec_t)rng_below(&c->rng, (uint64_t)election_wait_ms(c));
    action_log(c, LOG_NOTICE, "The election of epoch %llu to replace this master was abandoned. Asking for a new epoch",
               (unsigned long long)r->doubted_epoch);
    if (sync_role_resist(c, r->doubted_epoch))
        return;
    epoch_see(c, c->current_epoch + 1);
    r->epoch = c->failover->last_vote_epoch = c->current_epoch;
    r->began = r->ask_at = c->now;
}

void reelection_tick(struct cluster *c)
{
    struct reelection *r = &c->failover->reelection;

    reelection_on_doubt(c, ballot_abandoned_epoch(c, c->myself));
    if (!is_due(c)) {
        r->epoch = 0;
        return;
    }
    if (c->now >= r->retry_at && !ballot_is_pending(c, c->myself) && (sync_is_on(c) ? roster_is_leading(c) : could_win(c)))
        begin(c);
    if (!is_standing(c) || c->current_epoch != r->epoch || c->now < r->ask_at)
        return;
    r->ask_at = c->now + ASK_AGAIN_MS;
    for (size_t i = 1; i < c->node_count; i++)
        if (may_vote(c, c->nodes[i]) && c->nodes[i]->vote_epoch != r->epoch)
            message_send_plain(c, c->nodes[i], CODEC_AUTH_REQUEST, 0);
}

void reelection_on_ack(struct cluster *c, struct node *voter, const struct codec_header *h)
{
    uint64_t epoch = c->failover->reelection.epoch;
    unsigned votes = 0;

    if (!is_due(c) || !is_standing(c) || h->current_epoch != epoch)
        return;
    voter->vote_epoch = epoch;
    if ((h->mflags & CODEC_MFLAG_BALLOTS) != 0)
        ballot_read(c, h->slots, epoch);
    for (size_t i = 1; i < c->node_count; i++)
        votes += may_vote(c, c->nodes[i]) && c->nodes[i]->vote_epoch == epoch && c->nodes[i]->refused_epoch != epoch;
    if (2 * votes < node_voters(c))
        return;
    action_log(c, LOG_NOTICE, "Re-elected as master. configEpoch set to %llu after %u votes", (unsigned long long)epoch, votes);
    c->failover->lost_since = 0;
    node_set_config_epoch(c, c->myself, epoch);
    cluster_changed_durable(c);
    c->tell_replicas = c->pong_all = true;
}
