/*
 * tls_socket.h - TLS on a non-blocking socket, for the blocking client and for the server's event loop.
 *
 * OpenSSL writes to the socket itself, so the program must ignore SIGPIPE.
 */
#ifndef CAIRN_BASE_NET_TLS_SOCKET_H
#define CAIRN_BASE_NET_TLS_SOCKET_H

#include "base/err.h"

#include <sys/types.h>

struct ssl_ctx_st; /* OpenSSL's SSL_CTX, which holds the certificates and the rules for checking the peer */
struct ssl_st;     /* OpenSSL's SSL, which holds the state of one connection */

/* What a tool's command line says about TLS. Each string may be NULL. */
struct tls_client_options {
    const char *ca_file, *ca_dir; /* if both are NULL, the system's authorities are trusted */
    const char *cert_file, *key_file;
    const char *ciphers, *ciphersuites; /* for TLS 1.2 and for TLS 1.3, separated by colons */
    bool insecure;                      /* do not verify the server's certificate */
};

/* Makes a context that checks the server's chain but not its name, as redis-cli does. ERR_IO: the text names the unusable file. */
enum err tls_client_context_new(const struct tls_client_options *o, struct ssl_ctx_st **out) WARN_UNUSED;
void tls_client_context_free(struct ssl_ctx_st *context);

/*
 * These begin one side of a connection, or return NULL if memory is short. The connection keeps its own reference to the context, and the
 * caller still owns the socket. The server's name is sent as SNI unless it is NULL.
 */
struct ssl_st *tls_new_server(struct ssl_ctx_st *context, int fd);
struct ssl_st *tls_new_client(struct ssl_ctx_st *context, int fd, const char *server_name);
void tls_free(struct ssl_st *tls);

/*
 * These return what read and write return. With errno EAGAIN they set the flag of the readiness to wait for, and with EPROTO the connection
 * has failed. tls_handshake returns 1 when the handshake is complete. Without it, the first reads and writes do the handshake.
 */
ssize_t tls_read(struct ssl_st *tls, void *to, size_t size, bool *wants_read, bool *wants_write);
ssize_t tls_write(struct ssl_st *tls, const void *from, size_t size, bool *wants_read, bool *wants_write);
ssize_t tls_handshake(struct ssl_st *tls, bool *wants_read, bool *wants_write);

/* Tells the peer that nothing more is sent; reading goes on. False: call it again when the socket is writable. */
bool tls_end_output(struct ssl_st *tls);

/* Whether decrypted bytes are waiting, which no poll will announce. */
bool tls_pending(struct ssl_st *tls);

/* Why this thread's last read, write or handshake failed, or NULL if the connection merely ended. The text belongs to the thread. */
const char *tls_failure(void);

/* Why the peer's certificate was rejected, or NULL if it was not. */
const char *tls_rejection(const struct ssl_st *tls);

#endif
