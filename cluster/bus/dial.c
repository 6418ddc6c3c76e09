/*
 * dial.c - finding a peer whose address has changed.
 *
 * One link under the peer's name is enough. The PING on it tells the peer where this node is now, and the peer's PING on its own new link
 * tells this node the same (handshake_update_address).
 *
 * (1) The known address is tried first, and again between two attempts by name. A cluster whose addresses stay needs no name service.
 * (2) A name is not tried while it is known to lead to another node: that node would give up a healthy link for the new one.
 * (3) A node with a name keeps its ports when another node turns up at its address, so that it can still be found.
 * (4) In a large cluster a node that refuses connections is not dialled at every tick. When it is back it dials its peers itself.
 */
#include "cluster/bus/dial.h"

#include "cluster/bus/link.h"
#include "cluster/identity/self_check.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"

enum {
    NAME_AFTER_MS = 300,  /* without an answer at the address */
    NAME_PAUSE_MS = 1000, /* between two attempts by name */
    CONNECT_PART = 4,     /* of the node timeout: an attempt that takes longer makes way for the next */
    CONNECT_MIN_MS = 1000,
    REDIAL_PART = 5, /* of the node timeout */
};

static bool is_name(const char *text)
{
    return strchr(text, ':') == NULL && text[strspn(text, "0123456789.")] != '\0';
}

/* NULL if it has none. */
static const char *name_of(const struct node *n)
{
    return is_name(n->ip) ? n->ip : is_name(n->hostname) ? n->hostname : NULL;
}

/* Rule 2. */
static bool name_is_taken(const struct cluster *c, const struct node *n)
{
    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *other = c->nodes[i];
        bool answers = other == c->myself || (other->out != NULL && other->out->pongs > 0);

        if (other != n && answers && other->bus_port == n->bus_port && name_of(other) != NULL && strcmp(name_of(other), name_of(n)) == 0)
            return true;
    }
    return false;
}

static bool name_is_due(const struct cluster *c, const struct node *n, bool has_address)
{
    if (name_of(n) == NULL || c->now < n->name_at)
        return false;
    return !has_address || (name_of(n) != n->ip && !n->dialled_name && n->ping_sent != 0 && c->now - n->ping_sent >= NAME_AFTER_MS);
}

static bool hangs(const struct cluster *c, const struct link *l)
{
    msec_t age = c->now - l->created;

    return !l->connected && age > CONNECT_MIN_MS && age > c->config.node_timeout_ms / CONNECT_PART && !c->stood_still;
}

/* Rule 4. */
static bool is_paused(const struct cluster *c, const struct node *n)
{
    return cluster_is_large(c) && c->now < n->dial_at && n->ping_sent != 0 && c->now - n->ping_sent > NAME_AFTER_MS &&
           n->data_received <= n->dial_at - c->config.node_timeout_ms / REDIAL_PART;
}

void dial_tick(struct cluster *c, struct node *n)
{
    bool has_address;

    if (n->out != NULL && hangs(c, n->out) && (name_of(n) != NULL || cluster_is_group(c)))
        link_close(c, n->out);
    if (n->out != NULL || n->bus_port == 0 || is_paused(c, n) || !self_check_may_dial(c, n))
        return;
    if (cluster_is_group(c)) { /* the listed address is the only one */
        if (!node_is(n, NODE_NOADDR))
            link_connect(c, n, node_host(c, n));
        return;
    }
    n->dial_at = c->now + c->config.node_timeout_ms / REDIAL_PART;
    has_address = !node_is(n, NODE_NOADDR) && n->ip[0] != '\0';
    n->dialled_name = name_is_due(c, n, has_address);
    if (n->dialled_name) {
        n->name_at = c->now + NAME_PAUSE_MS;
        n->dialled_name = !name_is_taken(c, n);
    }
    if (n->dialled_name)
        link_connect(c, n, name_of(n));
    else if (has_address)
        link_connect(c, n, n->ip);
}

void dial_on_stranger(struct cluster *c, struct link *l, const char *stranger)
{
    struct node *n = l->node;

    action_log(c, n->dialled_name ? LOG_VERBOSE : LOG_NOTICE, "Expected node %.40s at %s:%u, but node %.40s answers there", n->id,
               n->dialled_name && name_of(n) != NULL ? name_of(n) : n->ip, n->port, stranger);
    if (!n->dialled_name) {
        node_set_flags(c, n, NODE_NOADDR, 0);
        if (name_of(n) == NULL)
            node_set_address(c, n, "", 0, 0, 0);
        else if (!is_name(n->ip))
            node_set_address(c, n, "", node_base_port(c, n), node_second_port(c, n), n->bus_port);
    }
    if (n->ping_sent == 0) /* the clock goes on: it is noticed if the node does not come back */
        n->ping_sent = c->now;
    link_close(c, l);
}

void dial_on_answer(struct cluster *c, const struct link *l)
{
    struct node *n = l->node;

    if (node_is(n, NODE_NOADDR) && is_name(n->ip))
        node_set_flags(c, n, 0, NODE_NOADDR);
}
