/*
 * fence.c - sockets are shut down here, and their workers close them when they notice that.
 *
 * A worker marks a client under the registry's lock before it closes the socket, so a number that has been reused is never shut down.
 */
#include "server/client/fence.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/client/client_priv.h"

enum { REFUSALS_MAX = 1024 }; /* for each listener in one call */

void client_forget_socket(struct client *client)
{
    pthread_mutex_lock(&client->registry->lock);
    client->is_disconnected = true;
    pthread_mutex_unlock(&client->registry->lock);
}

int client_duplicate_socket(struct client *client)
{
    int fd;

    pthread_mutex_lock(&client->registry->lock);
    fd = client->is_disconnected ? -1 : fcntl(client->fd, F_DUPFD_CLOEXEC, 0);
    pthread_mutex_unlock(&client->registry->lock);
    return fd;
}

void client_disconnect(struct client *client)
{
    client->is_disconnected = true;
    (void)shutdown(client->fd, SHUT_RDWR);
    client_close(client);
}

/* These connections have been accepted, but their worker has not seen them yet. */
static void disconnect_inbox(struct worker_shared *w)
{
    pthread_mutex_lock(&w->inbox_lock);
    for (const struct message *m = w->inbox; m != NULL; m = m->next)
        if (m->kind == MESSAGE_SOCKET)
            (void)shutdown(m->fd, SHUT_RDWR);
    pthread_mutex_unlock(&w->inbox_lock);
}

/* Under the registry's lock. */
static void disconnect_all(struct clients *c)
{
    for (struct client *client = c->first; client != NULL; client = client->next)
        if (client->worker != NULL && !client->is_disconnected && (LOAD(client->kind) & (CLIENT_NORMAL | CLIENT_PUBSUB)) != 0)
            client_disconnect(client);
    for (size_t i = 0; i < c->worker_count; i++)
        disconnect_inbox(c->workers[i]);
}

/* Under the registry's lock. The main thread may hang too, and the kernel completes connections without it. */
static void refuse_backlog(struct clients *c)
{
    const int *listeners = (const void *)c->listeners.data;

    for (size_t i = 0; i < c->listeners.size / sizeof *listeners; i++)
        for (int count = 0, fd; count < REFUSALS_MAX && (fd = accept4(listeners[i], NULL, NULL, SOCK_CLOEXEC)) >= 0; count++) {
            close(fd);
            atomic_fetch_add(&c->rejected, 1);
        }
}

void clients_fence(struct clients *c, enum fence_owner owner, bool on)
{
    if (!on && !clients_are_fenced(c))
        return;
    pthread_mutex_lock(&c->lock);
    atomic_store(&c->fenced, (atomic_load(&c->fenced) & ~(unsigned)owner) | (on ? owner : 0));
    if (clients_are_fenced(c)) {
        disconnect_all(c);
        refuse_backlog(c);
    }
    pthread_mutex_unlock(&c->lock);
}

bool clients_are_fenced(const struct clients *c)
{
    return atomic_load(&c->fenced) != 0;
}

void clients_add_listener(struct clients *c, int fd)
{
    pthread_mutex_lock(&c->lock);
    buf_append(&c->listeners, &fd, sizeof fd);
    pthread_mutex_unlock(&c->lock);
}

void clients_remove_listener(struct clients *c, int fd)
{
    int *listeners;

    pthread_mutex_lock(&c->lock);
    listeners = (void *)c->listeners.data;
    for (size_t i = 0; i < c->listeners.size / sizeof fd; i++)
        if (listeners[i] == fd) {
            c->listeners.size -= sizeof fd;
            listeners[i] = listeners[c->listeners.size / sizeof fd];
        }
    pthread_mutex_unlock(&c->lock);
}
