/*
 * state.c - ok or fail (docs/internals/cluster.md, L).
 *
 * fail: a slot without a working owner (with full coverage), or this node is in a minority.
 * To fail at once; to ok, for a master, only after the delays that let news of a failover arrive first.
 *
 * Where the witnesses take the place of the voters (quorum.h), the term and its leases protect the data. The state then only tells clients
 * to look elsewhere, and needs neither a lease nor the delays.
 */
#include "cluster/failover/state.h"

#include "cluster/failover/ballot.h"
#include "cluster/failover/resign.h"
#include "cluster/failover/standing.h"
#include "cluster/identity/identity_state.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/ownership/arrival.h"
#include "cluster/region/region_state.h"
#include "cluster/sync/quorum.h"
#include "cluster/sync/roster.h"

static bool covered(const struct cluster *c)
{
    if (c->assigned_count < SLOTS)
        return false;
    for (size_t i = 0; i < c->node_count && !cluster_is_group(c); i++)
        if (node_is(c->nodes[i], NODE_FAIL) && c->nodes[i]->slot_count > 0)
            return false;
    return true;
}

/*
 * A voter accepts writes only while a majority is known to have heard it within the node timeout: as long as that is so,
 * no majority can hold it as failing, and no replica can have replaced it without an operator's force. (The others count
 * the timeout from the last they heard of it; this node counts from when it sent what they answered, which is earlier.) A master that
 * was failing, and may have been replaced without knowing it, is not one of them.
 */
static bool reachable(const struct cluster *c, const struct node *n)
{
    if (!node_is_voter(n) || node_is(n, NODE_PFAIL | NODE_FAIL) || (n != c->myself && ballot_doubts(c, n)))
        return false;
    return n == c->myself || !node_is_voter(c->myself) || (c->planted_bugs & CLUSTER_BUG_NO_LEASE) != 0 ||
           c->now - n->heard_us < c->config.node_timeout_ms;
}

static bool in_minority(const struct cluster *c)
{
    unsigned count = 0;

    for (size_t i = 0; i < c->node_count; i++)
        count += reachable(c, c->nodes[i]);
    return count < node_quorum(c);
}

static msec_t clamp(msec_t value, msec_t min, msec_t max)
{
    return value < min ? min : value > max ? max : value;
}

/* How many voters, this one included, are known to have heard it at that time or later. */
static unsigned heard_since(const struct cluster *c, msec_t time)
{
    unsigned count = 1;

    for (size_t i = 1; i < c->node_count; i++)
        count += node_is_voter(c->nodes[i]) && !node_is(c->nodes[i], NODE_PFAIL | NODE_FAIL) &&
                 c->nodes[i]->heard_us >= time && !ballot_doubts(c, c->nodes[i]);
    return count;
}

msec_t cluster_writes_until(const struct cluster *c)
{
    msec_t low = c->now - c->config.node_timeout_ms, high = c->now + 1;

    if (resign_is_fenced(c) || c->yielded)
        return low;
    if (!node_is_voter(c->myself) || node_quorum(c) == 1 || (c->planted_bugs & CLUSTER_BUG_NO_LEASE) != 0)
        return INT64_MAX;
    if (quorum_record(c, c->myself) != NULL)
        return INT64_MAX;
    while (high - low > 1) { /* a majority heard it at low or later (or low is too long ago), none at high */
        msec_t middle = low + (high - low) / 2;

        if (heard_since(c, middle) >= node_quorum(c))
            low = middle;
        else
            high = middle;
    }
    return low + c->config.node_timeout_ms;
}

void state_begin_lease(struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (!node_is(c->nodes[i], NODE_PFAIL | NODE_FAIL) && c->nodes[i]->heard_us < c->now)
            c->nodes[i]->heard_us = c->now;
}

void state_begin_generation(struct cluster *c, msec_t committed_at)
{
    c->failover->new_until = committed_at + c->config.node_timeout_ms / 2;
    c->failover->minority_time = 0;
    c->failover->ok_from = c->now;
    c->state_due = true;
}

static msec_t rejoin_ms(const struct cluster *c)
{
    return clamp(c->config.node_timeout_ms, REJOIN_DELAY_MIN_MS, REJOIN_DELAY_MAX_MS);
}

/*
 * The others hold a master as failed after a node timeout without it, which begins when they know it. So who has just been given its
 * first slots, or has just met the first other node, has no news of a failover to wait for. (Half of it, for clocks that differ.)
 */
static bool is_new(struct cluster *c)
{
    if ((node_is_master(c->myself) && c->myself->slot_count == 0) || c->node_count == 1)
        c->failover->new_until = c->now + c->config.node_timeout_ms / 2;
    return c->now < c->failover->new_until;
}

bool state_is_starting(const struct cluster *c)
{
    return node_is_voter(c->myself) && !c->ok && c->now < c->failover->ok_from;
}

bool state_is_heard(const struct cluster *c)
{
    return !in_minority(c) && (c->failover->minority_time == 0 || c->now - c->failover->minority_time >= rejoin_ms(c));
}

/* A master that is the only member cannot have been replaced, so it needs no witnesses as long as it holds its term. */
static bool is_cut_off(const struct cluster *c, const struct sync_record *record)
{
    return !quorum_is_present(c, record) && !(roster_is_leading(c) && c->sync->roster.stored.member_count == 1);
}

bool cluster_is_unheard(const struct cluster *c)
{
    const struct sync_record *record = quorum_record(c, c->myself);

    if (resign_is_fenced(c) || c->yielded || !identity_may_act(c) || (!c->ok && record != NULL && is_cut_off(c, record)))
        return true;
    if (region_is_undecided(c) && !node_is_standby(c->myself))
        return true;
    return !c->ok && (c->failover->ok_from == 0 || c->now < c->failover->ok_from || !state_is_heard(c) || cluster_data_lost(c));
}

static bool set_state(struct cluster *c, bool ok)
{
    if (ok == c->ok)
        return false;
    c->ok = ok;
    action_log(c, LOG_NOTICE, "Cluster state changed: %s", ok ? "ok" : "fail");
    return true;
}

bool state_update(struct cluster *c)
{
    const struct sync_record *record = quorum_record(c, c->myself);
    bool minority = in_minority(c), new = is_new(c), master = node_is_master(c->myself);
    bool cut_off = record != NULL ? is_cut_off(c, record) : minority;
    bool ok = !cut_off && !c->yielded && !cluster_data_lost(c) && !resign_is_fenced(c) && (!c->config.require_full_coverage || covered(c));

    if (identity_is_copy(c) || region_is_undecided(c))
        return set_state(c, false);
    if (node_is_standby(c->myself)) /* it only serves reads that may be stale, also while the active region is unreachable */
        return set_state(c, c->assigned_count > 0);
    if (c->failover->ok_from == 0)
        c->failover->ok_from = c->now + (new ? 0 : STARTUP_DELAY_MS);
    /* A master that has just started does not look yet: it knows no peer, which is no minority it has to make up for. */
    if (master && !c->ok && c->now < c->failover->ok_from && !(record != NULL && roster_is_leading(c)))
        return false;
    if (minority) {
        if (!new)
            c->failover->minority_time = c->now;
        arrival_doubt(c);
    }
    if (ok && master && record == NULL && c->failover->minority_time != 0 && c->now - c->failover->minority_time < rejoin_ms(c))
        return false;
    return set_state(c, ok && (!node_is_voter(c->myself) || identity_may_act(c)));
}
