/*
 * tls.c - two OpenSSL contexts from one set of options: one for incoming connections and one for outgoing ones.
 */
#include "server/net/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "server/net/tls_certificate.h"

struct tls_context {
    atomic_uint other_owners;
    SSL_CTX *server, *client;
    struct tls_certificate certificates[TLS_ROLES];
};

static enum err failed(const char *what, const char *which)
{
    char text[256];

    ERR_error_string_n(ERR_get_error(), text, sizeof text);
    ERR_clear_error();
    return err_set(ERR_INVALID, "%s%s%s: %s", what, which != NULL ? " " : "", which != NULL ? which : "", text);
}

static bool given(const char *text)
{
    return text != NULL && text[0] != '\0';
}

static int give_password(char *out, int size, int writing, void *context)
{
    const char *password = context;
    int length = password != NULL ? (int)strlen(password) : 0;

    (void)writing;
    if (length > size)
        return -1;
    memcpy(out, password != NULL ? password : "", (size_t)length);
    return length;
}

static enum err set_protocols(SSL_CTX *c, const char *protocols)
{
    long off = SSL_OP_NO_SSLv3 | SSL_OP_NO_TLSv1 | SSL_OP_NO_TLSv1_1;

    if (given(protocols)) {
        off = SSL_OP_NO_SSLv3;
        off |= strcasestr(protocols, "TLSv1.3") == NULL ? SSL_OP_NO_TLSv1_3 : 0;
        off |= strcasestr(protocols, "TLSv1.2") == NULL ? SSL_OP_NO_TLSv1_2 : 0;
        off |= strcasestr(protocols, "TLSv1.1") == NULL ? SSL_OP_NO_TLSv1_1 : 0;
        off |= SSL_OP_NO_TLSv1;
    }
    if ((~off & (SSL_OP_NO_TLSv1_1 | SSL_OP_NO_TLSv1_2 | SSL_OP_NO_TLSv1_3)) == 0)
        return err_set(ERR_INVALID, "tls-protocols names none of TLSv1.1, TLSv1.2 and TLSv1.3");
    SSL_CTX_set_options(c, (uint64_t)off);
    return OK;
}

static enum err context_fill(SSL_CTX *c, const struct tls_options *o, bool client)
{
    const char *cert = client && given(o->client_cert_file) ? o->client_cert_file : o->cert_file;
    const char *key = client && given(o->client_key_file) ? o->client_key_file : o->key_file;
    const char *password = client && given(o->client_key_file) ? o->client_key_password : o->key_password;

    SSL_CTX_set_mode(c, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    TRY(set_protocols(c, o->protocols));
    SSL_CTX_set_default_passwd_cb(c, give_password);
    SSL_CTX_set_default_passwd_cb_userdata(c, (void *)(uintptr_t)password);
    if (given(cert) && SSL_CTX_use_certificate_chain_file(c, cert) != 1)
        return failed("cannot use certificate", cert);
    /* Loading a key compares it only with a certificate of the same algorithm. */
    if (given(key) && (SSL_CTX_use_PrivateKey_file(c, key, SSL_FILETYPE_PEM) != 1 || SSL_CTX_check_private_key(c) != 1))
        return failed("cannot use private key", key);
    if ((given(o->ca_file) || given(o->ca_dir)) &&
        SSL_CTX_load_verify_locations(c, given(o->ca_file) ? o->ca_file : NULL, given(o->ca_dir) ? o->ca_dir : NULL) != 1)
        return failed("cannot use CA", given(o->ca_file) ? o->ca_file : o->ca_dir);
    if (given(o->ciphers) && SSL_CTX_set_cipher_list(c, o->ciphers) != 1)
        return failed("cannot use ciphers", o->ciphers);
    if (given(o->ciphersuites) && SSL_CTX_set_ciphersuites(c, o->ciphersuites) != 1)
        return failed("cannot use ciphersuites", o->ciphersuites);
    SSL_CTX_set_dh_auto(c, 1);
    if (o->prefer_server_ciphers)
        SSL_CTX_set_options(c, SSL_OP_CIPHER_SERVER_PREFERENCE);
    return OK;
}

static void note_certificates(struct tls_context *c, const struct tls_options *o)
{
    tls_certificate_note(SSL_CTX_get0_certificate(c->server), &c->certificates[TLS_SERVER]);
    if (given(o->client_cert_file))
        tls_certificate_note(SSL_CTX_get0_certificate(c->client), &c->certificates[TLS_CLIENT]);
    tls_certificate_note_store(SSL_CTX_get_cert_store(c->server), &c->certificates[TLS_CA]);
    if (given(o->ca_dir))
        tls_certificate_note_folder(o->ca_dir, &c->certificates[TLS_CA]);
}

const struct tls_certificate *tls_context_certificate(const struct tls_context *c, enum tls_role role)
{
    return &c->certificates[role];
}

enum err tls_context_new(const struct tls_options *o, struct tls_context **out)
{
    struct tls_context *c = xcalloc(1, sizeof *c);
    enum err e = OK;

    c->server = SSL_CTX_new(TLS_server_method());
    c->client = SSL_CTX_new(TLS_client_method());
    if (c->server == NULL || c->client == NULL)
        e = failed("cannot set up TLS", NULL);
    else if (!given(o->cert_file) || !given(o->key_file))
        e = err_set(ERR_INVALID, "TLS needs tls-cert-file and tls-key-file");
    else if (o->client_auth == 1 && !given(o->ca_file) && !given(o->ca_dir))
        e = err_set(ERR_INVALID, "tls-auth-clients needs tls-ca-cert-file or tls-ca-cert-dir");
    if (e == OK)
        e = context_fill(c->server, o, false);
    if (e == OK)
        e = context_fill(c->client, o, true);
    if (e != OK) {
        tls_context_free(c);
        return e;
    }
    SSL_CTX_set_session_cache_mode(c->server, o->session_caching ? SSL_SESS_CACHE_SERVER : SSL_SESS_CACHE_OFF);
    SSL_CTX_sess_set_cache_size(c->server, o->session_cache_size);
    SSL_CTX_set_timeout(c->server, o->session_cache_timeout_s);
    SSL_CTX_set_session_id_context(c->server, (const unsigned char *)"cairn", 5);
    SSL_CTX_set_verify(c->server,
                       o->client_auth == 1   ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
                       : o->client_auth == 2 ? SSL_VERIFY_PEER
                                             : SSL_VERIFY_NONE,
                       NULL);
    SSL_CTX_set_verify(c->client, given(o->ca_file) || given(o->ca_dir) ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, NULL);
    note_certificates(c, o);
    *out = c;
    return OK;
}

struct tls_context *tls_context_share(struct tls_context *c)
{
    atomic_fetch_add(&c->other_owners, 1);
    return c;
}

void tls_context_free(struct tls_context *c)
{
    if (c == NULL || atomic_fetch_sub(&c->other_owners, 1) > 0)
        return;
    SSL_CTX_free(c->server);
    SSL_CTX_free(c->client);
    free(c);
}

void *tls_accept(struct tls_context *c, int fd)
{
    return tls_new_server(c->server, fd);
}

struct ssl_ctx_st *tls_context_outgoing(const struct tls_context *c)
{
    return c->client;
}

void *tls_in_memory(struct tls_context *c, bool accept)
{
    SSL *s = SSL_new(accept ? c->server : c->client);
    BIO *in = BIO_new(BIO_s_mem()), *out = BIO_new(BIO_s_mem());

    if (s == NULL || in == NULL || out == NULL) {
        SSL_free(s);
        BIO_free(in);
        BIO_free(out);
        return NULL;
    }
    SSL_set_bio(s, in, out);
    SSL_set_options(s, SSL_OP_NO_RENEGOTIATION);
    if (SSL_CTX_get_verify_mode(c->client) != SSL_VERIFY_NONE) /* both sides are nodes, whatever clients need */
        SSL_set_verify(s, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    if (accept)
        SSL_set_accept_state(s);
    else
        SSL_set_connect_state(s);
    return s;
}
