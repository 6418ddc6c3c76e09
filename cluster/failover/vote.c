/*
 * vote.c - a master decides on a request for its vote (docs/internals/cluster.md, V).
 *
 * (1) One vote per epoch, also across a crash: last_vote_epoch is durable before the ack leaves.
 * (2) One candidate for a master per 2 x node timeout, so that the winner's news can spread. That candidate may get another vote in a
 *     later epoch: by asking again it shows that it has not won.
 * (3) No vote for a candidate whose claim is older than what is known of its slots. If it has missed the last claim of its own master,
 *     it is told that claim (missed_claim.h).
 * (4) A vote names the masters that may have been replaced without knowing it; their votes do not count beside it (ballot.h).
 * (5) AUTH_DENIED is sent only if a request in a new epoch would get the vote, at once or as soon as the news of the failure has arrived.
 * (6) A master may ask for itself (reelection.h). It gets no vote while another node may still turn out to have replaced it.
 */
#include "cluster/failover/vote.h"

#include "cluster/bus/message.h"
#include "cluster/bus/pace.h"
#include "cluster/failover/ballot.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/departure.h"
#include "cluster/ownership/missed_claim.h"

/* Rule 2. */
static bool voted_lately(const struct cluster *c, const struct node *candidate)
{
    const struct node *master = candidate->master;

    if (master->voted_time == 0 || c->now - master->voted_time >= c->config.node_timeout_ms * VOTE_PAUSE_FACTOR)
        return false;
    return !node_share(c, candidate, CODEC_FEATURE_TURNS) || candidate->granted_epoch != master->voted_epoch;
}

/* Rule 3. */
static bool claim_is_old(const struct cluster *c, const struct node *master, const struct codec_header *h)
{
    unsigned next = 0;
    slot_t first, last;

    while (slots_next_range(h->slots, &next, &first, &last))
        for (unsigned slot = first; slot <= last; slot++) {
            const struct node *owner = c->owner[slot];

            if (owner != NULL && (owner == master ? owner->config_epoch : ballot_epoch_of(c, owner)) > h->config_epoch)
                return true;
        }
    return false;
}

static bool may_be_replaced(const struct node *master, const struct codec_header *h)
{
    return node_is(master, NODE_FAIL) || (h->mflags & CODEC_MFLAG_FORCE_ACK) != 0;
}

/* Why the candidate gets no vote in any epoch; NULL: there is no such reason. */
static const char *refusal(const struct cluster *c, const struct node *candidate, const struct codec_header *h)
{
    const struct node *master = candidate->master;

    /* A source whose last slots have gone to the master's open claim is still a voter for a candidate that has not heard that claim. */
    if ((!node_is_voter(c->myself) && (master == NULL || !departure_retains_claim(c, master))) || c->yielded)
        return "this node has no vote";
    if (node_is_master(candidate) || master == NULL)
        return "it is a master, or its master is not known";
    if (!may_be_replaced(master, h) && !node_is_silent(c, master))
        return "its master is up";
    if (c->disk_stalled && !node_is_master(master)) /* the result of the election has overtaken the request */
        return "the disk of this node is stalled, and that master has been replaced already";
    if (diagnosis_skips_vote(c))
        return "the disk of this node is stalled, and the other voters are enough";
    if (voted_lately(c, candidate) && (c->planted_bugs & CLUSTER_BUG_VOTE_TWICE) == 0)
        return "a vote to replace this master was given a short time ago";
    if (claim_is_old(c, master, h))
        return "it claims a slot with an old config epoch";
    if (candidate->out == NULL || !candidate->out->connected)
        return "there is no link to tell it";
    return NULL;
}

/* Why there is no vote for this request, though a later one may get it; NULL: there is one. */
static const char *refusal_for_now(const struct cluster *c, const struct node *candidate, const struct codec_header *h)
{
    if (!may_be_replaced(candidate->master, h))
        return "its master is not marked as failed yet";
    if (h->current_epoch < c->current_epoch)
        return "its epoch is old";
    if (c->failover->last_vote_epoch == c->current_epoch && (c->planted_bugs & CLUSTER_BUG_VOTE_TWICE) == 0)
        return "already voted in this epoch";
    return NULL;
}

static void grant(struct cluster *c, struct node *candidate)
{
    uint8_t ballots[CODEC_SLOTS_SIZE];
    bool known;

    c->failover->last_vote_epoch = candidate->granted_epoch = candidate->master->voted_epoch = c->current_epoch;
    candidate->master->voted_time = c->now;
    known = ballot_write(c, ballots);
    ballot_cast(c, candidate->master, candidate);
    cluster_changed_durable(c);
    pace_on_new_voter(c, candidate);
    message_send_vote(c, candidate, known ? ballots : NULL);
    action_log(c, LOG_NOTICE, "Failover auth granted to %.40s for epoch %llu", candidate->id, (unsigned long long)c->current_epoch);
}

/* Rule 6. */
static bool may_reelect(const struct cluster *c, const struct node *master, const struct codec_header *h)
{
    if (!node_is_voter(c->myself) || !node_is_voter(master) || c->disk_stalled || c->yielded)
        return false;
    if (c->myself->config_epoch == h->current_epoch) /* taken without a vote, perhaps for a slot that the master still claims */
        return false;
    return h->current_epoch == c->current_epoch && c->failover->last_vote_epoch < c->current_epoch && !ballot_is_pending(c, master) &&
           !claim_is_old(c, master, h) && master->out != NULL && master->out->connected;
}

static void reelect(struct cluster *c, struct node *master)
{
    uint8_t ballots[CODEC_SLOTS_SIZE];
    bool known = ballot_write(c, ballots);

    c->failover->last_vote_epoch = c->current_epoch;
    ballot_cast_reelection(c, master);
    cluster_changed_durable(c);
    message_send_vote(c, master, known ? ballots : NULL);
    action_log(c, LOG_NOTICE, "Voted to re-elect master %.40s for epoch %llu", master->id, (unsigned long long)c->current_epoch);
}

void vote_on_request(struct cluster *c, struct node *candidate, const struct codec_header *h)
{
    const char *why;

    if (h->master[0] == '\0' && node_share(c, candidate, CODEC_FEATURE_PLACEMENT)) {
        if (may_reelect(c, candidate, h))
            reelect(c, candidate);
        return;
    }
    ballot_on_request(c, candidate, h);
    missed_claim_on_request(c, candidate, h);
    why = refusal(c, candidate, h);
    if (why == NULL) {
        why = refusal_for_now(c, candidate, h);
        if (why == NULL) {
            grant(c, candidate);
            return;
        }
        if (node_share(c, candidate, CODEC_FEATURE_TURNS))
            message_send_denial(c, candidate, h->current_epoch);
    }
    action_log(c, node_is_voter(c->myself) ? LOG_NOTICE : LOG_VERBOSE, "Failover auth denied to %.40s for epoch %llu: %s", candidate->id,
               (unsigned long long)h->current_epoch, why);
}
