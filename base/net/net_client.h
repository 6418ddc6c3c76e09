/*
 * net_client.h - an outgoing connection for a thread that may block: TCP or a Unix socket, with or without TLS.
 *
 * A timeout counts time without progress, so a large transfer over a slow link does not time out. A timeout of 0 does not wait.
 * Every error has a text, and `failure` names its cause for a caller that words its own messages.
 * One thread uses a client at a time.
 */
#ifndef CAIRN_BASE_NET_NET_CLIENT_H
#define CAIRN_BASE_NET_NET_CLIENT_H

#include "base/buf.h"
#include "base/err.h"
#include "base/net/tls_socket.h"
#include "base/types.h"

#define NET_FOREVER INT64_MAX

enum net_failure {
    NET_SYSTEM,     /* ERR_IO: a system call has failed */
    NET_UNRESOLVED, /* ERR_AGAIN: the host has no address. ERR_INVALID: the path is too long. */
    NET_SOURCE,     /* ERR_IO: the source address cannot be used */
    NET_TIMEOUT,    /* ERR_AGAIN */
    NET_CLOSED,     /* ERR_IO: the peer has closed the connection */
    NET_TLS,        /* ERR_PROTOCOL in the handshake, and ERR_IO later. See tls_failure and tls_rejection. */
    NET_CANCELLED,  /* the error that may_wait has returned */
};

/* A client begins as {.fd = -1}, or with a connected non-blocking socket, which it then owns. The callbacks are optional. */
struct net_client {
    int fd;
    struct ssl_st *tls;       /* NULL: plain text */
    enum net_failure failure; /* of the last call that failed */
    msec_t delivered_ms;      /* by clock_steady_ms: when a wait last saw the peer accept queued bytes */

    /* Called before each wait and ten times a second during it. An error ends the wait. ERR_CLOSED also skips further addresses. */
    enum err (*may_wait)(void *context);
    /* Called with each new socket, and with -1 before it is closed. In between, any thread may end a wait at once with shutdown(2). */
    void (*on_socket)(void *context, int fd);
    void *context;
};

struct net_address {
    const char *host, *port;
    const char *source; /* the IP address to connect from, or NULL or "". It is ignored for a peer of the other address family. */
    const char *path;   /* if this is not NULL, it names a Unix socket and the other fields are ignored */
};

/* Tries the host's addresses in the resolver's order, each with the whole timeout. The lookup itself cannot be interrupted. */
enum err net_client_connect(struct net_client *c, const struct net_address *to, msec_t timeout_ms) WARN_UNUSED;

/* For an event loop: only begins a TCP connection. c->fd becomes writable when that has ended, and is -1 if no socket could be made. */
struct sockaddr;
enum err net_client_begin(struct net_client *c, const struct sockaddr *to, const char *source) WARN_UNUSED;

/* Does the TLS handshake. The context decides which certificates are accepted; the caller may free it afterwards. */
enum err net_client_start_tls(struct net_client *c, struct ssl_ctx_st *context, const char *server_name, msec_t timeout_ms) WARN_UNUSED;

/* Hands all the bytes to the kernel. After an error, any part of them may have been sent. */
enum err net_client_write(struct net_client *c, struct slice bytes, msec_t timeout_ms) WARN_UNUSED;

/* Appends at least one byte to `in`. A read that has timed out may be repeated. */
enum err net_client_read(struct net_client *c, struct buf *in, size_t bytes_max, msec_t timeout_ms) WARN_UNUSED;

/* Call one of these at the end, also after an error. A reset discards what the kernel has not sent, so that it cannot arrive later. */
void net_client_close(struct net_client *c);
void net_client_reset(struct net_client *c);

#endif
