/*
 * tracking_priv.h - the clients that track (tracking.c) and the table of the keys that they cache (tracking_keys.c).
 *
 * Locks: a shard's, or the list's; then a tracker's; then a queue's (delivery.c).
 */
#ifndef CAIRN_SERVER_PUBSUB_TRACKING_PRIV_H
#define CAIRN_SERVER_PUBSUB_TRACKING_PRIV_H

#include "server/pubsub/pubsub_priv.h"
#include "server/pubsub/tracking.h"

enum { SHARDS = 64, ENDED_TRACKER_BYTES = 1024 /* with the client that it keeps */ };

struct tracker {
    atomic_uint references; /* the session's, and those of keys that it keeps */
    atomic_bool on;
    atomic_uint flags;
    struct client *client;  /* a reference */
    pthread_mutex_t lock;   /* guards what follows */
    struct client *redirect; /* a reference, or NULL */

    struct tracker *previous, *next; /* Under the list's lock, as all below */
    struct prefix **prefixes; /* of BCAST, in order */
    size_t prefix_count;
};

struct prefix {
    struct prefix *next;
    struct buf name;
    struct tracker **who;
    size_t count;
};

struct shard {
    pthread_mutex_t lock;
    struct kept **cells;
    size_t capacity, count;
};

struct tracking {
    struct shard shards[SHARDS];
    atomic_size_t keys, items; /* in the table; pairs of key and client */
    atomic_size_t bytes;       /* of the table, and of the ended trackers that it keeps */
    atomic_size_t keys_max;    /* 0: no limit */
    pthread_rwlock_t lock;     /* guards the list */
    struct tracker *first;
    struct prefix *first_prefix;
    atomic_size_t trackers, prefixes;
};

/* ---- tracking.c ---- */
void tracker_unref(struct tracking *t, struct tracker *who);
/* Sends an invalidation. keys: a RESP array; empty: a null, which means all keys. client: who changed them. */
void tracker_tell(struct pubsub *p, struct tracker *who, struct slice keys, const void *client);

/* ---- tracking_keys.c ---- */
void tracking_remember(struct pubsub *p, struct tracker *who, struct slice key);
void tracking_forget_all(struct pubsub *p); /* nobody is told */

#endif
