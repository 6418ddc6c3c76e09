/*
 * upstream.c - a forwarded connection uses the settings of replication: tls-replication, bind-source-addr, masteruser and masterauth.
 */
#include "server/proxy/upstream.h"

#include "base/clock.h"
#include "base/net/net_client.h"
#include "base/words.h"
#include "server/client/clients.h"
#include "server/client/peer.h"
#include "server/cluster/resolver.h"
#include "server/conf/config.h"
#include "server/net/login.h"
#include "server/net/tls.h"
#include "server/net/tls_settings.h"
#include "server/node/node.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

void proxy_route_from(const struct group_view *view, struct proxy_route *out)
{
    const struct group_view_node *master = group_view_serving_master(view);

    memset(out, 0, sizeof *out);
    out->node_timeout_ms = view->node_timeout_ms;
    if (!view->ports_open) {
        out->way = PROXY_CLOSED;
    } else if (master == NULL) {
        out->way = PROXY_WAIT;
    } else if (view->master == view->myself) {
        out->way = PROXY_SERVE;
    } else {
        out->way = PROXY_FORWARD;
        out->term = view->term;
        memcpy(out->group_id, view->id, sizeof out->group_id);
        memcpy(out->master_id, master->id, sizeof out->master_id);
        memcpy(out->host, master->host, sizeof out->host);
        if (view->myself != GROUP_VIEW_NOBODY)
            memcpy(out->own_id, view->nodes[view->myself].id, sizeof out->own_id);
        out->port = master->port;
        out->tls_port = master->tls_port;
    }
}

void upstream_init(struct upstream *u, struct node *n)
{
    *u = (struct upstream){.node = n, .resolver = resolver_new()};
}

void upstream_fini(struct upstream *u)
{
    resolver_free(u->resolver);
}

void upstream_forget_address(struct upstream *u)
{
    u->address.ss_family = AF_UNSPEC;
    u->address_number++;
    u->asked_ms = 0;
}

static enum err find_address(struct upstream *u, uint16_t port, union address *out)
{
    if (u->address.ss_family == AF_UNSPEC) {
        msec_t now_ms = clock_steady_ms();
        enum err e;

        if (u->asked_ms == 0)
            u->asked_ms = now_ms;
        e = resolver_ask(u->resolver, &(struct resolver_question){.name = u->route.host, .waited_ms = now_ms - u->asked_ms}, &u->address);
        if (e != OK)
            return e == ERR_AGAIN ? e : err_set(e, "the host has no address");
    }
    memcpy(out, &u->address, sizeof *out);
    *(out->any.sa_family == AF_INET ? &out->v4.sin_port : &out->v6.sin6_port) = htons(port);
    return OK;
}

static enum err begin_tcp(struct config *config, const union address *to, struct pump_end *master)
{
    struct net_client net = {.fd = -1};
    struct buf source = {0};
    enum err e = net_client_begin(&net, &to->any, config_string(config, "bind-source-addr", &source));

    buf_free(&source);
    master->fd = net.fd;
    return e != OK && net.failure == NET_SOURCE ? err_context(e, "bind-source-addr") : e;
}

/* The certificates of the ports are in memory, so this works while the disk hangs. */
static enum err begin_tls(struct node *n, struct pump_end *master)
{
    struct tls_context *context = tls_settings_of_ports(node_tls(n));

    if (context == NULL)
        return err_set(ERR_INVALID, "forwarding with tls-replication needs a tls-port on this node");
    master->tls = tls_new_client(tls_context_outgoing(context), master->fd, NULL);
    tls_context_free(context);
    return master->tls != NULL ? OK : err_set(ERR_NO_MEMORY, "out of memory");
}

enum err upstream_connect(struct upstream *u, struct pump *p)
{
    struct client_limits limits = clients_limits(node_clients(u->node));
    bool encrypts = p->client.tls != NULL || config_bool(node_config(u->node), "tls-replication");
    uint16_t port = encrypts ? u->route.tls_port : u->route.port;
    union address to = {.v6 = {0}};

    if (port == 0)
        return err_set(ERR_INVALID, "the master has no %s", encrypts ? "tls-port" : "port");
    TRY(find_address(u, port, &to));
    TRY(begin_tcp(node_config(u->node), &to, &p->master));
    if (limits.files_last != 0 && (uint64_t)p->master.fd >= limits.files_last)
        return ERR_BUSY;
    peer_options(p->master.fd, limits.keepalive_s);
    return encrypts ? begin_tls(u->node, &p->master) : OK;
}

bool upstream_introduce(const struct upstream *u, int client_fd, struct buf *requests)
{
    bool logs_in = login_request(node_config(u->node), requests);
    char term[24], address[64], local_address[64];

    snprintf(term, sizeof term, "%" PRIu64, u->route.term);
    peer_addresses(client_fd, address, local_address);
    if (u->omits_own_id || u->route.own_id[0] == '\0')
        WORDS_STR(requests, "PROXY", "CLIENT", term, address, u->route.group_id);
    else
        WORDS_STR(requests, "PROXY", "CLIENT", term, address, u->route.group_id, u->route.own_id);
    return logs_in;
}
