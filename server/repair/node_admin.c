/*
 * node_admin.c - a pool of connections with the node's own network settings.
 */
#include "server/repair/node_admin.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/net/net_pool.h"
#include "server/conf/config.h"
#include "server/net/loop.h"
#include "server/net/remote.h"
#include "server/node/node.h"
#include "server/repair/lookup.h"

#include <stdio.h>

enum { WAIT_STEP_MS = 50 };

struct connections {
    struct node_admin shared; /* must be first */
    struct node *node;
    struct workers *workers;
    const atomic_bool *cancelled;
    struct buf user, password;
    struct net_pool *pool;
};

static enum err may_wait(void *context)
{
    const struct connections *c = context;

    return c->cancelled != NULL && atomic_load(c->cancelled) ? err_set(ERR_CLOSED, "the call was cancelled") : OK;
}

static enum err connect_to(void *context, struct net_client *client, const struct net_endpoint *to, msec_t timeout_ms)
{
    const struct connections *c = context;
    const struct net_endpoint *addresses = NULL;
    struct lookup *lookup;
    size_t count = 0;
    char port[8];
    enum err e;

    if (net_endpoint_equal(to, &c->shared.self))
        return workers_connect(c->workers, &client->fd);
    snprintf(port, sizeof port, "%u", to->port);
    lookup = lookup_new(to);
    e = lookup_wait(lookup, clock_steady_ms() + timeout_ms, c->cancelled, &addresses, &count);
    for (size_t i = 0; i < count; i++) {
        const struct remote_place place = {.host = slice_str(addresses[i].host), .port = port, .tls = c->shared.admin.tls};

        e = remote_connect(c->node, &place, timeout_ms, client);
        if (e == OK || e == ERR_CLOSED)
            break;
    }
    lookup_free(lookup);
    if (e == ERR_CLOSED)
        client->failure = NET_CANCELLED;
    return e;
}

static void call(void *context, struct net_call *calls, size_t count)
{
    const struct connections *c = context;

    net_pool_call(c->pool, calls, count);
}

static msec_t now_ms(void *context)
{
    (void)context;
    return clock_steady_ms();
}

static enum err wait_for(void *context, msec_t duration_ms)
{
    for (; duration_ms > 0; duration_ms -= WAIT_STEP_MS) {
        TRY(may_wait(context));
        clock_nap_ms(duration_ms < WAIT_STEP_MS ? duration_ms : WAIT_STEP_MS);
    }
    return may_wait(context);
}

static const char *copy_text(const char *text, struct buf *to)
{
    buf_append_str(to, text != NULL ? text : "");
    buf_append_byte(to, 0);
    return (const char *)to->data;
}

struct node_admin *node_admin_open(struct node *n, const struct node_admin_options *o)
{
    struct connections *c = xcalloc(1, sizeof *c);
    struct config *config = node_config(n);
    const bool tls = config_bool(config, "tls-replication") || config_int(config, "port") == 0;
    const struct net_pool_options pool = {
        .user = o->password != NULL ? copy_text(o->user, &c->user) : config_string(config, "masteruser", &c->user),
        .password = o->password != NULL ? copy_text(o->password, &c->password) : config_string(config, "masterauth", &c->password),
        .timeout_ms = o->timeout_ms != 0 ? o->timeout_ms : NODE_ADMIN_TIMEOUT_MS,
        .dial = connect_to,
        .may_wait = may_wait,
        .context = c,
    };
    const int64_t port = config_int(config, tls ? "tls-port" : "port");

    c->shared.admin = (struct admin){.call = call, .now_ms = now_ms, .wait = wait_for, .context = c, .tls = tls};
    c->shared.self = (struct net_endpoint){.host = "localhost", .port = port != 0 ? (uint16_t)port : 1};
    c->node = n;
    c->workers = o->workers;
    c->cancelled = o->cancelled;
    c->pool = net_pool_new(&pool);
    return &c->shared;
}

void node_admin_close(struct node_admin *a)
{
    struct connections *c = (struct connections *)a;

    if (c == NULL)
        return;
    net_pool_free(c->pool);
    buf_free(&c->user);
    buf_free(&c->password);
    free(c);
}
