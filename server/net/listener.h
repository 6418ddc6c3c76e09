/*
 * listener.h - the sockets that clients connect to; accepts on the main loop and hands over to the workers.
 */
#ifndef CAIRN_SERVER_NET_LISTENER_H
#define CAIRN_SERVER_NET_LISTENER_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

struct listener;
struct node;
struct workers;
struct tls_context;
struct uv_loop_s;

struct listener_options {
    struct node *node;
    struct workers *workers;
    struct uv_loop_s *loop;
    const char *const *bind; /* addresses; "*" and "::*" are all of IPv4 and IPv6; a leading "-" may fail silently */
    size_t bind_count;       /* 0: no TCP port */
    int port;                /* 0: no TCP */
    int tls_port;            /* 0: no TLS */
    int backlog;
    const char *unix_path;   /* NULL or "": none */
    const char *unix_group;  /* NULL or "": the process's own; a name or a number */
    unsigned unix_permissions; /* 0: as the umask says */
    struct tls_context *(*tls)(void *context); /* asked for each connection to tls_port; the result is borrowed */
    void *tls_owner;                           /* its context */
};

/* ERR_IO with a text: an address cannot be bound. */
enum err listener_open(const struct listener_options *options, struct listener **out) WARN_UNUSED;

/* Protected mode: the peer is another machine, and the default user has no password. */
bool listener_keeps_out(struct node *n, int fd);

/* Stops accepting; the loop must run once more. Accepts NULL. */
void listener_close(struct listener *l);

#endif
