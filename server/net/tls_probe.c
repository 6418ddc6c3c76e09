/*
 * tls_probe.c - makes one handshake in memory, with a client that offers everything and verifies nothing.
 */
#include "server/net/tls_probe.h"

#include "base/check.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <time.h>

#define ALL_CIPHERS "ALL:COMPLEMENTOFALL"
#define ALL_CIPHERSUITES                                                                                                                   \
    "TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256:TLS_AES_128_CCM_SHA256:TLS_AES_128_CCM_8_SHA256"

enum { ROUND_TRIPS_MAX = 16, CHAIN_BYTES_MAX = 16 << 20 }; /* TLS cannot carry a longer chain of certificates */

static SSL *client_new(void)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *client;

    check(context != NULL && (client = SSL_new(context)) != NULL);
    SSL_CTX_free(context);
    SSL_set_security_level(client, 0);
    (void)SSL_set_max_cert_list(client, CHAIN_BYTES_MAX);
    (void)SSL_set_min_proto_version(client, 0);
    (void)SSL_set_cipher_list(client, ALL_CIPHERS);
    (void)SSL_set_ciphersuites(client, ALL_CIPHERSUITES);
    SSL_set_connect_state(client);
    return client;
}

static enum err shake_hands(SSL *client, SSL *server)
{
    const char *reason;

    for (int i = 0; i < ROUND_TRIPS_MAX; i++) {
        int result;

        (void)SSL_do_handshake(client);
        ERR_clear_error();
        if ((result = SSL_do_handshake(server)) == 1)
            return OK;
        if (SSL_get_error(server, result) != SSL_ERROR_WANT_READ)
            break;
    }
    reason = ERR_reason_error_string(ERR_get_error());
    ERR_clear_error();
    return err_set(ERR_INVALID, "no client can connect with this certificate, tls-protocols and ciphers: %s",
                   reason != NULL ? reason : "the handshake does not end");
}

bool tls_probe_has_expired(const struct tls_context *c, enum tls_role role)
{
    const struct tls_certificate *certificate = tls_context_certificate(c, role);

    return certificate->serial[0] != '\0' && certificate->expires_s <= time(NULL);
}

enum err tls_probe(struct tls_context *c)
{
    SSL *server, *client;
    enum err e;

    if (tls_probe_has_expired(c, TLS_SERVER))
        return err_set(ERR_INVALID, "the certificate of tls-cert-file has expired");
    server = tls_in_memory(c, true);
    client = client_new();
    check(server != NULL && BIO_up_ref(SSL_get_wbio(server)) == 1 && BIO_up_ref(SSL_get_rbio(server)) == 1);
    SSL_set_bio(client, SSL_get_wbio(server), SSL_get_rbio(server));
    SSL_set_verify(server, SSL_VERIFY_NONE, NULL);
    e = shake_hands(client, server);
    SSL_free(client);
    SSL_free(server);
    return e;
}
