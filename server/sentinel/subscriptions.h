/*
 * subscriptions.h - the channels and patterns of one Sentinel connection. They are separate from the channels of applications.
 */
#ifndef CAIRN_SERVER_SENTINEL_SUBSCRIPTIONS_H
#define CAIRN_SERVER_SENTINEL_SUBSCRIPTIONS_H

#include "base/err.h"
#include "base/slice.h"

struct call;
struct sentinel_session;

enum sentinel_subscription { SENTINEL_CHANNEL, SENTINEL_PATTERN };

/* These reply to (P)SUBSCRIBE and (P)UNSUBSCRIBE. A request that exceeds a limit subscribes to nothing. */
enum err sentinel_subscribe(struct call *c, struct sentinel_session *s, enum sentinel_subscription kind);
enum err sentinel_unsubscribe(struct call *c, struct sentinel_session *s, enum sentinel_subscription kind);

/* Appends the event to the output once for each subscription that matches. A session with too much unsent output becomes broken. */
void sentinel_deliver(struct sentinel_session *s, const char *channel, struct slice message);

#endif
