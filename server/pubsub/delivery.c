/*
 * delivery.c - messages on their way: built once by the publisher, put down by each worker for the subscribers that it serves.
 *
 * (1) Messages are published under one lock, and a worker's queue keeps their order: all subscribers of the node see the same one.
 * (2) It holds QUEUE_BYTES_MAX at most. A worker that falls further behind has lost messages, and closes its subscribers, as the
 *     output limit closes one that does not read.
 */
#include "server/pubsub/pubsub_priv.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/glob.h"
#include "base/log.h"
#include "base/words.h"
#include "server/client/clients.h"
#include "server/node/commit_gate.h"
#include "server/node/node.h"

enum { QUEUE_BYTES_MAX = 256 << 20, LONG_TEXT_BYTES = 16 << 10 };

/* A record in the queue of a worker. One write may invalidate many keys for many clients, so short texts are part of the records. */
struct delivery {
    struct message *message; /* a reference; NULL: the text is in this record */
    struct client *to;       /* a reference; NULL: the message is for subscribers, and the other fields are unused */
    enum direct what;
    bool own;
    era_t era;
    size_t size;
    uint8_t text[];
};

/* One of the channels and patterns that a message is for. */
struct match {
    struct channel *channel; /* a reference */
    size_t head_at, head_size; /* in bytes: what its subscribers get in front of the rest */
};

struct message {
    atomic_uint references;
    bool gone; /* no message: the channel's slot has left */
    era_t era; /* in which it was published; 0: it does not depend on this node's log */
    uint64_t number;
    struct match *matches;
    size_t count, capacity;
    struct buf bytes; /* the rest, which all get; then the heads */
    size_t rest_size;
};

/* ---- One message ---- */

static struct message *message_new(void)
{
    struct message *m = xcalloc(1, sizeof *m);

    atomic_init(&m->references, 1);
    m->bytes.numerous = true;
    return m;
}

static void message_unref(struct message *m)
{
    if (atomic_fetch_sub(&m->references, 1) != 1)
        return;
    for (size_t i = 0; i < m->count; i++)
        channel_unref(m->matches[i].channel);
    free(m->matches);
    buf_free(&m->bytes);
    free(m);
}

static struct match *match_add(struct message *m, struct channel *c)
{
    if (m->count == m->capacity) {
        m->capacity = m->capacity != 0 ? 4 * m->capacity : 1;
        m->matches = xrealloc(m->matches, m->capacity * sizeof *m->matches);
    }
    atomic_fetch_add_explicit(&c->references, 1, memory_order_relaxed);
    m->matches[m->count] = (struct match){.channel = c};
    return &m->matches[m->count++];
}

/* "message" channel text; "pmessage" pattern channel text; "smessage" channel text. */
static void write_out(struct message *m, struct slice channel, struct slice text)
{
    buf_reserve(&m->bytes, channel.size + text.size + 96);
    words_add(&m->bytes, channel);
    words_add(&m->bytes, text);
    m->rest_size = m->bytes.size;
    for (size_t i = 0; i < m->count; i++) {
        struct match *match = &m->matches[i];

        match->head_at = m->bytes.size;
        words_head(&m->bytes, match->channel->kind == CHANNEL_PATTERN ? 4 : 3);
        switch (match->channel->kind) {
        case CHANNEL_PATTERN:
            words_add(&m->bytes, SLICE_LITERAL("pmessage"));
            words_add(&m->bytes, channel_name(match->channel));
            break;
        case CHANNEL_SHARD:
            words_add(&m->bytes, SLICE_LITERAL("smessage"));
            break;
        default:
            words_add(&m->bytes, SLICE_LITERAL("message"));
        }
        match->head_size = m->bytes.size - match->head_at;
    }
}

/* ---- Queues ---- */

static size_t delivery_bytes(const struct delivery *d)
{
    return spool_queue_aligned(sizeof *d + d->size);
}

static const struct delivery *first_of(const struct spool_queue *deliveries)
{
    return (const void *)spool_queue_front(deliveries).data;
}

static void remove_first(struct spool_queue *deliveries)
{
    const struct delivery *d = first_of(deliveries);

    if (d->message != NULL)
        message_unref(d->message);
    client_unref(d->to);
    spool_queue_pop(deliveries, delivery_bytes(d));
}

/* Under the queue's lock. size: what it adds to the queue's texts. False if the queue is full. */
static bool queue_push(struct queue *q, const struct delivery *head, const uint8_t *text, size_t size)
{
    struct message *m = head->message;
    struct delivery *d;

    if ((m == NULL || !m->gone) && q->bytes + size > QUEUE_BYTES_MAX) {
        q->lost = true;
        return false;
    }
    d = spool_queue_push(&q->deliveries, delivery_bytes(head));
    *d = *head;
    if (text != NULL)
        memcpy(d->text, text, d->size);
    if (m != NULL)
        atomic_fetch_add_explicit(&m->references, 1, memory_order_relaxed);
    if (d->to != NULL)
        (void)client_ref(d->to);
    q->bytes += size;
    return true;
}

/* The same for a long text. All clients that track a prefix get the same list of keys, one after the other, and share one copy of it. */
static void queue_push_long(struct queue *q, struct delivery d, struct slice text)
{
    d.size = 0;
    d.message = q->long_text;
    if (d.message != NULL && slice_equal(buf_slice(&d.message->bytes), text)) {
        (void)queue_push(q, &d, NULL, sizeof d);
        return;
    }
    d.message = message_new();
    buf_append_slice(&d.message->bytes, text);
    q->long_text = queue_push(q, &d, NULL, text.size) ? d.message : NULL;
    message_unref(d.message);
}

static void queue_add(struct pubsub *p, size_t worker, const struct delivery *head, const uint8_t *text)
{
    struct queue *q = &p->queues[worker];

    pthread_mutex_lock(&q->lock);
    if (head->size >= LONG_TEXT_BYTES)
        queue_push_long(q, *head, slice_of(text, head->size));
    else
        (void)queue_push(q, head, text, head->message != NULL ? head->message->bytes.size : head->size);
    pthread_mutex_unlock(&q->lock);
    clients_deliver(node_clients(p->node), worker);
}

/* To each worker that serves one of its subscribers. The lock is held: they cannot leave meanwhile. */
static void post(struct pubsub *p, struct message *m)
{
    for (size_t worker = 0; worker < p->workers; worker++)
        for (size_t i = 0; i < m->count; i++)
            if (m->matches[i].channel->of_worker[worker] > 0) {
                queue_add(p, worker, &(struct delivery){.message = m}, NULL);
                break;
            }
}

/* With the lock held: counts the subscribers of the channel and of patterns that match it. m, unless NULL, gets them all. */
static size_t match_all(struct pubsub *p, enum channel_kind kind, struct slice name, struct message *m)
{
    const struct names *patterns = &p->names[CHANNEL_PATTERN];
    struct channel *channel = channel_find(p, kind, name);
    size_t receivers = channel != NULL ? channel->count : 0;

    if (channel != NULL && m != NULL)
        (void)match_add(m, channel);
    for (size_t i = 0; kind == CHANNEL_PLAIN && patterns->count > 0 && i < patterns->capacity; i++)
        for (struct channel *c = patterns->buckets[i]; c != NULL; c = c->next) {
            if (!glob_match(channel_name(c), name, false))
                continue;
            receivers += c->count;
            if (m != NULL)
                (void)match_add(m, c);
        }
    return receivers;
}

size_t pubsub_receivers(struct pubsub *p, enum channel_kind kind, struct slice name)
{
    size_t receivers;

    if (!pubsub_has_listeners(p, kind))
        return 0;
    pthread_rwlock_rdlock(&p->lock);
    receivers = match_all(p, kind, name, NULL);
    pthread_rwlock_unlock(&p->lock);
    return receivers;
}

static size_t publish(struct pubsub *p, enum channel_kind kind, struct slice name, struct slice text, bool local)
{
    struct message *m;
    size_t receivers;

    if (!pubsub_has_listeners(p, kind))
        return 0;
    m = message_new();
    m->era = local ? commit_gate_era(node_commit_gate(p->node)) : 0;
    pthread_rwlock_rdlock(&p->lock);
    if ((receivers = match_all(p, kind, name, m)) > 0) {
        write_out(m, name, text);
        m->number = atomic_fetch_add_explicit(&p->published, 1, memory_order_relaxed);
        post(p, m);
    }
    pthread_rwlock_unlock(&p->lock);
    message_unref(m);
    return receivers;
}

size_t pubsub_publish(struct pubsub *p, enum channel_kind kind, struct slice name, struct slice text)
{
    return publish(p, kind, name, text, true);
}

void delivery_received(struct pubsub *p, enum channel_kind kind, struct slice name, struct slice text)
{
    (void)publish(p, kind, name, text, false);
}

void delivery_gone(struct pubsub *p, struct channel *c)
{
    struct message *m = message_new();

    m->gone = true;
    (void)match_add(m, c);
    post(p, m);
    message_unref(m);
}

void delivery_direct(struct pubsub *p, struct client *to, enum direct what, struct slice rest, bool own)
{
    struct delivery d = {.to = to, .what = what, .own = own, .era = commit_gate_era(node_commit_gate(p->node)), .size = rest.size};

    queue_add(p, client_worker(to), &d, rest.data);
}

/* ---- On the worker ---- */

static void deliver_direct(const struct delivery *d)
{
    bool pushes = client_protocol(d->to) == 3;
    struct slice head = SLICE_LITERAL("*2\r\n$10\r\ninvalidate\r\n");
    struct slice rest = d->message != NULL ? buf_slice(&d->message->bytes) : slice_of(d->text, d->size);

    if (!pushes && (d->what != DIRECT_REDIRECTED || !client_is_subscribed(d->to)))
        return;
    if (!pushes)
        head = SLICE_LITERAL("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n");
    else if (d->what == DIRECT_BROKEN)
        head = SLICE_LITERAL("*2\r\n$21\r\ntracking-redir-broken\r\n");
    if (rest.size == 0)
        rest = pushes ? SLICE_LITERAL("_\r\n") : SLICE_LITERAL("$-1\r\n");
    client_append(d->to, head, rest, d->own, d->era);
}

static void deliver(struct pubsub *p, size_t worker, const struct message *m)
{
    struct slice rest = slice_of(m->bytes.data, m->rest_size);

    pthread_rwlock_rdlock(&p->lock);
    for (size_t i = 0; i < m->count; i++) {
        const struct match *match = &m->matches[i];
        const struct channel *c = match->channel;
        struct slice head = slice_of(m->bytes.data + match->head_at, match->head_size);

        for (size_t k = 0; k < c->count; k++)
            if (c->seats[k]->who->worker == worker && c->seats[k]->since <= m->number)
                client_append(c->seats[k]->who->client, head, rest, false, m->era);
    }
    pthread_rwlock_unlock(&p->lock);
}

/* The slot of a shard channel has left this node. */
static void dismiss(struct pubsub *p, size_t worker, struct channel *c)
{
    struct buf text = {0};

    pthread_rwlock_wrlock(&p->lock);
    for (size_t i = c->count; i-- > 0;) {
        struct subscriber *who = c->seats[i]->who;

        if (who->worker != worker)
            continue;
        seat_leave(p, c->seats[i]);
        subscriber_note(who);
        buf_clear(&text);
        words_head(&text, 3);
        words_add(&text, SLICE_LITERAL("sunsubscribe"));
        words_add(&text, channel_name(c));
        buf_append_format(&text, ":%zu\r\n", who->count[CHANNEL_SHARD]);
        client_append(who->client, buf_slice(&text), (struct slice){0}, false, 0);
    }
    pthread_rwlock_unlock(&p->lock);
    buf_free(&text);
}

static void close_all(struct pubsub *p, size_t worker)
{
    log_event(LOG_WARNING, "subscribers closed: worker=%zu reason=queue-limit bytes=%d", worker, QUEUE_BYTES_MAX);
    pthread_rwlock_rdlock(&p->lock);
    for (int kind = 0; kind < CHANNEL_KINDS; kind++)
        for (size_t i = 0; i < p->names[kind].capacity; i++)
            for (const struct channel *c = p->names[kind].buckets[i]; c != NULL; c = c->next)
                for (size_t k = 0; k < c->count; k++)
                    if (c->seats[k]->who->worker == worker)
                        client_close(c->seats[k]->who->client);
    pthread_rwlock_unlock(&p->lock);
}

static void on_deliver(void *context, size_t worker)
{
    struct pubsub *p = context;
    struct queue *q = &p->queues[worker];
    struct spool_queue taken;
    bool lost;

    pthread_mutex_lock(&q->lock);
    taken = q->deliveries;
    lost = q->lost;
    q->deliveries = (struct spool_queue){0};
    q->bytes = 0;
    q->long_text = NULL;
    q->lost = false;
    pthread_mutex_unlock(&q->lock);
    for (const struct delivery *d; (d = first_of(&taken)) != NULL; remove_first(&taken)) {
        if (d->to != NULL)
            deliver_direct(d);
        else if (d->message->gone)
            dismiss(p, worker, d->message->matches[0].channel);
        else
            deliver(p, worker, d->message);
    }
    if (lost) {
        close_all(p, worker);
        tracking_close_of(p, worker);
    }
}

/* ---- Life ---- */

void delivery_open(struct pubsub *p)
{
    p->queues = xcalloc(p->workers, sizeof *p->queues);
    for (size_t i = 0; i < p->workers; i++)
        pthread_mutex_init(&p->queues[i].lock, NULL);
    node_set_deliver(p->node, on_deliver, p);
}

void delivery_close(struct pubsub *p)
{
    for (size_t i = 0; i < p->workers; i++) {
        while (p->queues[i].deliveries.bytes > 0)
            remove_first(&p->queues[i].deliveries);
        pthread_mutex_destroy(&p->queues[i].lock);
    }
    free(p->queues);
}
