/*
 * connections.c - see connections.h. Shutting a socket down wakes the connection's thread, which then ends it in the usual way.
 */
#include "server/http/connections.h"

#include "base/alloc.h"
#include "base/clock.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/socket.h>

enum {
    FIRST_REQUEST_MS = 100, /* a new connection has this long before another one takes its place */
    CLOSING_USUAL_MAX = 4,
};

enum state { STATE_NEW, STATE_WAITING, STATE_PAGE, STATE_HEALTH_CHECK, STATE_CLOSING };

struct http_connection {
    struct http_connection *next;
    int socket;
    enum state state;
    msec_t since_ms; /* of its start, or of the end of its last page */
};

struct http_connections {
    pthread_mutex_t lock;          /* guards the rest, and the connections; a leaf */
    struct http_connection *first; /* the newest */
    int count;
};

struct http_connections *http_connections_new(void)
{
    struct http_connections *all = xcalloc(1, sizeof *all);

    pthread_mutex_init(&all->lock, NULL);
    return all;
}

void http_connections_free(struct http_connections *all)
{
    if (all == NULL)
        return;
    pthread_mutex_destroy(&all->lock);
    free(all);
}

static int count_in(const struct http_connections *all, enum state state)
{
    int count = 0;

    for (const struct http_connection *c = all->first; c != NULL; c = c->next)
        count += c->state == state;
    return count;
}

static struct http_connection *longest_waiting(const struct http_connections *all)
{
    struct http_connection *found = NULL;

    for (struct http_connection *c = all->first; c != NULL; c = c->next)
        if ((c->state == STATE_NEW || c->state == STATE_WAITING) && (found == NULL || c->since_ms <= found->since_ms))
            found = c;
    return found;
}

/* Under the lock, which it releases while it sleeps. */
static void make_room(struct http_connections *all)
{
    struct http_connection *c;

    while (all->count - count_in(all, STATE_CLOSING) >= HTTP_CONNECTIONS_MAX && (c = longest_waiting(all)) != NULL) {
        if (c->state == STATE_NEW && clock_steady_ms() - c->since_ms < FIRST_REQUEST_MS) {
            pthread_mutex_unlock(&all->lock);
            clock_nap_ms(1);
            pthread_mutex_lock(&all->lock);
            continue;
        }
        c->state = STATE_CLOSING;
        (void)shutdown(c->socket, SHUT_RDWR);
    }
}

struct http_connection *http_connections_add(struct http_connections *all, int socket)
{
    struct http_connection *c = xmalloc(sizeof *c);
    msec_t excess;

    pthread_mutex_lock(&all->lock);
    make_room(all);
    *c = (struct http_connection){.next = all->first, .socket = socket, .state = STATE_NEW, .since_ms = clock_steady_ms()};
    all->first = c;
    all->count++;
    excess = count_in(all, STATE_CLOSING) - CLOSING_USUAL_MAX;
    pthread_mutex_unlock(&all->lock);
    /* The threads of closed connections need time to end. This thread cannot wait for that, because it is the one that removes them. */
    if (excess > 0)
        clock_nap_ms(excess * excess);
    return c;
}

void http_connections_remove(struct http_connections *all, struct http_connection *take_connection)
{
    struct http_connection **link = &all->first;

    pthread_mutex_lock(&all->lock);
    while (*link != take_connection)
        link = &(*link)->next;
    *link = take_connection->next;
    all->count--;
    pthread_mutex_unlock(&all->lock);
    free(take_connection);
}

bool http_connections_begin_page(struct http_connections *all, struct http_connection *c, bool is_health_check)
{
    bool may_run;

    pthread_mutex_lock(&all->lock);
    may_run = c->state != STATE_CLOSING && (is_health_check || count_in(all, STATE_PAGE) < HTTP_PAGES_MAX);
    if (may_run)
        c->state = is_health_check ? STATE_HEALTH_CHECK : STATE_PAGE;
    pthread_mutex_unlock(&all->lock);
    return may_run;
}

void http_connections_end_page(struct http_connections *all, struct http_connection *c)
{
    pthread_mutex_lock(&all->lock);
    c->state = STATE_WAITING;
    c->since_ms = clock_steady_ms();
    pthread_mutex_unlock(&all->lock);
}
