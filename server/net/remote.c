/*
 * remote.c - applies the node's settings to outgoing connections, and keeps the idle ones in a list under a lock.
 */
#include "server/net/remote.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/net/net_line.h"
#include "server/conf/config.h"
#include "server/net/tls.h"
#include "server/net/tls_settings.h"
#include "server/node/node.h"

enum { READ_BYTES = 16 << 10, LINE_BYTES_MAX = 64 << 10 };

struct remotes {
    struct node *node; /* set once */

    pthread_mutex_t lock; /* guards the rest; a leaf */
    struct remote *idle;  /* the last used one first */
    size_t count;
};

static void remote_free(struct remote *c)
{
    net_client_close(&c->net);
    free(c->host);
    buf_free(&c->in);
    free(c);
}

struct remotes *remotes_new(struct node *n)
{
    struct remotes *r = xcalloc(1, sizeof *r);

    r->node = n;
    pthread_mutex_init(&r->lock, NULL);
    return r;
}

static void free_list(struct remote *c)
{
    while (c != NULL) {
        struct remote *next = c->next;

        remote_free(c);
        c = next;
    }
}

void remotes_free(struct remotes *r)
{
    if (r == NULL)
        return;
    free_list(r->idle);
    pthread_mutex_destroy(&r->lock);
    free(r);
}

/* ---- Connecting ---- */

enum err remote_connect(struct node *n, const struct remote_place *place, msec_t timeout_ms, struct net_client *c)
{
    char *host = strndup((const char *)place->host.data, place->host.size);
    struct buf text = {0};
    const struct net_address to = {.host = host, .port = place->port, .source = config_string(node_config(n), "bind-source-addr", &text)};
    struct tls_context *context;
    enum err e;

    check(host != NULL);
    e = net_client_connect(c, &to, timeout_ms);
    buf_free(&text);
    free(host);
    if (e != OK && c->failure == NET_SOURCE)
        return err_context(e, "bind-source-addr");
    if (e != OK || !place->tls)
        return e;
    TRY(tls_settings_load_or_last(node_tls(n), &context));
    e = net_client_start_tls(c, tls_context_outgoing(context), NULL, timeout_ms);
    tls_context_free(context);
    return e;
}

/* ---- The kept ones ---- */

static struct remote *take_kept(struct remotes *r, const struct remote_place *place)
{
    struct remote *found = NULL;

    pthread_mutex_lock(&r->lock);
    for (struct remote **at = &r->idle; *at != NULL; at = &(*at)->next)
        if (slice_equal(slice_str((*at)->host), place->host) && strcmp((*at)->port, place->port) == 0 &&
            ((*at)->net.tls != NULL) == place->tls) {
            found = *at;
            *at = found->next;
            r->count--;
            break;
        }
    pthread_mutex_unlock(&r->lock);
    return found;
}

enum err remote_take(struct remotes *r, const struct remote_place *place, msec_t timeout_ms, bool fresh, struct remote **out)
{
    struct remote *c = fresh ? NULL : take_kept(r, place);
    enum err e;

    if (c == NULL) {
        c = xcalloc(1, sizeof *c);
        *c = (struct remote){.host = strndup((const char *)place->host.data, place->host.size), .net.fd = -1, .db = -1};
        check(c->host != NULL);
        snprintf(c->port, sizeof c->port, "%s", place->port);
        e = remote_connect(r->node, place, timeout_ms, &c->net);
        if (e != OK) {
            remote_free(c);
            return e;
        }
    }
    *out = c;
    return OK;
}

void remote_give(struct remotes *r, struct remote *c, bool sound)
{
    if (!sound || c->in_at < c->in.size) {
        net_client_reset(&c->net); /* the kernel would go on sending, for minutes if the network is broken */
        remote_free(c);
        return;
    }
    buf_clear(&c->in);
    c->in_at = 0;
    c->idle_since_ms = clock_ms(CLOCK_MONOTONIC);
    pthread_mutex_lock(&r->lock);
    if (r->count < REMOTE_KEPT_MAX) {
        c->next = r->idle;
        r->idle = c;
        r->count++;
        c = NULL;
    }
    pthread_mutex_unlock(&r->lock);
    if (c != NULL)
        remote_free(c);
}

void remotes_tick(struct remotes *r)
{
    msec_t before = clock_ms(CLOCK_MONOTONIC) - REMOTE_IDLE_MS;
    struct remote *old = NULL;

    pthread_mutex_lock(&r->lock);
    for (struct remote **at = &r->idle; *at != NULL;) {
        struct remote *c = *at;

        if (c->idle_since_ms >= before) {
            at = &c->next;
            continue;
        }
        *at = c->next;
        c->next = old;
        old = c;
        r->count--;
    }
    pthread_mutex_unlock(&r->lock);
    free_list(old);
}

size_t remotes_kept(struct remotes *r)
{
    size_t count;

    pthread_mutex_lock(&r->lock);
    count = r->count;
    pthread_mutex_unlock(&r->lock);
    return count;
}

/* ---- Bytes ---- */

enum err remote_write(struct remote *c, struct slice bytes, msec_t timeout_ms)
{
    return net_client_write(&c->net, bytes, timeout_ms);
}

enum err remote_more(struct remote *c, msec_t timeout_ms)
{
    return net_client_read(&c->net, &c->in, READ_BYTES, timeout_ms);
}

enum err remote_line(struct remote *c, msec_t timeout_ms, struct slice *line)
{
    while (!net_line_take(&c->in, &c->in_at, line)) {
        if (c->in.size - c->in_at > LINE_BYTES_MAX)
            return err_set(ERR_IO, "a reply line is too long");
        if (c->in_at > 0) {
            buf_consume(&c->in, c->in_at);
            c->in_at = 0;
        }
        TRY(remote_more(c, timeout_ms));
    }
    return OK;
}
