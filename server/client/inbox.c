/*
 * inbox.c - messages from any thread to the worker that serves a connection.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "server/client/client_priv.h"

struct message *message_new(enum message_kind kind, struct client *client)
{
    struct message *m = xcalloc(1, sizeof *m);

    m->kind = kind;
    m->fd = -1;
    m->client = client != NULL ? client_ref(client) : NULL;
    return m;
}

void worker_post(struct worker_shared *w, struct message *m)
{
    bool first;

    m->next = NULL;
    pthread_mutex_lock(&w->inbox_lock);
    first = w->inbox == NULL;
    *w->inbox_tail = m;
    w->inbox_tail = &m->next;
    pthread_mutex_unlock(&w->inbox_lock);
    if (first)
        uv_async_send(&w->wake);
}

struct message *worker_take_all(struct worker_shared *w)
{
    struct message *m;

    pthread_mutex_lock(&w->inbox_lock);
    m = w->inbox;
    w->inbox = NULL;
    w->inbox_tail = &w->inbox;
    pthread_mutex_unlock(&w->inbox_lock);
    return m;
}
