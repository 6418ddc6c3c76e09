/*
 * gossip.c - nodes tell each other about nodes.
 *
 * (1) Every message carries all PFAIL nodes: a quorum of reports must not wait for luck. The exception is a node in the minority
 *     of a large cluster, which would name most of the cluster in every message although it cannot bring about a quorum.
 * (2) It carries the nodes that have joined in the last two seconds, and a tenth of the others, drawn anew each time. A tenth would make
 *     a node's traffic grow with the square of the cluster's size, so a large cluster draws three, or up to 32 while nodes are joining.
 * (3) Only a known sender adds nodes, and never one that was forgotten here within the last minute.
 * (4) Unlike Redis, it includes nodes without an address. A master loses its address when a node with an empty disk answers there. If
 *     nobody reported it, it would never be marked FAIL, and its replica would never take over.
 * (5) The standby may have missed a CLUSTER FORGET. It introduces no node to the active region that is down or has been reset.
 * (6) A new active node hears of the standby nodes even if they are down. They may still take themselves for the active region, and it may
 *     one day be the only node that can tell them otherwise.
 */
#include "cluster/bus/gossip.h"

#include "cluster/bus/handshake.h"
#include "cluster/bus/link.h"
#include "cluster/failover/failure.h"
#include "cluster/identity/identity_state.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/region/removal.h"

enum { GOSSIP_FUTURE_MS = 500 }; /* a pong time from gossip may be this far ahead of our clock */
enum { MISSED_MS = 300 };        /* a node that starts expects an answer within this time */
enum { GOSSIP_MIN = 3, GOSSIP_PART = 10, DRAWS_PER_ENTRY = 3, GOSSIP_MAX = 0xFFFF, NEWS_MS = 2000, NEWS_MAX = 32 };

static void write_entry(struct cluster *c, struct buf *b, struct node *n)
{
    struct codec_gossip g = {
        .ping_sent_s = (uint32_t)(n->ping_sent / 1000),
        .pong_received_s = (uint32_t)(n->pong_received / 1000),
        .port = node_base_port(c, n),
        .second_port = node_second_port(c, n),
        .bus_port = n->bus_port,
        .flags = n->flags,
    };

    memcpy(g.id, n->id, sizeof g.id);
    memcpy(g.ip, n->ip, sizeof g.ip);
    codec_write_gossip(b, &g);
    n->stamp = c->bus->gossip_stamp;
}

static bool has_news(const struct cluster *c)
{
    return c->bus->last_joined != 0 && c->now - c->bus->last_joined <= NEWS_MS;
}

/* Rule 6. */
static bool is_news(const struct cluster *c, const struct node *n)
{
    return (n->joined != 0 && c->now - n->joined <= NEWS_MS) || node_is_hidden(c, n);
}

/* Who has just joined, so that a new cluster comes together at once. If there are many, each message has others. */
static unsigned write_news(struct cluster *c, struct buf *b)
{
    unsigned count = 0;
    size_t first;

    if (!has_news(c))
        return 0;
    first = (size_t)rng_below(&c->rng, c->node_count);
    for (size_t i = 0; i < c->node_count && count < NEWS_MAX; i++) {
        struct node *n = c->nodes[(first + i) % c->node_count];

        if (!is_news(c, n) || node_is(n, NODE_PFAIL | NODE_HANDSHAKE | NODE_NOADDR))
            continue;
        write_entry(c, b, n);
        count++;
    }
    return count;
}

/* Rule 1. */
static unsigned write_failing(struct cluster *c, struct buf *b, unsigned room)
{
    unsigned count = 0;
    size_t first = 0;

    if (c->pfail_count == 0)
        return 0;
    if (cluster_is_large(c) && c->failover->minority_time != 0 && c->now - c->failover->minority_time < c->config.node_timeout_ms / 2) {
        room = GOSSIP_MIN;
        first = (size_t)rng_below(&c->rng, c->node_count);
    }
    for (size_t i = 0; i < c->node_count && count < room; i++) {
        struct node *n = c->nodes[(first + i) % c->node_count];

        if (!node_is(n, NODE_PFAIL) || node_is(n, NODE_HANDSHAKE))
            continue;
        write_entry(c, b, n);
        count++;
    }
    return count;
}

/* Rule 5. A node that has been reset still answers, but no longer connects. */
static bool may_have_left(const struct cluster *c, const struct node *n)
{
    return node_is_standby(c->myself) && (n->in == NULL || c->now - n->in->data_received > c->config.node_timeout_ms);
}

unsigned gossip_write(struct cluster *c, struct buf *b)
{
    size_t known = c->node_count;
    size_t wanted = known / GOSSIP_PART > GOSSIP_MIN ? known / GOSSIP_PART : GOSSIP_MIN;
    unsigned count = 0;

    if (known < 3)
        wanted = 0;
    else if (wanted > known - 2)
        wanted = known - 2;
    else if (cluster_is_large(c) && !has_news(c))
        wanted = GOSSIP_MIN;
    else if (cluster_is_large(c) && wanted > NEWS_MAX)
        wanted = NEWS_MAX;
    c->bus->gossip_stamp++;
    count = write_news(c, b);
    for (size_t draws = wanted * DRAWS_PER_ENTRY; draws > 0 && count < wanted; draws--) {
        struct node *n = c->nodes[rng_below(&c->rng, known)];

        if (node_is(n, NODE_MYSELF | NODE_PFAIL | NODE_HANDSHAKE) || n->stamp == c->bus->gossip_stamp ||
            (n->out == NULL && n->slot_count == 0 && !node_is_hidden(c, n)) || may_have_left(c, n))
            continue;
        write_entry(c, b, n);
        count++;
    }
    return count + write_failing(c, b, GOSSIP_MAX - count);
}

/* A node that starts cannot wait for a failure, because its check needs the answers of peers that may have moved with it. */
static bool is_missed(const struct cluster *c, const struct node *n, const struct codec_gossip *g)
{
    return node_is(n, NODE_FAIL | NODE_PFAIL) ||
           (!identity_may_act(c) && n->identity.answered_at == 0 && g->ping_sent_s == 0 && n->ping_sent != 0 &&
            c->now - n->ping_sent > MISSED_MS);
}

/* The sender sees a node well at another address than the one at which we fail to reach it. */
static void learn_address(struct cluster *c, struct node *n, const struct codec_gossip *g)
{
    if (!is_missed(c, n, g) || (g->flags & (NODE_NOADDR | NODE_FAIL | NODE_PFAIL)) != 0 ||
        g->ip[0] == '\0' || node_address_is(c, n, g->ip, g->port, g->bus_port))
        return;
    if (n->out != NULL)
        link_close(c, n->out);
    node_set_address(c, n, g->ip, g->port, g->second_port, g->bus_port);
    node_set_flags(c, n, 0, NODE_NOADDR);
}

static void learn_health(struct cluster *c, struct node *sender, struct node *n, const struct codec_gossip *g)
{
    bool bad = (g->flags & (NODE_PFAIL | NODE_FAIL)) != 0;
    msec_t pong = (msec_t)g->pong_received_s * 1000;

    if (failure_report_counts(c, n, sender)) {
        if (bad)
            failure_report_add(c, n, sender);
        else
            failure_report_remove(c, n, sender);
    }
    /* A later time puts off the next PING, and only the answer to a PING clears FAIL. */
    if (!bad && !node_is(n, NODE_FAIL) && n->ping_sent == 0 && failure_report_count(c, n) == 0 && pong <= c->now + GOSSIP_FUTURE_MS &&
        pong > n->pong_received)
        n->pong_received = pong;
}

static void learn_node(struct cluster *c, struct node *sender, const struct codec_gossip *g)
{
    unsigned standby = sender->generation > 0 ? NODE_STANDBY : 0; /* Valkey may have another use for this bit */
    struct node *n;

    if (node_is_hidden(c, sender) && (g->flags & (NODE_PFAIL | NODE_FAIL)) != 0)
        return;
    if ((g->flags & (NODE_NOADDR | NODE_HANDSHAKE)) != 0 || g->ip[0] == '\0' || handshake_forgotten(c, g->id) ||
        c->node_count >= NODES_MAX)
        return;
    if (removal_has(c, g->id) && node_has(sender, CODEC_FEATURE_IDENTITY))
        return;
    n = node_add(c, g->id, g->flags & (NODE_MASTER | NODE_REPLICA | NODE_FAIL | NODE_NOFAILOVER | NODE_MIGRATE_TO | standby));
    if (node_is(n, NODE_MASTER))
        n->flags &= (uint16_t)~NODE_REPLICA;
    if (node_is(n, NODE_FAIL))
        n->fail_time = c->now;
    node_set_address(c, n, g->ip, g->port, g->second_port, g->bus_port);
    n->joined = c->bus->last_joined = c->now;
    n->was_met = !node_has(sender, CODEC_FEATURE_IDENTITY);
    n->identity.was_introduced = true;
    action_log(c, LOG_VERBOSE, "Node %.40s (%s:%u) learnt from gossip of %.40s", n->id, n->ip, n->port, sender->id);
}

enum gossip_company gossip_company_of(const struct cluster *c, const struct codec_header *h, struct slice message)
{
    bool has_peer = false;

    for (unsigned i = 0; i < h->count; i++) {
        struct codec_gossip g;

        if (!codec_read_gossip(message, i, &g) || strcmp(g.id, c->myself->id) == 0) /* a former cluster may still list this node */
            continue;
        if (node_find(c, g.id) != NULL)
            return GOSSIP_MEMBERS;
        has_peer |= (g.flags & (NODE_NOADDR | NODE_FAIL | NODE_PFAIL)) == 0;
    }
    return has_peer ? GOSSIP_STRANGERS : GOSSIP_NOBODY;
}

bool gossip_names_twin(const struct cluster *c, const struct codec_header *h, struct slice message)
{
    for (unsigned i = 0; i < h->count; i++) {
        struct codec_gossip g;
        const struct node *n;

        if (!codec_read_gossip(message, i, &g) || g.ping_sent_s != 0 || g.ip[0] == '\0' ||
            (g.flags & (NODE_NOADDR | NODE_FAIL | NODE_PFAIL)) != 0)
            continue;
        n = node_find(c, g.id);
        if (n != NULL && link_peer_answers(n) && !node_address_is(c, n, g.ip, g.port, g.bus_port))
            return true;
    }
    return false;
}

void gossip_read(struct cluster *c, struct node *sender, const struct codec_header *h, struct slice message, bool may_introduce)
{
    for (unsigned i = 0; i < h->count; i++) {
        struct codec_gossip g;
        struct node *n;

        if (!codec_read_gossip(message, i, &g))
            continue;
        n = node_find(c, g.id);
        if (n == c->myself || n == sender || (n != NULL && node_is_hidden(c, sender) && !node_is_standby(n)))
            continue;
        if (n != NULL)
            learn_health(c, sender, n, &g);
        if (cluster_is_group(c)) /* its nodes and their addresses come from the list */
            continue;
        if (n != NULL)
            learn_address(c, n, &g);
        else if (may_introduce)
            learn_node(c, sender, &g);
    }
}
