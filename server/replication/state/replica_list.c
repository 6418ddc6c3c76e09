/*
 * replica_list.c - what more than one layer needs of the list of replicas.
 */
#include "server/replication/state/replica_list.h"

#include <stdio.h>
#include <string.h>

#include "server/client/clients.h"
#include "server/replication/state/repl_state.h"

void replica_address(const struct replica *p, char ip[REPL_IP_MAX], int *port)
{
    const char *address = client_address(p->client), *colon = strrchr(address, ':');
    size_t n = colon != NULL ? (size_t)(colon - address) : 0;

    *port = p->port;
    if (p->ip[0] != '\0') {
        snprintf(ip, REPL_IP_MAX, "%s", p->ip);
        return;
    }
    if (n >= 2 && address[0] == '[') { /* [v6]:port */
        address++;
        n -= 2;
    }
    snprintf(ip, REPL_IP_MAX, "%.*s", (int)n, address);
}

void repl_drop_replicas(struct repl *r)
{
    pthread_mutex_lock(&r->list.lock);
    for (struct replica *p = r->list.replicas; p != NULL; p = p->next)
        if (!p->gone)
            client_close(p->client);
    pthread_mutex_unlock(&r->list.lock);
}

size_t repl_replica_count(struct repl *r)
{
    size_t count = 0;

    pthread_mutex_lock(&r->list.lock);
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next)
        count += !p->gone;
    pthread_mutex_unlock(&r->list.lock);
    return count;
}
