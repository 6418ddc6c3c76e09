/*
 * proxied.c - see proxied.h. client_gone takes such a client off the count.
 */
#include "server/client/proxied.h"

#include "base/alloc.h"
#include "server/client/client_priv.h"

void client_set_proxied(struct client *c, const char *address)
{
    client_set_flag(c, CLIENT_FLAG_PROXY, true);
    atomic_fetch_add(&c->registry->proxied, 1);
    if (address != NULL)
        atomic_store(&c->origin, xstrdup(address));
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

void clients_count_forwarded(struct clients *c, int change)
{
    atomic_fetch_add(&c->forwarded, (size_t)change);
}
