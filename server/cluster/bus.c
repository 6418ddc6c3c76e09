/*
 * bus.c - the bus: its thread and loop, its listening sockets, the requests of other threads. Links: bus_link.c.
 *
 * Requests wait in one queue under `lock`; the loop carries them out in order. Other threads wake it for that. The bus thread's own
 * requests, which are nearly all, need no wake-up: the queue is also emptied before the loop sleeps.
 *
 * Messages that clients publish have a queue of their own. Each becomes a frame of more than 2 kB for every peer, so they are sent one at a
 * time, and only for a part of each turn of the loop: pings and votes must not wait for their backlog.
 */
#include "server/cluster/bus.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/thread.h"
#include "server/cluster/bus_priv.h"
#include "server/cluster/resolver.h"
#include "server/net/tls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LINKS_BACKLOG = 511, PUBLISH_TURN_NS = 1000000 };

struct request {
    struct request *next;
    enum cluster_action_type type;
    link_t link;
    uint16_t port;
    bool tcp_only, tls_first;
    struct buf bytes; /* CONNECT: the address or name, with its terminator */
};

struct publication {
    size_t channel_size, text_size;
    bool sharded;
    uint8_t bytes[];
};

static void request_free(struct request *r)
{
    buf_free(&r->bytes);
    free(r);
}

static size_t publication_bytes(size_t payload)
{
    return spool_queue_aligned(sizeof(struct publication) + payload);
}

/* ---- Connecting, accepting ---- */

static int address_of(const char *ip, uint16_t port, struct sockaddr_storage *out)
{
    return strchr(ip, ':') != NULL ? uv_ip6_addr(ip, port, (struct sockaddr_in6 *)out)
                                   : uv_ip4_addr(ip, port, (struct sockaddr_in *)out);
}

static void on_connected(uv_connect_t *request, int status)
{
    struct link *l = request->data;

    if (l->closing)
        return;
    if (status < 0) {
        bus_link_down(l, false);
        return;
    }
    if (l->name != NULL)
        resolver_confirm(l->bus->resolver, l->name, l->port);
    bus_link_open(l);
}

/* bind-source-addr. An address of the other family says nothing about this connection. */
static bool leave_from(struct bus *b, struct link *l, sa_family_t family)
{
    struct sockaddr_storage address;
    char source[CLUSTER_IP_SIZE];

    pthread_mutex_lock(&b->lock);
    memcpy(source, b->source, sizeof source);
    pthread_mutex_unlock(&b->lock);
    if (source[0] == '\0' || address_of(source, 0, &address) != 0 || address.ss_family != family)
        return true;
    return uv_tcp_bind(&l->tcp, (struct sockaddr *)&address, 0) == 0;
}

static void connect_at(struct link *l, const struct sockaddr_storage *address)
{
    if (!leave_from(l->bus, l, address->ss_family) ||
        uv_tcp_connect(&l->connect, &l->tcp, (const struct sockaddr *)address, on_connected) != 0)
        bus_link_down(l, false);
}

static void connect_by_name(struct link *l)
{
    struct bus *b = l->bus;
    struct resolver_question question = {l->name, l->port, (msec_t)(uv_now(&b->loop) - l->since_ms)};
    struct sockaddr_storage address;
    enum err e = resolver_ask(b->resolver, &question, &address);

    l->resolving = e == ERR_AGAIN;
    b->any_resolving |= l->resolving;
    if (e == OK)
        connect_at(l, &address);
    else if (e != ERR_AGAIN)
        bus_link_down(l, false);
}

/* At a tick: the links that wait for a lookup ask again. */
static void connect_resolved(struct bus *b)
{
    b->any_resolving = false;
    for (size_t i = 0; i < BUS_LINK_BUCKETS; i++)
        for (struct link *l = b->buckets[i], *next; l != NULL; l = next) {
            next = l->next;
            if (l->resolving)
                connect_by_name(l);
        }
}

void bus_link_connect(struct link *l, const char *host, uint16_t port)
{
    struct sockaddr_storage address;

    l->connect.data = l;
    l->port = port;
    snprintf(l->peer, sizeof l->peer, "%s", host);
    if (address_of(host, port, &address) == 0) {
        connect_at(l, &address);
        return;
    }
    l->name = xstrdup(host);
    connect_by_name(l);
}

static void connect_to(struct bus *b, const struct request *r)
{
    struct link *l = bus_link_new(b, r->link);

    l->tcp_only = r->tcp_only;
    bus_link_connect(l, (const char *)r->bytes.data, r->port);
}

static void name_of(const struct sockaddr_storage *address, char out[CLUSTER_IP_SIZE])
{
    out[0] = '\0';
    uv_ip_name((const struct sockaddr *)address, out, CLUSTER_IP_SIZE);
    if (strncmp(out, "::ffff:", 7) == 0 && strchr(out, '.') != NULL) /* IPv4 on an IPv6 socket */
        memmove(out, out + 7, strlen(out + 7) + 1);
}

static void on_accept(uv_stream_t *listener, int status)
{
    struct bus *b = listener->data;
    struct sockaddr_storage address;
    int size = sizeof address;
    struct link *l;

    if (status < 0)
        return;
    l = bus_link_new(b, CLUSTER_LINK_INBOUND | b->next_id++);
    if (uv_accept(listener, (uv_stream_t *)&l->tcp) != 0 ||
        uv_tcp_getsockname(&l->tcp, (struct sockaddr *)&address, &size) != 0) {
        bus_link_close(l);
        return;
    }
    name_of(&address, l->local);
    size = sizeof address;
    if (uv_tcp_getpeername(&l->tcp, (struct sockaddr *)&address, &size) != 0) {
        bus_link_close(l);
        return;
    }
    name_of(&address, l->peer);
    bus_link_open(l);
}

static enum err listen_on(struct bus *b, const char *address, uint16_t port)
{
    bool optional = address[0] == '-';
    struct sockaddr_storage where;
    uv_tcp_t *listener = &b->listeners[b->listener_count];
    int code;

    if (optional)
        address++;
    if (strcmp(address, "*") == 0)
        address = "0.0.0.0";
    else if (strcmp(address, "::*") == 0)
        address = "::";
    check(b->listener_count < BUS_LISTENERS_MAX);
    check(uv_tcp_init(&b->loop, listener) == 0);
    listener->data = b;
    b->listener_count++;
    if ((code = address_of(address, port, &where)) == 0 &&
        (code = uv_tcp_bind(listener, (struct sockaddr *)&where,
                            strchr(address, ':') != NULL ? UV_TCP_IPV6ONLY : 0)) == 0)
        code = uv_listen((uv_stream_t *)listener, LINKS_BACKLOG, on_accept);
    if (code != 0 && !optional)
        return err_set(ERR_IO, "cannot listen on the cluster bus port %s:%u: %s", address, port, uv_strerror(code));
    return OK;
}

/* ---- The loop ---- */

static thread_local const struct bus *running_here; /* the bus whose thread this is */

static void carry_out(struct bus *b)
{
    for (;;) {
        struct request *r;
        struct link *l;

        if (atomic_load(&b->stopping)) {
            uv_stop(&b->loop);
            return;
        }
        pthread_mutex_lock(&b->lock);
        r = b->first;
        if (r != NULL && (b->first = r->next) == NULL)
            b->last = &b->first;
        pthread_mutex_unlock(&b->lock);
        if (r == NULL)
            return;
        l = bus_link_find(b, r->link);
        if (r->type == CLUSTER_CONNECT)
            connect_to(b, r);
        else if (l != NULL && r->type == CLUSTER_CLOSE)
            bus_link_close(l);
        else if (l != NULL)
            bus_link_send(l, &r->bytes, r->tls_first);
        request_free(r);
    }
}

/* Returns false if no message was waiting. */
static bool publish_next(struct bus *b)
{
    const struct publication *p;
    size_t size;

    if (b->publishing.bytes == 0 && pthread_mutex_trylock(&b->publish_lock) == 0) { /* else its holder wakes the loop */
        b->publishing = b->publications;
        b->publications = (struct spool_queue){0};
        pthread_mutex_unlock(&b->publish_lock);
    }
    if ((p = (const void *)spool_queue_front(&b->publishing).data) == NULL)
        return false;
    bus_tell(b, (struct cluster_event){.type = CLUSTER_EVENT_PUBLISH, .sharded = p->sharded, .channel = slice_of(p->bytes, p->channel_size),
                                       .bytes = slice_of(p->bytes + p->channel_size, p->text_size)});
    size = publication_bytes(p->channel_size + p->text_size);
    spool_queue_pop(&b->publishing, size);
    atomic_fetch_sub(&b->publish_bytes, size);
    carry_out(b);
    return true;
}

static void on_wake(uv_async_t *async)
{
    struct bus *b = async->data;
    uint64_t end_ns = uv_hrtime() + PUBLISH_TURN_NS;

    carry_out(b);
    while (publish_next(b))
        if (uv_hrtime() >= end_ns) {
            uv_async_send(&b->wake);
            return;
        }
}

static void on_before_sleep(uv_prepare_t *prepare)
{
    carry_out(prepare->data);
}

static void on_timer(uv_timer_t *timer)
{
    struct bus *b = timer->data;

    bus_adopt_policy(b);
    if (b->status.is_renewing) {
        carry_out(b);
        bus_links_renew(b);
    }
    if (b->any_handshake)
        bus_links_look(b);
    if (b->any_resolving)
        connect_resolved(b);
    bus_tell(timer->data, (struct cluster_event){.type = CLUSTER_EVENT_TICK});
}

static void *run(void *context)
{
    struct bus *b = context;

    running_here = b;
    uv_run(&b->loop, UV_RUN_DEFAULT);
    return NULL;
}

enum err bus_open(const struct bus_options *options, struct bus **out)
{
    struct bus *b = xcalloc(1, sizeof *b);
    enum err e = OK;

    b->event = options->event;
    b->message = options->message;
    b->policy = b->next_policy = options->policy;
    b->context = options->context;
    b->tls = options->take_tls;
    atomic_init(&b->send_buffer_max, options->send_buffer_max);
    b->last = &b->first;
    b->next_id = 1;
    b->resolver = resolver_new();
    pthread_mutex_init(&b->lock, NULL);
    pthread_mutex_init(&b->publish_lock, NULL);
    check(uv_loop_init(&b->loop) == 0);
    check(uv_async_init(&b->loop, &b->wake, on_wake) == 0);
    b->wake.data = b;
    check(uv_timer_init(&b->loop, &b->timer) == 0);
    b->timer.data = b;
    check(uv_prepare_init(&b->loop, &b->before_sleep) == 0);
    b->before_sleep.data = b;
    for (size_t i = 0; i < options->address_count && e == OK; i++)
        e = listen_on(b, options->addresses[i], options->port);
    if (e != OK) {
        bus_close(b);
        return e;
    }
    *out = b;
    return OK;
}

void bus_start(struct bus *b)
{
    uv_timer_start(&b->timer, on_timer, CLUSTER_TICK_MS, CLUSTER_TICK_MS);
    uv_prepare_start(&b->before_sleep, on_before_sleep);
    check(thread_start(&b->thread, "bus", run, b) == OK);
    b->started = true;
}

static void close_handle(uv_handle_t *handle, void *context)
{
    struct bus *b = context;

    if (uv_is_closing(handle))
        return;
    if (handle->type == UV_TCP && handle->data != b)
        bus_link_close(handle->data);
    else
        uv_close(handle, NULL);
}

void bus_stop(struct bus *b)
{
    atomic_store(&b->stopping, true);
    if (b->started) {
        uv_async_send(&b->wake);
        pthread_join(b->thread, NULL);
    }
    b->started = false;
}

void bus_close(struct bus *b)
{
    if (b == NULL)
        return;
    bus_stop(b);
    uv_walk(&b->loop, close_handle, b);
    uv_run(&b->loop, UV_RUN_DEFAULT);
    check(uv_loop_close(&b->loop) == 0);
    while (b->first != NULL) {
        struct request *r = b->first;

        b->first = r->next;
        request_free(r);
    }
    spool_queue_fini(&b->publications);
    spool_queue_fini(&b->publishing);
    pthread_mutex_destroy(&b->publish_lock);
    resolver_free(b->resolver);
    tls_context_free(b->tls);
    tls_context_free(atomic_load(&b->tls_next));
    pthread_mutex_destroy(&b->lock);
    free(b);
}

void bus_obey(struct bus *b, const struct cluster_action *action, bool tls_first)
{
    struct slice bytes = action->type == CLUSTER_CONNECT ? slice_of(action->text, strlen(action->text) + 1) : action->bytes;
    struct request *r = xmalloc(sizeof *r);

    *r = (struct request){.type = action->type, .link = action->link, .port = action->port, .tcp_only = action->ok, .tls_first = tls_first};
    r->bytes.numerous = bytes.size > BUF_SMALL_BYTES; /* a long message is copied for every peer; a ping must not wait for a file */
    (void)buf_reserve(&r->bytes, bytes.size + BUS_TAG_BYTES);
    buf_append_slice(&r->bytes, bytes);
    pthread_mutex_lock(&b->lock);
    *b->last = r;
    b->last = &r->next;
    pthread_mutex_unlock(&b->lock);
    if (running_here != b)
        uv_async_send(&b->wake);
}

bool bus_publish(struct bus *b, struct slice channel, struct slice text, bool sharded)
{
    size_t size = publication_bytes(channel.size + text.size);
    bool fits;

    pthread_mutex_lock(&b->publish_lock);
    fits = atomic_load(&b->publish_bytes) + size <= BUS_PUBLISH_BYTES_MAX;
    if (fits) {
        struct publication *p = spool_queue_push(&b->publications, size);

        *p = (struct publication){.channel_size = channel.size, .text_size = text.size, .sharded = sharded};
        memcpy(p->bytes, channel.data, channel.size);
        memcpy(p->bytes + channel.size, text.data, text.size);
        atomic_fetch_add(&b->publish_bytes, size);
    }
    pthread_mutex_unlock(&b->publish_lock);
    uv_async_send(&b->wake);
    return fits;
}

void bus_set_source(struct bus *b, const char *address)
{
    pthread_mutex_lock(&b->lock);
    snprintf(b->source, sizeof b->source, "%s", address);
    pthread_mutex_unlock(&b->lock);
}

void bus_set_send_buffer_max(struct bus *b, uint64_t bytes)
{
    atomic_store(&b->send_buffer_max, bytes);
}

void bus_set_policy(struct bus *b, const struct bus_policy *policy)
{
    pthread_mutex_lock(&b->lock);
    b->next_policy = *policy;
    b->status.last_failure[0] = '\0';
    atomic_store(&b->has_next_policy, true);
    pthread_mutex_unlock(&b->lock);
}

void bus_report(struct bus *b, struct bus_policy *policy, struct bus_status *status)
{
    pthread_mutex_lock(&b->lock);
    *policy = b->next_policy;
    *status = b->status;
    status->is_renewing |= atomic_load(&b->has_next_policy);
    pthread_mutex_unlock(&b->lock);
}

void bus_set_tls(struct bus *b, struct tls_context *take_tls)
{
    tls_context_free(atomic_exchange(&b->tls_next, take_tls)); /* one that was never taken up */
}

void bus_link_buffers(struct bus *b, link_t link, uint64_t *used, uint64_t *allocated)
{
    struct link *l;

    *used = *allocated = 0;
    pthread_mutex_lock(&b->lock);
    if ((l = bus_link_find(b, link)) != NULL)
        *used = *allocated = l->queued;
    pthread_mutex_unlock(&b->lock);
}
