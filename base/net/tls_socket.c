/*
 * tls_socket.c - OpenSSL's results as those of system calls.
 */
#include "base/net/tls_socket.h"

#include "base/check.h"

#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

static thread_local unsigned long last_error;

static void take_error(void)
{
    last_error = ERR_peek_error();
    ERR_clear_error();
}

const char *tls_failure(void)
{
    static thread_local char text[256];

    if (last_error == 0 || (ERR_GET_LIB(last_error) == ERR_LIB_SSL && ERR_GET_REASON(last_error) == SSL_R_UNEXPECTED_EOF_WHILE_READING))
        return NULL;
    ERR_error_string_n(last_error, text, sizeof text);
    return text;
}

const char *tls_rejection(const struct ssl_st *tls)
{
    long result = SSL_get_verify_result(tls);

    return result != X509_V_OK && SSL_get_verify_mode(tls) != SSL_VERIFY_NONE ? X509_verify_cert_error_string(result) : NULL;
}

/* ---- A tool's context ---- */

static enum err unusable(const char *file)
{
    const char *reason;

    take_error();
    reason = tls_failure();
    return err_set(ERR_IO, "%s: %s", file, reason != NULL ? reason : "it cannot be used");
}

static enum err load_files(SSL_CTX *context, const struct tls_client_options *o)
{
    const char *authority = o->ca_file != NULL ? o->ca_file : o->ca_dir;

    if (authority != NULL && SSL_CTX_load_verify_locations(context, o->ca_file, o->ca_dir) != 1)
        return unusable(authority);
    if (authority == NULL && SSL_CTX_set_default_verify_paths(context) != 1)
        return unusable("the system's certificates");
    if (o->cert_file != NULL && SSL_CTX_use_certificate_chain_file(context, o->cert_file) != 1)
        return unusable(o->cert_file);
    if (o->key_file != NULL && SSL_CTX_use_PrivateKey_file(context, o->key_file, SSL_FILETYPE_PEM) != 1)
        return unusable(o->key_file);
    return OK;
}

static enum err choose_ciphers(SSL_CTX *context, const struct tls_client_options *o)
{
    const char *option = NULL;

    if (o->ciphers != NULL && SSL_CTX_set_cipher_list(context, o->ciphers) != 1)
        option = "--tls-ciphers";
    else if (o->ciphersuites != NULL && SSL_CTX_set_ciphersuites(context, o->ciphersuites) != 1)
        option = "--tls-ciphersuites";
    ERR_clear_error();
    return option == NULL ? OK : err_set(ERR_IO, "%s does not list a known cipher", option);
}

enum err tls_client_context_new(const struct tls_client_options *o, struct ssl_ctx_st **out)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    enum err e;

    check(context != NULL);
    (void)SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_verify(context, o->insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    e = load_files(context, o);
    if (e == OK)
        e = choose_ciphers(context, o);
    if (e == OK)
        *out = context;
    else
        SSL_CTX_free(context);
    return e;
}

void tls_client_context_free(struct ssl_ctx_st *context)
{
    SSL_CTX_free(context);
}

/* ---- Connections ---- */

static SSL *attach(SSL_CTX *context, int fd, void (*set_side)(SSL *))
{
    SSL *tls = SSL_new(context);

    if (tls == NULL || SSL_set_fd(tls, fd) != 1) {
        SSL_free(tls);
        return NULL;
    }
    set_side(tls);
    return tls;
}

struct ssl_st *tls_new_server(struct ssl_ctx_st *context, int fd)
{
    return attach(context, fd, SSL_set_accept_state);
}

struct ssl_st *tls_new_client(struct ssl_ctx_st *context, int fd, const char *server_name)
{
    SSL *tls = attach(context, fd, SSL_set_connect_state);

    if (tls != NULL && server_name != NULL)
        (void)SSL_set_tlsext_host_name(tls, server_name);
    return tls;
}

void tls_free(struct ssl_st *tls)
{
    if (tls == NULL)
        return;
    SSL_shutdown(tls);
    ERR_clear_error();
    SSL_free(tls);
}

static ssize_t outcome(SSL *s, int result, bool *wants_read, bool *wants_write)
{
    int error;

    if (result > 0)
        return result;
    error = SSL_get_error(s, result);
    take_error();
    switch (error) {
    case SSL_ERROR_WANT_READ:
        *wants_read = true;
        errno = EAGAIN;
        return -1;
    case SSL_ERROR_WANT_WRITE:
        *wants_write = true;
        errno = EAGAIN;
        return -1;
    case SSL_ERROR_ZERO_RETURN:
        return 0;
    default:
        errno = EPROTO;
        return -1;
    }
}

ssize_t tls_handshake(struct ssl_st *tls, bool *wants_read, bool *wants_write)
{
    ERR_clear_error();
    return outcome(tls, SSL_do_handshake(tls), wants_read, wants_write);
}

ssize_t tls_read(struct ssl_st *tls, void *to, size_t size, bool *wants_read, bool *wants_write)
{
    ERR_clear_error();
    return outcome(tls, SSL_read(tls, to, size < INT_MAX ? (int)size : INT_MAX), wants_read, wants_write);
}

ssize_t tls_write(struct ssl_st *tls, const void *from, size_t size, bool *wants_read, bool *wants_write)
{
    ERR_clear_error();
    return outcome(tls, SSL_write(tls, from, size < INT_MAX ? (int)size : INT_MAX), wants_read, wants_write);
}

bool tls_end_output(struct ssl_st *tls)
{
    bool wants_read = false, wants_write = false;
    int result;

    ERR_clear_error();
    result = SSL_shutdown(tls);
    if (result < 0)
        (void)outcome(tls, result, &wants_read, &wants_write);
    return !wants_write;
}

bool tls_pending(struct ssl_st *tls)
{
    return SSL_pending(tls) > 0;
}
