/*
 * tls.h - the server's certificates and rules for TLS. base/net/tls_socket.h reads and writes the connections.
 */
#ifndef CAIRN_SERVER_NET_TLS_H
#define CAIRN_SERVER_NET_TLS_H

#include <stdint.h>

#include "base/err.h"
#include "base/net/tls_socket.h"

struct tls_options { /* NULL or "": not given */
    const char *cert_file, *key_file, *key_password, *ca_file, *ca_dir, *protocols, *ciphers, *ciphersuites;
    const char *client_cert_file, *client_key_file, *client_key_password; /* for connections that we open */
    bool prefer_server_ciphers, session_caching;
    long session_cache_size, session_cache_timeout_s;
    int client_auth; /* tls-auth-clients: 0 no, 1 yes, 2 optional */
};

struct tls_context; /* shared by all connections; replaced as a whole on reload */

/* ERR_INVALID with a text: a file cannot be used. */
enum err tls_context_new(const struct tls_options *options, struct tls_context **out) WARN_UNUSED;
struct tls_context *tls_context_share(struct tls_context *c); /* each owner frees it */
void tls_context_free(struct tls_context *c);

enum tls_role { TLS_SERVER, TLS_CLIENT, TLS_CA, TLS_ROLES };

struct tls_certificate {
    char serial[64];   /* hexadecimal; "": there is no certificate for this role */
    int64_t expires_s; /* Unix time */
};

/* The certificates as they were loaded. Of several authorities it is the one that expires first. Constant, so any thread may ask. */
const struct tls_certificate *tls_context_certificate(const struct tls_context *c, enum tls_role role);

/* What net_client_start_tls needs for a connection to another server; borrowed. */
struct ssl_ctx_st *tls_context_outgoing(const struct tls_context *c);

/* A connection's state; the socket stays the caller's. NULL: out of memory. */
void *tls_accept(struct tls_context *c, int fd);
/* An SSL between two memory BIOs, for tls_pipe.c: the peer has to show a certificate if it is known whom to believe. */
void *tls_in_memory(struct tls_context *c, bool accept);

#endif
