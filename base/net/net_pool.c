/*
 * net_pool.c - each call blocks one thread, so silent servers cost one timeout together and not one each.
 *
 * (1) A connection is kept only if all its replies have been read.
 * (2) The connection of a failed call is reset, so that commands which the kernel has not sent yet cannot arrive later.
 */
#include "base/net/net_pool.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/thread.h"

#include <netdb.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>

enum { READ_BYTES = 64 << 10 };

struct connection {
    struct net_endpoint to;
    struct net_client client;
    struct answer_source source;
    msec_t timeout_ms;
    size_t received_bytes; /* in this call */
    bool has_replied, login_refused;
    const char *tls_hint;
};

struct net_pool {
    struct net_pool_options options;

    pthread_mutex_t lock; /* guards the rest */
    struct connection *idle[NET_POOL_IDLE_MAX];
    size_t idle_count;
};

struct batch {
    struct net_pool *pool;
    struct net_call *calls;
    size_t count;
    atomic_size_t next;
};

/* ---- Connections ---- */

static void connection_free(struct connection *c)
{
    net_client_close(&c->client);
    buf_free(&c->source.in);
    free(c);
}

/* An idle connection is readable only if the server has closed it. */
static struct connection *take_idle(struct net_pool *p, const struct net_endpoint *to)
{
    struct connection *c = NULL;

    pthread_mutex_lock(&p->lock);
    for (size_t i = 0; i < p->idle_count && c == NULL; i++) {
        if (net_endpoint_equal(&p->idle[i]->to, to)) {
            c = p->idle[i];
            p->idle[i] = p->idle[--p->idle_count];
        }
    }
    pthread_mutex_unlock(&p->lock);
    if (c == NULL || poll(&(struct pollfd){.fd = c->client.fd, .events = POLLIN}, 1, 0) == 0)
        return c;
    connection_free(c);
    return NULL;
}

static void keep_idle(struct net_pool *p, struct connection *c)
{
    bool kept = c->source.at == c->source.in.size && !c->login_refused;

    buf_free(&c->source.in);
    c->source.at = 0;
    pthread_mutex_lock(&p->lock);
    kept = kept && p->idle_count < NET_POOL_IDLE_MAX;
    if (kept)
        p->idle[p->idle_count++] = c;
    pthread_mutex_unlock(&p->lock);
    if (!kept)
        connection_free(c);
}

/* A connection that ends before its first reply usually has the wrong TLS settings. */
static enum err explain(const struct connection *c, enum err e)
{
    const char *hint = c->client.tls != NULL ? "does the node require a client certificate?" : "does the node require TLS?";
    char text[NET_CALL_PROBLEM_SIZE];

    if (e == OK || c->client.failure == NET_CANCELLED)
        return e;
    if (c->client.failure == NET_TIMEOUT)
        return err_set(ERR_IO, "timed out");
    snprintf(text, sizeof text, "%s", c->client.failure == NET_TLS && tls_failure() != NULL ? tls_failure() : err_text());
    if (c->has_replied)
        return err_set(ERR_IO, "%s", text);
    return err_set(ERR_IO, "%s (%s)", text, c->tls_hint != NULL ? c->tls_hint : hint);
}

static enum err receive(void *context, struct buf *in)
{
    struct connection *c = context;
    const size_t before = in->size;

    TRY(explain(c, net_client_read(&c->client, in, READ_BYTES, c->timeout_ms)));
    c->received_bytes += in->size - before;
    if (c->received_bytes > NET_POOL_REPLY_BYTES_MAX)
        return err_set(ERR_IO, "the replies are larger than %d MB", NET_POOL_REPLY_BYTES_MAX >> 20);
    return OK;
}

/* ---- One call ---- */

static enum err exchange(struct connection *c, struct net_call *call)
{
    const int64_t began_us = clock_us(CLOCK_MONOTONIC);

    c->received_bytes = 0;
    TRY(explain(c, net_client_write(&c->client, buf_slice(&call->requests), c->timeout_ms)));
    call->replies = (struct answer){.kind = ANSWER_ARRAY, .items = xcalloc(call->count + 1, sizeof(struct answer))};
    for (; call->replies.count < call->count; call->replies.count++) {
        if (answer_read(&c->source, &call->replies.items[call->replies.count]) != OK)
            return ERR_IO;
        if (call->replies.count == 0)
            call->elapsed_us = clock_us(CLOCK_MONOTONIC) - began_us;
        c->has_replied = true;
    }
    return OK;
}

/* A server that needs no password accepts the commands anyway. One that does not know AUTH repeats the password in its error. */
static enum err log_in(const struct net_pool_options *o, struct connection *c)
{
    struct net_call call = {0};
    const struct answer *reply;
    enum err e;

    if (o->user != NULL && o->user[0] != '\0')
        NET_CALL_ADD(&call, "AUTH", o->user, o->password);
    else
        NET_CALL_ADD(&call, "AUTH", o->password);
    e = exchange(c, &call);
    reply = net_call_reply(&call, 0);
    if (reply->kind == ANSWER_ERROR && strstr(answer_text(reply), "unknown command") != NULL)
        e = err_set(ERR_INVALID, "ERR unknown command 'AUTH'");
    else if (reply->kind == ANSWER_ERROR && strstr(answer_text(reply), "without any password configured") == NULL)
        e = err_set(ERR_INVALID, "%s", answer_text(reply));
    net_call_fini(&call);
    return e;
}

static enum err dial(const struct net_pool_options *o, struct connection *c)
{
    c->client = (struct net_client){.fd = -1, .may_wait = o->may_wait, .context = o->context};
    c->source = (struct answer_source){.more = receive, .context = c};
    c->tls_hint = o->tls_hint;
    if (o->dial(o->context, &c->client, &c->to, c->timeout_ms) != OK)
        return ERR_IO;
    return o->password != NULL && o->password[0] != '\0' ? log_in(o, c) : OK;
}

/* The text of the refused login stays if the server does not serve the default user either. */
static enum err try_without_login(struct connection *c)
{
    struct net_call ping = {0};
    enum err e;

    c->login_refused = true;
    NET_CALL_ADD(&ping, "PING");
    e = exchange(c, &ping);
    if (net_call_reply(&ping, 0)->kind == ANSWER_ERROR)
        e = ERR_INVALID;
    net_call_fini(&ping);
    return e;
}

static void note_peer(const struct connection *c, struct net_call *call)
{
    struct sockaddr_storage peer = {0};
    socklen_t size = sizeof peer;

    if (getpeername(c->client.fd, (struct sockaddr *)&peer, &size) != 0 || peer.ss_family == AF_UNIX ||
        getnameinfo((struct sockaddr *)&peer, size, call->ip, sizeof call->ip, NULL, 0, NI_NUMERICHOST) != 0)
        call->ip[0] = '\0';
}

static void run_call(struct net_pool *p, struct net_call *call)
{
    struct connection *idle = take_idle(p, &call->to), *c = idle != NULL ? idle : xcalloc(1, sizeof *c);

    answer_free(&call->replies);
    c->to = call->to;
    c->timeout_ms = call->timeout_ms != 0 ? call->timeout_ms : p->options.timeout_ms;
    call->error = idle != NULL ? OK : dial(&p->options, c);
    if (call->error == ERR_INVALID && call->login_is_optional)
        call->error = try_without_login(c);
    if (call->error == OK)
        call->error = exchange(c, call);
    if (call->error == OK) {
        note_peer(c, call);
        keep_idle(p, c);
        return;
    }
    if (c->client.failure == NET_CANCELLED)
        call->error = err_set(ERR_CLOSED, "the call was cancelled");
    snprintf(call->problem, sizeof call->problem, "%s", err_text());
    answer_free(&call->replies);
    net_client_reset(&c->client);
    connection_free(c);
}

/* ---- The pool ---- */

static void *run_batch(void *context)
{
    struct batch *b = context;

    for (size_t i; (i = atomic_fetch_add(&b->next, 1)) < b->count;)
        run_call(b->pool, &b->calls[i]);
    return NULL;
}

void net_pool_call(struct net_pool *p, struct net_call *calls, size_t count)
{
    struct batch batch = {.pool = p, .calls = calls, .count = count};
    pthread_t threads[NET_POOL_THREADS_MAX];
    size_t started = 0;

    while (started + 1 < count && started + 1 < NET_POOL_THREADS_MAX && atomic_load(&batch.next) < count &&
           thread_start(&threads[started], "net-call", run_batch, &batch) == OK)
        started++;
    run_batch(&batch);
    while (started > 0)
        pthread_join(threads[--started], NULL);
}

struct net_pool *net_pool_new(const struct net_pool_options *options)
{
    struct net_pool *p = xcalloc(1, sizeof *p);

    p->options = *options;
    pthread_mutex_init(&p->lock, NULL);
    return p;
}

void net_pool_free(struct net_pool *p)
{
    if (p == NULL)
        return;
    while (p->idle_count > 0)
        connection_free(p->idle[--p->idle_count]);
    pthread_mutex_destroy(&p->lock);
    free(p);
}
