/*
 * resolver.h - looks up the host names of peers without blocking the bus thread.
 *
 * Threads: all functions are called by one thread at a time. Each lookup runs on a short-lived thread of its own.
 */
#ifndef CAIRN_SERVER_CLUSTER_RESOLVER_H
#define CAIRN_SERVER_CLUSTER_RESOLVER_H

#include "base/err.h"
#include "base/types.h"

#include <sys/socket.h>

struct resolver;

struct resolver *resolver_new(void);

/* Does not wait for lookups that are still running. NULL is fine. */
void resolver_free(struct resolver *r);

struct resolver_question {
    const char *name;
    uint16_t port;
    msec_t waited_ms; /* since this caller first asked */
};

/*
 * An address to connect to. If the name has several, each call gives the next, starting with the last one that worked.
 * ERR_AGAIN: a lookup is running, so ask again later. ERR_NOT_FOUND: the name has no address, which has been logged.
 */
enum err resolver_ask(struct resolver *r, const struct resolver_question *q, struct sockaddr_storage *out) WARN_UNUSED;

/* The address that was last given for this name and port has accepted a connection. */
void resolver_confirm(struct resolver *r, const char *name, uint16_t port);

#endif
