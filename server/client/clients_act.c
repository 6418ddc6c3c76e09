/*
 * clients_act.c - what other threads do with connections: push, close, kill, evict, end a wait, hold writes.
 *
 * Nothing is done to a connection here: its worker is told, by its inbox.
 */
#include <poll.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/log.h"
#include "server/client/client_priv.h"
#include "server/client/clients.h"

enum { STOP_HOLD_MS = 7 * 24 * 3600 * 1000 };

/* ---- One ---- */

void client_push(struct client *c, struct slice bytes)
{
    struct message *m;

    if (bytes.size == 0 || !client_is_open(c))
        return;
    m = message_new(MESSAGE_PUSH, c);
    m->bytes.numerous = true;
    buf_append_slice(&m->bytes, bytes);
    atomic_fetch_add_explicit(&c->inbox_bytes, bytes.size, memory_order_relaxed);
    worker_post(c->worker, m);
}

size_t client_worker(const struct client *c)
{
    return c->worker->index;
}

/* Under the registry's lock: the socket of a link is open while it is listed. */
static void close_soon(struct client *c)
{
    if (c->worker != NULL)
        worker_post(c->worker, message_new(MESSAGE_CLOSE, c));
    else
        shutdown(c->fd, SHUT_RDWR);
}

void client_close(struct client *c)
{
    client_set_flag(c, CLIENT_FLAG_CLOSING, true);
    if (atomic_load(&c->open))
        worker_post(c->worker, message_new(MESSAGE_CLOSE, c));
}

bool client_has_left(const struct client *c)
{
    struct pollfd socket = {.fd = c->fd, .events = POLLRDHUP};
    bool hung_up = poll(&socket, 1, 0) > 0;

    /* Asked last: a socket that was closed before the look, whose number another one may have by now, has the flag. */
    return hung_up || (LOAD(c->flags) & CLIENT_FLAG_CLOSING) != 0;
}

/* Under the registry's lock. False: it is being closed already. */
static bool kill_one(struct client *c)
{
    if ((LOAD(c->flags) & CLIENT_FLAG_CLOSING) != 0)
        return false;
    client_set_flag(c, CLIENT_FLAG_CLOSING, true);
    close_soon(c);
    return true;
}

size_t clients_kill(struct clients *c, const uint64_t *ids, size_t count)
{
    size_t killed = 0, i = 0;

    pthread_mutex_lock(&c->lock);
    for (struct client *client = c->first; client != NULL && i < count; client = client->next) {
        while (i < count && ids[i] < client->id)
            i++;
        killed += i < count && ids[i] == client->id && kill_one(client);
    }
    pthread_mutex_unlock(&c->lock);
    return killed;
}

size_t clients_kill_user(struct clients *c, const char *user, unsigned flags, uint64_t not_id)
{
    size_t killed = 0;

    pthread_mutex_lock(&c->lock);
    for (struct client *client = c->first; client != NULL; client = client->next) {
        const char *has = client->texts[CLIENT_USER] != NULL ? client->texts[CLIENT_USER] : "default";

        killed += client->id != not_id && strcmp(user, has) == 0 && (flags == 0 || (LOAD(client->flags) & flags) != 0) && kill_one(client);
    }
    pthread_mutex_unlock(&c->lock);
    return killed;
}

static bool evictable(const struct client *c)
{
    return (LOAD(c->flags) & (CLIENT_FLAG_NO_EVICT | CLIENT_FLAG_CLOSING)) == 0 &&
           (LOAD(c->kind) & (CLIENT_NORMAL | CLIENT_PUBSUB)) != 0;
}

size_t clients_evict(struct clients *c)
{
    uint64_t total = 0, limit;
    size_t closed = 0;

    pthread_mutex_lock(&c->lock);
    limit = c->limits.memory_bytes_max;
    for (const struct client *client = c->first; limit != 0 && client != NULL; client = client->next)
        total += evictable(client) ? client_memory(client) : 0;
    while (limit != 0 && total > limit) {
        struct client *largest = NULL;

        for (struct client *client = c->first; client != NULL; client = client->next)
            if (evictable(client) && (largest == NULL || client_memory(client) > client_memory(largest)))
                largest = client;
        if (largest == NULL)
            break;
        total -= client_memory(largest) < total ? client_memory(largest) : total;
        log_event(LOG_NOTICE, "client evicted: id=%llu addr=%s bytes=%llu", (unsigned long long)largest->id,
                  client_address(largest), (unsigned long long)client_memory(largest));
        client_set_flag(largest, CLIENT_FLAG_CLOSING, true);
        worker_post(largest->worker, message_new(MESSAGE_CLOSE, largest));
        atomic_fetch_add(&c->evicted, 1);
        closed++;
    }
    pthread_mutex_unlock(&c->lock);
    return closed;
}

bool clients_unblock(struct clients *c, uint64_t id, bool with_error)
{
    struct client *client = clients_find(c, id);
    bool blocked = false;

    if (client != NULL && (LOAD(client->flags) & CLIENT_FLAG_BLOCKED) != 0)
        blocked = (atomic_fetch_or(&client->flags, CLIENT_FLAG_UNBLOCKED) & CLIENT_FLAG_UNBLOCKED) == 0;
    if (blocked) {
        struct message *m = message_new(MESSAGE_UNBLOCK, client);

        m->number = with_error ? WAITING_ERROR : WAITING_TIMEOUT;
        worker_post(client->worker, m);
    }
    client_unref(client);
    return blocked;
}

bool client_was_unblocked(const struct client *c)
{
    return (LOAD(c->flags) & CLIENT_FLAG_UNBLOCKED) != 0;
}

void client_look(struct client *c)
{
    struct message *m = message_new(MESSAGE_UNBLOCK, c);

    m->number = WAITING_LOOK;
    worker_post(c->worker, m);
}

void clients_look_all(struct clients *c)
{
    pthread_mutex_lock(&c->lock);
    for (struct client *client = c->first; client != NULL; client = client->next)
        if ((LOAD(client->flags) & CLIENT_FLAG_BLOCKED) != 0)
            client_look(client);
    pthread_mutex_unlock(&c->lock);
}

void clients_unblock_all(struct clients *c)
{
    pthread_mutex_lock(&c->lock);
    for (struct client *client = c->first; client != NULL; client = client->next)
        if ((LOAD(client->flags) & CLIENT_FLAG_BLOCKED) != 0) {
            struct message *m = message_new(MESSAGE_UNBLOCK, client);

            m->number = WAITING_DEMOTED;
            worker_post(client->worker, m);
        }
    pthread_mutex_unlock(&c->lock);
}

/* ---- Pausing ---- */

/* Under lock. */
static msec_t pause_write_set(struct clients *c)
{
    msec_t until_ms = c->asked_write_until > c->hold_write_until ? c->asked_write_until : c->hold_write_until;

    for (size_t i = 0; i < CLIENTS_BACKUP_HOLDS_MAX; i++)
        if (c->backup_holds[i].until_ms > until_ms)
            until_ms = c->backup_holds[i].until_ms;
    if (c->stop_holds_writes)
        until_ms = clock_steady_ms() + STOP_HOLD_MS;
    STORE(c->pause_write_until, until_ms);
    return until_ms;
}

msec_t clients_pause(struct clients *c, enum client_pause what, msec_t until_ms)
{
    pthread_mutex_lock(&c->lock);
    if (what == CLIENT_PAUSE_ALL && LOAD(c->pause_all_until) < until_ms)
        STORE(c->pause_all_until, until_ms);
    if (c->asked_write_until < until_ms)
        c->asked_write_until = until_ms;
    until_ms = pause_write_set(c);
    pthread_mutex_unlock(&c->lock);
    return until_ms;
}

msec_t clients_unpause(struct clients *c)
{
    msec_t until_ms;

    pthread_mutex_lock(&c->lock);
    STORE(c->pause_all_until, 0);
    c->asked_write_until = 0;
    until_ms = pause_write_set(c);
    pthread_mutex_unlock(&c->lock);
    clients_retry_held(c);
    return until_ms;
}

msec_t clients_hold_writes(struct clients *c, msec_t until_ms)
{
    bool ends = until_ms == 0;

    pthread_mutex_lock(&c->lock);
    if (ends || c->hold_write_until < until_ms)
        c->hold_write_until = until_ms;
    until_ms = pause_write_set(c);
    pthread_mutex_unlock(&c->lock);
    if (ends)
        clients_retry_held(c);
    return until_ms;
}

msec_t clients_hold_for_stop(struct clients *c, bool on)
{
    msec_t until_ms;

    pthread_mutex_lock(&c->lock);
    c->stop_holds_writes = on;
    until_ms = pause_write_set(c);
    pthread_mutex_unlock(&c->lock);
    if (!on)
        clients_retry_held(c);
    return until_ms;
}

bool clients_hold_for_backup(struct clients *c, uint64_t client, msec_t until_ms, msec_t *out)
{
    msec_t now_ms = clock_steady_ms();
    struct backup_hold *place = NULL;

    pthread_mutex_lock(&c->lock);
    for (struct backup_hold *h = c->backup_holds; h < c->backup_holds + CLIENTS_BACKUP_HOLDS_MAX; h++)
        if (h->client == client || h->until_ms <= now_ms) {
            h->until_ms = 0;
            place = h;
        }
    if (place != NULL)
        *place = (struct backup_hold){.client = client, .until_ms = until_ms};
    *out = pause_write_set(c);
    pthread_mutex_unlock(&c->lock);
    if (until_ms == 0)
        clients_retry_held(c);
    return place != NULL || until_ms == 0;
}

void clients_retry_held(struct clients *c)
{
    pthread_mutex_lock(&c->lock);
    for (size_t i = 0; i < c->worker_count; i++)
        worker_post(c->workers[i], message_new(MESSAGE_UNPAUSE, NULL));
    pthread_mutex_unlock(&c->lock);
}

enum client_pause clients_paused(struct clients *c)
{
    msec_t until = LOAD(c->pause_write_until), now_ms;

    if (__builtin_expect(until == 0, 1) || until <= (now_ms = clock_steady_ms()))
        return CLIENT_PAUSE_NONE;
    return LOAD(c->pause_all_until) > now_ms ? CLIENT_PAUSE_ALL : CLIENT_PAUSE_WRITE;
}
