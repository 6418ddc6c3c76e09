/*
 * cron.c - the clock's part of the protocol (docs/internals/cluster.md, T).
 */
#include "cluster/bus/dial.h"
#include "cluster/bus/handshake.h"
#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/bus/pace.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/failover/failure.h"
#include "cluster/failover/manual.h"
#include "cluster/failover/migration.h"
#include "cluster/failover/reelection.h"
#include "cluster/failover/resign.h"
#include "cluster/identity/admission.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/identity/witness_recovery.h"
#include "cluster/model/node.h"
#include "cluster/ownership/arrival.h"
#include "cluster/ownership/claim.h"
#include "cluster/ownership/departure.h"
#include "cluster/ownership/update.h"
#include "cluster/placement/spread.h"
#include "cluster/step_priv.h"
#include "cluster/sync/sync_shard.h"

enum { TICKS_PER_RANDOM_PING = 10, RANDOM_PING_DRAWS = 5 };

/* Once a second one more ping, to the quietest of a few random nodes: it spreads gossip in a calm cluster. A witness may go first. */
static void ping_random_node(struct cluster *c)
{
    struct node *const witness = admission_uninformed_witness(c), *quietest = witness;

    for (int i = 0; i < RANDOM_PING_DRAWS && witness == NULL; i++) {
        struct node *n = c->nodes[rng_below(&c->rng, c->node_count)];

        if (n->out == NULL || !n->out->connected || n->ping_sent != 0 || node_is(n, NODE_MYSELF | NODE_HANDSHAKE))
            continue;
        if (quietest == NULL || n->pong_received < quietest->pong_received)
            quietest = n;
    }
    if (quietest != NULL)
        message_send_ping(c, quietest->out, CODEC_PING);
}

/*
 * The link may be dead without our knowing: make a new one, well before the node counts as failing. A node that is
 * heard on its own link to us is given more time, but not for ever: our link may be dead all the same.
 */
static bool link_is_stale(const struct cluster *c, const struct node *n)
{
    msec_t timeout = c->config.node_timeout_ms, ping_age = c->now - n->ping_sent;

    if (c->now - n->out->created <= timeout || n->ping_sent == 0 || c->stood_still)
        return false;
    if (ping_age > timeout / 2 && c->now - n->data_received > timeout / 2)
        return true;
    return ping_age > timeout && (c->now - n->out->data_received > timeout || n->out->pongs == 0); /* witnesses answer on it too */
}

static void tend_link(struct cluster *c, struct node *n)
{
    if (n->out != NULL && link_is_stale(c, n))
        link_close(c, n->out);
    if (n->out == NULL || !n->out->connected)
        return;
    if ((n->ping_sent == 0 && pace_is_due(c, n)) || (manual_is_paused(c) && c->failover->manual.replica == n))
        message_send_ping(c, n->out, CODEC_PING);
}

static void tend_node(struct cluster *c, struct node *n)
{
    dial_tick(c, n);
    if (node_is(n, NODE_HANDSHAKE))
        return;
    tend_link(c, n);
    handshake_repeat_meet(c, n);
    if (!c->stood_still)
        failure_check(c, n);
}

/*
 * A process that was stopped, or a machine that stood still, comes back to a clock that went on: the answers to its PINGs
 * are there, but not read yet. Whom it held as failing now would be told to all, and a report from before makes it FAIL. So silence
 * and links are judged at the next tick, when what was there has been read. (Not twice in a row: a starved node judges too.)
 */
static void notice_standstill(struct cluster *c)
{
    c->stood_still = !c->stood_still && c->tick_time != 0 && c->now - c->tick_time > c->config.node_timeout_ms / 2;
    c->tick_time = c->now;
}

void cron_tick(struct cluster *c)
{
    c->ticks++;
    notice_standstill(c);
    c->persist_sync |= c->persist_owed;
    diagnosis_tick(c);
    cluster_identity_tick(c);
    c->pong_all |= c->pong_ticks > 0;
    c->pong_ticks -= c->pong_ticks > 0;
    for (size_t i = c->node_count; i-- > 1;) /* backwards: a removal moves the last node into the gap */
        handshake_expire(c, c->nodes[i]);
    if (c->ticks % TICKS_PER_RANDOM_PING == 0 || c->bus->strangers > 0)
        ping_random_node(c);
    c->bus->strangers -= c->bus->strangers > 0;
    for (size_t i = 1; i < c->node_count; i++)
        tend_node(c, c->nodes[i]);
    pace_watch_master(c);
    handshake_watch_master(c);
    handshake_follow_address(c);
    claim_tick(c);
    departure_tick(c);
    resign_tick(c);
    manual_tick(c);
    migration_tick(c);
    reelection_tick(c);
    spread_tick(c);
    update_follow_grand(c);
    witness_recovery_tick(c);
    sync_tick(c);
    if (!node_is_master(c->myself))
        arrival_forget_dropped(c);
    if (!c->ok || node_is_voter(c->myself)) /* a voter's lease runs out by the clock */
        c->state_due = true;
}
