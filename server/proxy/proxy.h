/*
 * proxy.h - the proxy port of a replica group, which leads to the master from every node.
 *
 * All functions are the main thread's, and accept NULL.
 */
#ifndef CAIRN_SERVER_PROXY_PROXY_H
#define CAIRN_SERVER_PROXY_PROXY_H

#include "base/err.h"
#include "base/types.h"

struct node;
struct proxy;
struct workers;

/*
 * Call this before the workers start. It returns NULL outside a group. A node without a proxy port of its own gets one too, because other
 * nodes may forward clients to it.
 */
struct proxy *proxy_new(struct node *n);

/* Binds the ports, after ports_open. They listen only while the group can serve. */
enum err proxy_open(struct proxy *p, struct workers *workers) WARN_UNUSED;

/*
 * Stops accepting clients and passing on requests, and waits until the forwarded clients have their replies. Replication must still run,
 * because the master holds those replies until this node has acknowledged the writes.
 */
void proxy_drain(struct proxy *p, msec_t timeout_ms);

/* Closes the ports and the forwarded connections, before the workers stop. Call it even if proxy_open has failed or was not called. */
void proxy_close(struct proxy *p);
void proxy_free(struct proxy *p); /* when no command runs any more */

#endif
