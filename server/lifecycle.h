/*
 * lifecycle.h - the server is composed, recovers, serves and ends (node_open.c, node_run.c).
 */
#ifndef CAIRN_SERVER_LIFECYCLE_H
#define CAIRN_SERVER_LIFECYCLE_H

#include "base/err.h"

struct node;
struct options;

/* Opens the data; nothing listens yet. node_close may be called at any time after. */
enum err node_prepare(const struct options *o, struct node **out) WARN_UNUSED;

/* The second part of the opening: redoes the log, opens the cluster. While it runs (on any one thread) commands that need
 * data are refused. ERR_CLOSED: node_shutdown was called meanwhile. */
enum err node_recover(struct node *n, const struct options *o) WARN_UNUSED;

/* Both parts, for tests. */
enum err node_open(const struct options *o, struct node **out) WARN_UNUSED;
/* drain: everything goes to the store, so that the next start has nothing to replay. Accepts NULL. False: needed files are lost. */
bool node_close(struct node *n, bool drain);

/* Recovers, if that was not done yet, with the port open, and serves until node_shutdown. ready is called once clients
 * are served. */
typedef void node_ready(void *context);
enum err node_run(struct node *n, const struct options *o, node_ready *listening, node_ready *ready, void *context) WARN_UNUSED;

#endif
