/*
 * received.c - messages from other nodes of the cluster.
 *
 * A master's message travels on the bus and its data in the replication stream, so the message may reach a replica first. It then waits
 * here until the replica has applied the position that the master had reached, and a subscriber that reads finds the data.
 *
 * (1) Messages of the master keep their order.
 * (2) A stalled stream must not silence the channel: beyond WAIT_MS_MAX or BYTES_MAX the oldest message is delivered anyway.
 */
#include "server/pubsub/pubsub_priv.h"

#include "base/clock.h"
#include "engine/set/slot/journal.h"
#include "engine/set/txn/events.h"
#include "server/node/node.h"

enum { WAIT_MS_MAX = 5000, BYTES_MAX = 64 << 20 };

struct received {
    struct txn_output output;
    struct pubsub *pubsub;
    lsn_t position;
    msec_t until_ms;
    enum channel_kind kind;
    struct slice channel, text;
    uint8_t bytes[]; /* of both, while it waits */
};

static void release(struct txn_output *output, bool logged)
{
    const struct received *r = (const struct received *)output;

    (void)logged;
    delivery_received(r->pubsub, r->kind, r->channel, r->text);
}

static size_t bytes_of(const struct received *r)
{
    return spool_queue_aligned(sizeof *r + r->channel.size + r->text.size);
}

static lsn_t applied(const struct pubsub *p)
{
    const struct journal *journal = node_journal(p->node);

    return journal->tail(journal->context);
}

void pubsub_catch_up(struct pubsub *p)
{
    struct early_messages *early = &p->early;
    msec_t now_ms;

    if (atomic_load(&early->bytes) == 0)
        return;
    now_ms = clock_steady_ms();
    pthread_mutex_lock(&early->lock);
    for (struct received *r; (r = (void *)spool_queue_front(&early->queue).data) != NULL;) {
        if (r->position > applied(p) && r->until_ms > now_ms && atomic_load(&early->bytes) <= BYTES_MAX)
            break;
        set_release_output(node_set(p->node), &r->output);
        atomic_fetch_sub(&early->bytes, bytes_of(r));
        spool_queue_pop(&early->queue, bytes_of(r));
    }
    pthread_mutex_unlock(&early->lock);
}

static void keep(struct pubsub *p, const struct received *message)
{
    struct early_messages *early = &p->early;
    struct received *r;

    pthread_mutex_lock(&early->lock);
    r = spool_queue_push(&early->queue, bytes_of(message));
    *r = *message;
    r->until_ms = clock_steady_ms() + WAIT_MS_MAX;
    r->channel.data = memcpy(r->bytes, message->channel.data, message->channel.size);
    r->text.data = memcpy(r->bytes + message->channel.size, message->text.data, message->text.size);
    atomic_fetch_add(&early->bytes, bytes_of(r));
    pthread_mutex_unlock(&early->lock);
    pubsub_catch_up(p); /* the stream may have got there meanwhile */
}

void pubsub_receive(struct pubsub *p, enum channel_kind kind, struct slice channel, struct slice text, lsn_t position)
{
    struct received r = {.output.release = release, .pubsub = p, .position = position, .kind = kind, .channel = channel, .text = text};

    if (!pubsub_has_listeners(p, kind))
        return;
    if (position != 0 && (position > applied(p) || atomic_load(&p->early.bytes) > 0))
        keep(p, &r);
    else
        set_release_output(node_set(p->node), &r.output);
}

/* ---- Life ---- */

static void on_tick(void *pubsub, msec_t now_ms)
{
    (void)now_ms;
    pubsub_catch_up(pubsub);
}

void received_open(struct pubsub *p)
{
    pthread_mutex_init(&p->early.lock, NULL);
    node_add_tick(p->node, on_tick, p);
}

void received_close(struct pubsub *p)
{
    spool_queue_fini(&p->early.queue);
    pthread_mutex_destroy(&p->early.lock);
}
