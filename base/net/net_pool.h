/*
 * net_pool.h - calls many servers side by side, and keeps the connections for later calls. One thread uses a pool at a time.
 */
#ifndef CAIRN_BASE_NET_NET_POOL_H
#define CAIRN_BASE_NET_NET_POOL_H

#include "base/net/net_call.h"
#include "base/net/net_client.h"

enum { NET_POOL_THREADS_MAX = 256, NET_POOL_IDLE_MAX = 256, NET_POOL_REPLY_BYTES_MAX = 512 << 20 };

/* The strings are borrowed for the life of the pool. The callbacks run on several threads at once. */
struct net_pool_options {
    const char *user, *password; /* without a password the pool does not log in; `user` may be NULL */
    msec_t timeout_ms;           /* for calls that have none of their own */
    const char *tls_hint;        /* optional advice for a connection that ends before its first reply */

    /* Connects `c` and starts TLS if that is wanted. The text of an error does not name the address. */
    enum err (*dial)(void *context, struct net_client *c, const struct net_endpoint *to, msec_t timeout_ms);
    /* Optional, as in struct net_client: an error cancels the calls that wait. */
    enum err (*may_wait)(void *context);
    void *context;
};

struct net_pool *net_pool_new(const struct net_pool_options *options);
void net_pool_free(struct net_pool *p);

/* Returns when every call has its replies or its error. */
void net_pool_call(struct net_pool *p, struct net_call *calls, size_t count);

#endif
