/*
 * pace.c - the schedule of PINGs.
 *
 * (1) Voters ping each other at least twice in a node timeout, whatever gossip says: the right to accept writes rests
 * on the answers. (2) The schedule only decides when the clock of a failure starts. No node is held as failing before
 * its own PING has been unanswered for a whole node timeout.
 */
#include "cluster/bus/pace.h"

#include "cluster/bus/message.h"
#include "cluster/model/node.h"
#include "cluster/sync/quorum.h"

enum {
    CLOSE_PART = 10,  /* of the node timeout: between two PINGs to a node that is watched closely */
    LATE_PART = 20,   /* of the node timeout: then an answer is late */
    CLOSE_VOTERS = 8, /* up to this many voters all watch each other closely */
    PING_MS = 10,     /* voters send each other at most one PING in this time, as far as rule 1 allows */
    LINK_TEST_FACTOR = 4, /* x node timeout: every link carries a PING at least this often */
};

static msec_t close_ms(const struct cluster *c)
{
    return c->config.node_timeout_ms / CLOSE_PART;
}

/* It grows with the number of voters, so that each sends the same number of PINGs, until rule 1 stops it. */
static msec_t voter_interval_ms(const struct cluster *c)
{
    msec_t voters = node_voters(c), interval = close_ms(c), most = c->config.node_timeout_ms / 2;

    if (voters > CLOSE_VOTERS)
        interval = interval * voters / CLOSE_VOTERS;
    if (interval < voters * PING_MS)
        interval = voters * PING_MS;
    return interval < most ? interval : most;
}

static bool voters_watch_closely(const struct cluster *c)
{
    return node_voters(c) <= CLOSE_VOTERS;
}

/*
 * Each peer has its own moment within the interval. If all were pinged together, a short standstill just before that
 * would find all answers old and end the lease.
 */
static bool voter_is_due(const struct cluster *c, const struct node *n)
{
    msec_t interval = voter_interval_ms(c), phase;
    uint32_t bits;

    if (voters_watch_closely(c) || interval == 0)
        return c->now - n->answered > interval;
    memcpy(&bits, n->id, sizeof bits);
    phase = (msec_t)(bits * UINT32_C(2654435761) >> 8) % interval;
    return (c->now + phase) / interval != (n->answered + phase) / interval;
}

/* The other replicas may have died with the master, and a candidate waits for them until it holds them as failing. */
static bool is_watched(const struct cluster *c, const struct node *n)
{
    const struct node *master = c->myself->master;

    return master != NULL && !node_is_hidden(c, n) && (n->master == master || (n == master && !voters_watch_closely(c)));
}

/*
 * In a large cluster a peer's own messages show that it is alive, so one exchange serves both directions. The link to
 * it is still tested now and then.
 */
static bool is_quiet(const struct cluster *c, const struct node *n)
{
    msec_t timeout = c->config.node_timeout_ms, quiet_ms = timeout * 3 / 4;

    if (!cluster_is_large(c))
        return c->now - n->pong_received > timeout / 2;
    if (node_is(n, NODE_FAIL)) /* only an answer on this link takes that back */
        return c->now - n->answered > timeout / 4;
    return (c->now - n->pong_received > quiet_ms && c->now - n->data_received > quiet_ms) ||
           c->now - n->answered > LINK_TEST_FACTOR * timeout;
}

bool pace_is_due(const struct cluster *c, const struct node *n)
{
    if (cluster_features(c) == 0)
        return is_quiet(c, n);
    if (c->now - n->answered > close_ms(c) && quorum_record(c, n) != NULL)
        return true; /* this node is a witness of n's shard or belongs to it, and does the voters' job there */
    if (!node_is_voter(c->myself))
        return is_quiet(c, n) || (is_watched(c, n) && c->now - n->answered > close_ms(c));
    if (node_is_voter(n))
        return voter_is_due(c, n);
    /* Any node may become a voter. In a large cluster pace_on_new_voter sees to that instead. */
    return is_quiet(c, n) || (!cluster_is_large(c) && c->now - n->answered > c->config.node_timeout_ms / 2);
}

static void ping_now(struct cluster *c, struct node *n)
{
    if (n->ping_sent == 0 && n->out != NULL)
        message_send_ping(c, n->out, CODEC_PING);
}

void pace_watch_master(struct cluster *c)
{
    const struct node *master = c->myself->master;
    msec_t late_ms = c->config.node_timeout_ms / LATE_PART;

    if (master == NULL || !node_is_voter(master) || node_is(master, NODE_PFAIL | NODE_FAIL) ||
        voters_watch_closely(c) || c->stood_still || node_is_standby(c->myself))
        return;
    if (master->ping_sent == 0 || c->now - master->ping_sent < late_ms || c->now - master->data_received < late_ms ||
        master->ping_sent == c->bus->suspected_ping)
        return;
    c->bus->suspected_ping = master->ping_sent;
    message_broadcast_suspect(c, master);
}

void pace_on_suspect(struct cluster *c, struct node *n)
{
    if (node_is_voter(c->myself) && n != c->myself && !node_is(n, NODE_HANDSHAKE))
        ping_now(c, n);
}

void pace_on_new_voter(struct cluster *c, struct node *n)
{
    if (cluster_is_large(c) && node_is_voter(c->myself) && c->now - n->heard_us > c->config.node_timeout_ms / 2)
        ping_now(c, n);
}
