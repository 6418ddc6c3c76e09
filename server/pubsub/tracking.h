/*
 * tracking.h - client side caching: which clients keep which keys, and telling them when a key changes.
 *
 * A session that tracks has session.tracking. Threads: as pubsub.h.
 */
#ifndef CAIRN_SERVER_PUBSUB_TRACKING_H
#define CAIRN_SERVER_PUBSUB_TRACKING_H

#include "base/slice.h"
#include "base/types.h"
#include "server/pubsub/pubsub.h"

struct client;
struct txn;

enum tracking_flag { /* CLIENT TRACKING's words */
    TRACKING_BCAST = 1,
    TRACKING_OPTIN = 2,
    TRACKING_OPTOUT = 4,
    TRACKING_NOLOOP = 8,
    TRACKING_BROKEN = 16, /* the client that it was redirected to has gone */
};

struct tracking_options {
    unsigned flags;
    struct client *redirect; /* taken: a reference; NULL: the client itself gets the messages */
    const struct slice *prefixes; /* of BCAST, beside those that it has; none at all: every key */
    size_t prefix_count;
};

/* On, or with other options. */
void tracking_on(struct pubsub *p, struct session *s, const struct tracking_options *options);
void tracking_off(struct pubsub *p, struct session *s);

/* The session tracks. */
unsigned tracking_flags(const struct session *s);
uint64_t tracking_redirect(const struct session *s); /* a client's id; 0: none */
size_t tracking_prefix_count(const struct session *s);
struct slice tracking_prefix(const struct session *s, size_t i); /* borrowed until the options change */

/* tracking-table-max-keys; 0: no limit. */
void tracking_keys_max(struct pubsub *p, size_t keys);

/* Databases were emptied or replaced: everybody who tracks is told to drop all. */
void tracking_flushed(struct pubsub *p);
void tracking_flushed_by(struct pubsub *p, struct txn *t); /* the same; if t is open, when it commits */

bool tracking_has_keys(const struct pubsub *p);

/* Keys of slots that are `gone` are no longer told of here: who keeps them is told that they have changed. */
void tracking_slots_gone(struct pubsub *p, pubsub_gone *gone, void *context);

#endif
