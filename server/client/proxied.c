/*
 * proxied.c - see proxied.h. client_gone takes such a client off the count.
 */
#include "server/client/proxied.h"

#include "base/alloc.h"
#include "base/clamp.h"
#include "server/client/client_priv.h"
#include "server/client/peer.h"

enum { KEEPALIVE_MAX_S = 300 };

void client_set_proxied(struct client *c)
{
    client_set_flag(c, CLIENT_FLAG_PROXY, true);
    atomic_fetch_add(&c->registry->proxied, 1);
}

/* The keepalive probes find what the group does not notice, such as a machine that is reset and returns within the node timeout. */
void client_set_forwarded(struct client *c, const struct client_forwarding *forwarding)
{
    const int64_t usual_s = clients_limits(c->registry).keepalive_s;
    const int64_t keepalive_s = (int64_t)clamp_u64((uint64_t)forwarding->node_timeout_ms / 1000, 1, KEEPALIVE_MAX_S);

    client_set_proxied(c);
    atomic_store(&c->origin, xstrdup(forwarding->address));
    pthread_mutex_lock(&c->registry->lock);
    c->forwarder = forwarding->node_id[0] != '\0' ? xstrdup(forwarding->node_id) : NULL;
    pthread_mutex_unlock(&c->registry->lock);
    if (usual_s == 0 || keepalive_s < usual_s)
        peer_options(c->fd, keepalive_s);
}

bool client_is_proxied(const struct client *c)
{
    return (LOAD(c->flags) & CLIENT_FLAG_PROXY) != 0;
}

uint64_t clients_proxied(struct clients *c)
{
    return atomic_load(&c->proxied);
}

void clients_close_proxied(struct clients *c)
{
    if (clients_proxied(c) == 0)
        return;
    pthread_mutex_lock(&c->lock);
    for (struct client *client = c->first; client != NULL; client = client->next)
        if ((LOAD(client->flags) & (CLIENT_FLAG_PROXY | CLIENT_FLAG_CLOSING)) == CLIENT_FLAG_PROXY)
            client_close(client);
    pthread_mutex_unlock(&c->lock);
}

uint64_t clients_close_forwarded(struct clients *c, const char *node_id)
{
    uint64_t count = 0;

    pthread_mutex_lock(&c->lock);
    for (struct client *client = c->first; client != NULL; client = client->next)
        if (client->forwarder != NULL && strcmp(client->forwarder, node_id) == 0 && (LOAD(client->flags) & CLIENT_FLAG_CLOSING) == 0) {
            client_close(client);
            count++;
        }
    pthread_mutex_unlock(&c->lock);
    return count;
}

void clients_count_forwarded(struct clients *c, int change)
{
    atomic_fetch_add(&c->forwarded, (size_t)change);
}
