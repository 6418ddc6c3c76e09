/*
 * listener.h - the sockets that clients connect to.
 *
 * A listener belongs to the thread of its loop. Once it is open, it does not wait for the disk or for the resolver.
 */
#ifndef CAIRN_SERVER_NET_LISTENER_H
#define CAIRN_SERVER_NET_LISTENER_H

#include <stddef.h>

#include "base/err.h"

struct listener;
struct node;
struct uv_loop_s;

/* Takes a non-blocking socket, and its TLS state before the handshake (NULL: plain text). flags: enum client_flag. */
typedef void listener_accept(void *context, int fd, unsigned flags, void *tls);

struct listener_options {
    struct node *node;
    struct uv_loop_s *loop;
    const char *const *bind; /* addresses; "*" and "::*" are all of IPv4 and IPv6; a leading "-" may fail silently */
    size_t bind_count;       /* 0: no TCP port */
    int port;                /* 0: no TCP */
    int tls_port;            /* 0: no TLS */
    int backlog;
    const char *unix_path;   /* NULL or "": none */
    const char *unix_group;  /* NULL or "": the process's own; a name or a number */
    unsigned unix_permissions; /* 0: as the umask says */
    bool paused;             /* the TCP addresses are bound, but nothing listens before listener_set_listening */
    bool obeys_fence; /* while the clients are fenced, other threads close its new connections (server/client/fence.h) */
    bool has_own_limits;     /* maxclients and protected mode do not apply; the limit of open files still does */
    listener_accept *accept;
    void *context;
};

/* ERR_IO with a text: an address cannot be bound. */
enum err listener_open(const struct listener_options *options, struct listener **out) WARN_UNUSED;

/* The same for a further port of the node: the directives `bind` and `tcp-backlog` replace those options. Call it after ports_open. */
enum err listener_open_extra(const struct listener_options *options, struct listener **out) WARN_UNUSED;

/*
 * While a listener is paused, the kernel refuses connections to its TCP ports. Those that were accepted stay open. Returns whether it
 * listens now. A failure to resume is logged, so call this regularly; it costs nothing if nothing changes.
 */
bool listener_set_listening(struct listener *l, bool on);

/* The errors for clients that are refused, without the leading dash. */
#define LISTENER_FULL "ERR max number of clients reached"
#define LISTENER_DENIED                                                                                                  \
    "DENIED Redis is running in protected mode because protected mode is enabled and the default user "                  \
    "has no password. Only connections from the loopback interface are accepted. Either set a "                          \
    "password for the default user (requirepass), or, if the network is trusted, say 'CONFIG SET "                       \
    "protected-mode no' over a loopback connection or start the server with '--protected-mode no'."

/* Whether protected mode is on and the default user has no password. */
bool listener_is_protected(struct node *n);

/* The same, and the peer is another machine. */
bool listener_keeps_out(struct node *n, int fd);

/* Stops accepting; the loop must run once more. Accepts NULL. */
void listener_close(struct listener *l);

#endif
