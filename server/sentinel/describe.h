/*
 * describe.h - the replies that describe the group, with the fields of Redis Sentinel in its order. They are pure.
 */
#ifndef CAIRN_SERVER_SENTINEL_DESCRIBE_H
#define CAIRN_SERVER_SENTINEL_DESCRIBE_H

#include "base/err.h"
#include "server/sentinel/view.h"

struct call;
struct sentinel_facts;

/* Replies with a map whose values are all strings. */
enum err sentinel_describe(struct call *c, const struct sentinel_view *view, const struct sentinel_instance *instance, bool tls);

/* Replies to INFO, with the sections that the call's arguments name. */
enum err sentinel_info(struct call *c, const struct sentinel_facts *facts, bool tls);

/* The id of this node, which is also its id as a Sentinel. */
const char *sentinel_own_id(const struct sentinel_view *view);

#endif
