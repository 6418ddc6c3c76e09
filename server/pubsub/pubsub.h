/*
 * pubsub.h - channels, patterns and shard channels of this node's clients, and messages to them.
 *
 * Threads: every function may be called from any thread, slots locked or not; the locks inside are leaves. A session's own
 * subscriptions are changed by the thread that has the session.
 */
#ifndef CAIRN_SERVER_PUBSUB_PUBSUB_H
#define CAIRN_SERVER_PUBSUB_PUBSUB_H

#include "base/buf.h"
#include "base/types.h"

struct pubsub;
struct node;
struct session;

enum channel_kind { CHANNEL_PLAIN, CHANNEL_PATTERN, CHANNEL_SHARD, CHANNEL_KINDS };

/* Hooks itself into the node: deliveries, the end of sessions, gauges for INFO. */
struct pubsub *pubsub_new(struct node *n);
void pubsub_free(struct pubsub *p); /* no session is left; accepts NULL */

/* The name is copied. Again or in vain is fine. */
void pubsub_subscribe(struct pubsub *p, struct session *s, enum channel_kind kind, struct slice name);
void pubsub_unsubscribe(struct pubsub *p, struct session *s, enum channel_kind kind, struct slice name);

/* Copies the name of one of the session's subscriptions; false: it has none of that kind. */
bool pubsub_first(struct pubsub *p, const struct session *s, enum channel_kind kind, struct buf *name);

/*
 * To the subscribers of the channel, and for CHANNEL_PLAIN to those of patterns that match it: returns how many. They get messages in
 * the order of the calls. Other nodes are not told. Call it only while an output is released (engine/set/txn/events.h): that lock gives all
 * subscribers the same order.
 */
size_t pubsub_publish(struct pubsub *p, enum channel_kind kind, struct slice channel, struct slice text);

/*
 * The same for a message from another node: it takes that lock itself. position, unless 0: the message is from this replica's master, and
 * waits until the log has got there. Whoever applies the master's stream calls pubsub_catch_up from time to time.
 */
void pubsub_receive(struct pubsub *p, enum channel_kind kind, struct slice channel, struct slice text, lsn_t position);
void pubsub_catch_up(struct pubsub *p);

/* What pubsub_publish would return now. */
size_t pubsub_receivers(struct pubsub *p, enum channel_kind kind, struct slice channel);

/* Whether a message of that kind could have any subscriber: one or two relaxed loads. */
bool pubsub_has_listeners(const struct pubsub *p, enum channel_kind kind);

/* Ends the subscriptions of shard channels whose slots are `gone`; their clients are told (sunsubscribe). */
typedef bool pubsub_gone(void *context, slot_t slot);
void pubsub_slots_gone(struct pubsub *p, pubsub_gone *gone, void *context);

/* notify-keyspace-events, as config_int gives it. */
void pubsub_notify(struct pubsub *p, unsigned classes);

/* ---- Looking ---- */

size_t pubsub_count(const struct pubsub *p, enum channel_kind kind);                        /* distinct names */
size_t pubsub_subscribers(struct pubsub *p, enum channel_kind kind, struct slice name);
typedef void pubsub_each(void *context, struct slice name);
void pubsub_list(struct pubsub *p, enum channel_kind kind, pubsub_each *each, void *context); /* under the lock: be quick */

#endif
