/*
 * forwarder.h - a thread that holds clients of the proxy port until there is a master, and forwards them if that is another node.
 *
 * Threads: one thread at a time calls these functions.
 */
#ifndef CAIRN_SERVER_PROXY_FORWARDER_H
#define CAIRN_SERVER_PROXY_FORWARDER_H

#include "server/proxy/upstream.h"

struct forwarder;
struct workers;

/* All forwarders of a node add to these. */
struct forwarder_figures {
    _Atomic uint64_t waiting, forwarded, buffered_bytes; /* now */
    _Atomic uint64_t failed, request_bytes, reply_bytes; /* since the start */
};

/* The route is PROXY_CLOSED at first. */
enum err forwarder_open(struct node *n, struct workers *workers, struct forwarder_figures *figures, struct forwarder **out) WARN_UNUSED;

/* Closes its clients and ends the thread. Call it before the workers stop. */
void forwarder_close(struct forwarder *f);

/* Clients that were forwarded to another master than the route's are closed. */
void forwarder_set_route(struct forwarder *f, const struct proxy_route *route);

/* Takes an accepted socket and its TLS state. */
void forwarder_adopt(struct forwarder *f, int fd, struct ssl_st *tls);

#endif
