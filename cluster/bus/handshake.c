/*
 * handshake.c - joining and leaving.
 *
 *  MEET command, or MEET of an unknown sender
 *      handshake_start: random id, HANDSHAKE  --- connect, MEET/PING --->  peer
 *      handshake_on_reply: known id: drop the entry, keep the known node
 *                          unknown id: the entry takes it, HANDSHAKE ends
 *      handshake_expire: after max(node timeout, 1 s) the entry goes; a MEET whose peer accepts connections is retried for 10 s
 *
 * Each side has a handshake of its own, and ours can complete while the peer's expires or never begins. The peer then answers our PINGs as
 * those of a stranger, and nobody in its cluster learns of us. So MEET is repeated until the peer shows that it knows this node. It is
 * never repeated after that, or a node could return to a cluster that has forgotten it. nodes.conf lists the unfinished MEETs,
 * so they go on after a restart.
 */
#include "cluster/bus/handshake.h"

#include "base/alloc.h"
#include "cluster/bus/dial.h"
#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/failover/ballot.h"
#include "cluster/failover/failure.h"
#include "cluster/failover/manual.h"
#include "cluster/failover/port_check.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/ownership/inherit.h"
#include "cluster/region/removal.h"
#include "cluster/sync/sync_state.h"

#include <stdlib.h>

#define MEET_VARIABLE "meet-" /* and a node id. Its value is a number, so Redis and older versions skip it */

enum { OWN_ADDRESS_MS = 1000, LONG_AGO = 1, HANDSHAKE_MIN_MS = 1000, STALLED_MEET_MS = 10000, BLACKLIST_MAX = 1024 };

bool handshake_start(struct cluster *c, const char *ip, uint16_t base, uint16_t second, uint16_t bus, bool meet)
{
    struct node *n;

    if (ip[0] == '\0' || bus == 0 || c->node_count >= NODES_MAX)
        return false;
    for (size_t i = 0; i < c->node_count; i++)
        if (node_is(c->nodes[i], NODE_HANDSHAKE) && node_address_is(c, c->nodes[i], ip, base, bus))
            return true;
    n = node_add(c, NULL, NODE_HANDSHAKE | (meet ? NODE_MEET : 0));
    node_set_address(c, n, ip, base, second, bus);
    return true;
}

bool handshake_asks_first(const struct cluster *c, const struct node *n)
{
    return node_is(n, NODE_MEET) && !n->was_asked && cluster_identity_get(c) != 0;
}

static const char *sender_ip(const struct link *l, const struct codec_header *h)
{
    return h->ip[0] != '\0' ? h->ip : l->peer_ip;
}

void handshake_with_sender(struct cluster *c, const struct link *l, const struct codec_header *h)
{
    handshake_start(c, sender_ip(l, h), h->port, h->second_port, h->bus_port, false);
}

/* Clients hear of it from this node; the peers know where its links come from. */
static void take_own_address(struct cluster *c, const char *ip)
{
    struct node *me = c->myself;

    node_set_address(c, me, ip, node_base_port(c, me), node_second_port(c, me), me->bus_port);
    action_log(c, LOG_NOTICE, "IP address for this node updated to %s", me->ip);
}

/* A node of a group finds its address in the list. */
static bool learns_own_address(const struct cluster *c)
{
    return c->config.announce_ip[0] == '\0' && !cluster_is_group(c);
}

void handshake_on_ping(struct cluster *c, const struct link *l, const struct codec_header *h, bool known)
{
    struct node *me = c->myself;

    if (learns_own_address(c) && l->local_ip[0] != '\0' && (h->type == CODEC_MEET || me->ip[0] == '\0') &&
        strcmp(me->ip, l->local_ip) != 0)
        take_own_address(c, l->local_ip);
    if (!known && h->type == CODEC_MEET && removal_admits_meet(c, h))
        handshake_with_sender(c, l, h);
}

bool handshake_on_reply(struct cluster *c, struct link *l, const struct codec_header *h)
{
    struct node *n = l->node, *known = node_find(c, h->sender);

    if (known == n) {
        dial_on_answer(c, l);
        return true;
    }
    if (node_is(n, NODE_HANDSHAKE) && l->precedes_meet) {
        n->was_asked = true;
        n->created = c->now; /* the MEET gets its full time */
        node_set_flags(c, n, NODE_MEET, 0);
        link_close(c, l);
        return false;
    }
    if (node_is(n, NODE_HANDSHAKE)) {
        if (known != NULL) {
            /* It is known already, perhaps under another address. */
            const char *ip = h->ip[0] != '\0' ? h->ip : n->ip;

            if (known != c->myself && !node_address_is(c, known, ip, h->port, h->bus_port)) {
                if (known->out != NULL)
                    link_close(c, known->out);
                node_set_address(c, known, ip, h->port, h->second_port, h->bus_port);
                node_set_flags(c, known, 0, NODE_NOADDR);
            }
            handshake_remove_node(c, n);
            return false;
        }
        node_rename(c, n, h->sender);
        node_set_flags(c, n, h->master[0] == '\0' ? NODE_MASTER : NODE_REPLICA, NODE_HANDSHAKE | NODE_MEET);
        n->joined = c->bus->last_joined = c->now;
        n->was_met = n->identity.was_introduced = true;
        n->was_banned = handshake_forgotten(c, n->id);
        cluster_tell_all(c, 1); /* the others hear of it by gossip */
        action_log(c, LOG_NOTICE, "Handshake with node %.40s (%s:%u) completed", n->id, n->ip, n->port);
        return true;
    }
    dial_on_stranger(c, l, h->sender);
    return false;
}

void handshake_update_address(struct cluster *c, struct node *n, const struct link *l, const struct codec_header *h)
{
    const char *ip = sender_ip(l, h);

    if (!link_is_inbound(l) || ip[0] == '\0' || !node_set_address(c, n, ip, h->port, h->second_port, h->bus_port))
        return;
    if (n->out != NULL)
        link_close(c, n->out);
    node_set_flags(c, n, 0, NODE_NOADDR);
    action_log(c, LOG_NOTICE, "Address updated for node %.40s, now %s:%u", n->id, n->ip, n->port);
    if (c->replication && c->myself->master == n) {
        struct cluster_action *a = action_add(c, CLUSTER_REPLICATE);

        memcpy(a->node, n->id, sizeof a->node);
        a->text = action_text(c, "%s", n->ip);
        a->port = node_replication_port(c, n);
    }
}

/*
 * A node may come back with another address, or get one while it runs. It leaves the old one when no peer has reached it there for a
 * while; a node with several addresses keeps its own as long as one peer uses it.
 */
void handshake_follow_address(struct cluster *c)
{
    const char *other = NULL;
    unsigned weight = 0; /* of `other`: what most peers use wins */

    for (size_t i = 1; i < c->node_count && learns_own_address(c); i++) {
        const struct link *l = c->nodes[i]->in;

        if (node_is_hidden(c, c->nodes[i])) /* another region may reach this node at an address that its clients cannot use */
            continue;
        if (l == NULL || l->local_ip[0] == '\0' || c->now - l->data_received > c->config.node_timeout_ms)
            continue;
        if (strcmp(l->local_ip, c->myself->ip) == 0) {
            other = NULL;
            break;
        }
        if (weight == 0)
            other = l->local_ip;
        weight = strcmp(other, l->local_ip) == 0 ? weight + 1 : weight - 1;
    }
    if (other == NULL)
        c->bus->elsewhere_since = 0;
    else if (c->bus->elsewhere_since == 0)
        c->bus->elsewhere_since = c->now;
    else if (c->now - c->bus->elsewhere_since >= OWN_ADDRESS_MS)
        take_own_address(c, other);
}

static msec_t handshake_limit(const struct cluster *c)
{
    return c->config.node_timeout_ms > HANDSHAKE_MIN_MS ? c->config.node_timeout_ms : HANDSHAKE_MIN_MS;
}

/*
 * Returns whether the handshake of a MEET command may go on after the node timeout. Nobody repeats that command, and redis-cli waits for
 * its result forever, so the handshake must survive a stall of either node. It goes on for up to STALLED_MEET_MS if this node has stalled,
 * or if the peer accepts connections. A connection that has stayed silent for a node timeout is replaced, because it may be dead.
 */
static bool prolong_meet(struct cluster *c, struct node *n)
{
    if (c->now - n->created > STALLED_MEET_MS)
        return false;
    if (n->meet_sent == 0 || n->out == NULL)
        return node_is(n, NODE_MEET) && c->stood_still;
    if (c->now - n->out->created <= handshake_limit(c) || c->stood_still)
        return true;
    if (!n->out->connected)
        return false;
    link_close(c, n->out);
    node_set_flags(c, n, NODE_MEET, 0);
    return true;
}

bool handshake_expire(struct cluster *c, struct node *n)
{
    if (!node_is(n, NODE_HANDSHAKE) || c->now - n->created <= handshake_limit(c) || prolong_meet(c, n))
        return false;
    handshake_remove_node(c, n);
    return true;
}

/* ---- A MEET that only one side has completed ---- */

/* A handshake sends one message on its link. A second one comes only from a node that has completed its handshake. */
void handshake_on_inbound(struct cluster *c, struct link *l, struct node *sender)
{
    if (++l->messages > 1 && sender != NULL && sender->meet_sent != 0) {
        sender->meet_sent = 0;
        cluster_changed(c);
    }
}

void handshake_repeat_meet(struct cluster *c, struct node *n)
{
    if (n->meet_sent == 0 || c->now - n->meet_sent <= handshake_limit(c))
        return;
    if (n->out == NULL || n->out->pongs == 0) /* until it answers, the address may belong to a node of another cluster */
        return;
    action_log(c, LOG_NOTICE, "Node %.40s (%s:%u) has not completed its handshake with this node. Sending MEET again", n->id, n->ip,
               n->port);
    n->meet_sent = c->now;
    message_repeat_meet(c, n->out);
}

void handshake_print_meets(const struct cluster *c, struct buf *out)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (c->nodes[i]->meet_sent != 0 && !node_is(c->nodes[i], NODE_HANDSHAKE))
            buf_append_format(out, " " MEET_VARIABLE "%.40s 1", c->nodes[i]->id);
}

void handshake_load_meet(struct cluster *c, struct slice name)
{
    const size_t prefix = strlen(MEET_VARIABLE);
    char id[CLUSTER_ID_SIZE + 1] = "";
    struct node *n;

    if (name.size != prefix + CLUSTER_ID_SIZE || memcmp(name.data, MEET_VARIABLE, prefix) != 0)
        return;
    memcpy(id, name.data + prefix, CLUSTER_ID_SIZE);
    if (codec_id_valid(id) && (n = node_find(c, id)) != NULL)
        n->meet_sent = LONG_AGO;
}

/* ---- A replica and its master ---- */

static bool answers(const struct node *n)
{
    return n != NULL && link_peer_answers(n);
}

/* A node answers the PINGs of a stranger too, but connects only to nodes that it knows. */
void handshake_watch_master(struct cluster *c)
{
    const struct node *master = c->myself->master;
    struct master_contact *k = &c->bus->contact;
    bool is_unknown = false;

    if (!answers(master) || master->in != NULL)
        k->one_way_since = 0;
    else if (k->one_way_since == 0)
        k->one_way_since = c->now;
    else
        is_unknown = c->now - k->one_way_since > (master->meet_sent != 0 ? HANDSHAKE_MIN_MS : handshake_limit(c));
    if (is_unknown == k->is_unknown)
        return;
    k->is_unknown = is_unknown;
    cluster_map_changed(c);
    if (is_unknown)
        action_log(c, LOG_WARNING,
                   "Master %.40s does not know this replica, or cannot reach its bus port. Check the firewall, and %s",
                   master->id, cluster_is_group(c) ? "the master's group-nodes" : "use CLUSTER MEET if this node has been forgotten");
}

/* A link under the master's host name proves nothing about its address, until the master has connected and reported that. */
bool handshake_probe_answered(const struct cluster *c)
{
    const struct node *master = c->myself->master;

    return c->bus->contact.probe != 0 && answers(master) && master->heard_us > c->bus->contact.probe_at &&
           (!master->dialled_name || master->in != NULL);
}

void handshake_probe_master(struct cluster *c, uint64_t probe)
{
    const struct node *master = c->myself->master;
    struct master_contact *k = &c->bus->contact;

    if (probe != k->probe) {
        k->probe = probe;
        k->probe_at = c->now;
    }
    if (probe != 0 && c->now > k->probe_at && answers(master) && master->ping_sent == 0 && master->heard_us <= k->probe_at)
        message_send_ping(c, master->out, CODEC_PING);
}

/* ---- The blacklist ---- */

void handshake_remove_node(struct cluster *c, struct node *n)
{
    port_check_forget(c, n);
    inherit_forget_node(c, n);
    ballot_forget(c, n);
    for (size_t i = 0; i < c->node_count; i++)
        failure_report_remove(c, c->nodes[i], n);
    if (c->failover->manual.replica == n)
        manual_reset(c);
    if (n->out != NULL)
        link_close(c, n->out);
    if (n->in != NULL)
        link_close(c, n->in);
    c->sync->roster.steer_at = 0; /* a witness must be replaced before the next one is forgotten too */
    node_remove(c, n);
}

static void drop_expired(struct cluster *c)
{
    for (size_t i = c->bus->blacklist_count; i-- > 0;)
        if (c->bus->blacklist[i].until <= c->now)
            c->bus->blacklist[i] = c->bus->blacklist[--c->bus->blacklist_count];
}

bool handshake_forgotten(struct cluster *c, const char *id)
{
    drop_expired(c);
    for (size_t i = 0; i < c->bus->blacklist_count; i++)
        if (memcmp(c->bus->blacklist[i].id, id, CLUSTER_ID_SIZE) == 0)
            return true;
    return false;
}

void handshake_forget(struct cluster *c, const char *id, msec_t ttl_ms)
{
    if (handshake_forgotten(c, id) || c->bus->blacklist_count >= BLACKLIST_MAX)
        return;
    c->bus->blacklist = xrealloc(c->bus->blacklist, (c->bus->blacklist_count + 1) * sizeof *c->bus->blacklist);
    memcpy(c->bus->blacklist[c->bus->blacklist_count].id, id, CLUSTER_ID_SIZE);
    c->bus->blacklist[c->bus->blacklist_count].id[CLUSTER_ID_SIZE] = '\0';
    c->bus->blacklist[c->bus->blacklist_count++].until = c->now + ttl_ms;
}

void handshake_unforget(struct cluster *c, const char *id)
{
    for (size_t i = 0; i < c->bus->blacklist_count; i++)
        if (memcmp(c->bus->blacklist[i].id, id, CLUSTER_ID_SIZE) == 0)
            c->bus->blacklist[i].until = c->now;
}

void handshake_forget_none(struct cluster *c)
{
    c->bus->blacklist_count = 0;
}

unsigned handshake_write_forgotten(struct cluster *c, struct buf *b)
{
    drop_expired(c);
    for (size_t i = 0; i < c->bus->blacklist_count; i++) {
        struct codec_forgotten f = {.ttl_s = (uint64_t)((c->bus->blacklist[i].until - c->now) / 1000)};

        memcpy(f.id, c->bus->blacklist[i].id, sizeof f.id);
        codec_write_extension_forgotten(b, &f);
    }
    return (unsigned)c->bus->blacklist_count;
}
