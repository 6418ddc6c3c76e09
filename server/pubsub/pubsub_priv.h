/*
 * pubsub_priv.h - the tables of channels.c and the queues of delivery.c.
 *
 *   publisher                          worker i
 *   lock (shared)                      lock (shared)
 *     channel, matching patterns         for each message: for each of its channels:
 *     message -> queue i, wake i           subscribers of worker i that were there before it: client_append
 *
 * A subscriber's place in a channel remembers how many messages there were when it came: an older one is not for it.
 */
#ifndef CAIRN_SERVER_PUBSUB_PUBSUB_PRIV_H
#define CAIRN_SERVER_PUBSUB_PUBSUB_PRIV_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "base/spool_queue.h"
#include "server/pubsub/pubsub.h"

struct client;

/* A client in a channel. */
struct seat {
    struct subscriber *who;
    struct channel *where;
    size_t at;      /* in where->seats */
    uint64_t since; /* messages until then */
    struct seat *previous, *next; /* the subscriber's others of that kind */
};

struct channel {
    struct channel *next; /* of its bucket */
    atomic_uint references; /* the table's, and those of messages under way */
    uint32_t hash;
    enum channel_kind kind;
    bool listed;          /* in the table */
    struct seat **seats;
    size_t count, capacity;
    uint32_t *of_worker;  /* how many of the seats each worker serves */
    size_t name_size;
    uint8_t name[];
};

/* What the module keeps of a session: session.pubsub. */
struct subscriber {
    struct session *session;
    struct client *client;
    size_t worker;
    struct seat *first[CHANNEL_KINDS];
    size_t count[CHANNEL_KINDS];
    size_t bytes; /* what its seats take */
};

struct names {
    struct channel **buckets;
    size_t capacity; /* a power of two, or 0 */
    atomic_size_t count;
};

struct delivery;

struct queue { /* of a worker */
    pthread_mutex_t lock; /* a leaf */
    struct spool_queue deliveries;
    size_t bytes; /* of their texts */
    struct message *long_text; /* the last long text for single clients, borrowed from a delivery; NULL: none */
    bool lost; /* it was longer than QUEUE_BYTES_MAX */
};

struct early_messages { /* received.c */
    pthread_mutex_t lock; /* comes before the set's release lock */
    struct spool_queue queue;
    atomic_size_t bytes;
};

struct pubsub {
    struct node *node;
    size_t workers;
    pthread_rwlock_t lock; /* guards names and everything below them */
    struct names names[CHANNEL_KINDS];
    atomic_uint_fast64_t published; /* messages so far; grows with lock held */
    struct queue *queues;
    struct tracking *tracking;
    struct early_messages early;
    atomic_uint notify;          /* notify-keyspace-events */
    pthread_mutex_t listen_lock; /* a leaf: see keyspace_listen */
};

/* ---- channels.c; p->lock is held ---- */
struct channel *channel_find(const struct pubsub *p, enum channel_kind kind, struct slice name);
void channel_unref(struct channel *c);
void seat_leave(struct pubsub *p, struct seat *seat); /* exclusively held */
void subscriber_note(struct subscriber *who);         /* the session's and the client's counts */

static inline struct slice channel_name(const struct channel *c)
{
    return slice_of(c->name, c->name_size);
}

/* ---- keyspace.c ---- */
void keyspace_open(struct pubsub *p);
void keyspace_listen(struct pubsub *p); /* the settings have changed, or somebody tracks, or nobody */

/* ---- received.c ---- */
void received_open(struct pubsub *p);
void received_close(struct pubsub *p);

/* ---- tracking.c ---- */
struct set_changes;
void tracking_open(struct pubsub *p);
void tracking_close(struct pubsub *p);
bool tracking_any(const struct pubsub *p);
void tracking_changed(struct pubsub *p, const struct set_changes *changes);   /* by a command */
void tracking_committed(struct pubsub *p, const struct set_changes *changes); /* by a transaction */
void tracking_close_of(struct pubsub *p, size_t worker); /* messages for its clients were lost */

/* ---- delivery.c ---- */
void delivery_open(struct pubsub *p);
void delivery_close(struct pubsub *p);
enum direct { /* a message of tracking.c for one client, which gets it if it speaks RESP3 */
    DIRECT_INVALIDATE,
    DIRECT_REDIRECTED, /* or has subscribed to something */
    DIRECT_BROKEN,
};
/* rest empty: a null. own: of the client's own command, whose reply comes first. */
void delivery_direct(struct pubsub *p, struct client *to, enum direct what, struct slice rest, bool own);
/* As pubsub_publish, for a message from the cluster bus: its sender has waited for the commit. */
void delivery_received(struct pubsub *p, enum channel_kind kind, struct slice name, struct slice text);
void delivery_gone(struct pubsub *p, struct channel *c); /* its subscribers are told, and leave it */

#endif
